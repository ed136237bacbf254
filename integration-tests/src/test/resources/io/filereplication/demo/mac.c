// A preloaded library that gives a Linux process three conditions of a Mac:
// there is no /proc, the path of a socket has less than 104 bytes, and names below $MAC_DISK ignore case but keep it.
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define NEXT(name) \
  static long (*next)(const void *, const void *, long, long, long); \
  if (!next) next = dlsym(RTLD_NEXT, #name)

// Gives the last segment of path the spelling of the entry that its directory has, if there is one.
static void respell(char *path) {
  if (faccessat(AT_FDCWD, path, F_OK, AT_SYMLINK_NOFOLLOW) == 0) return;
  char *slash = strrchr(path, '/');
  *slash = 0;
  DIR *directory = fdopendir(openat(AT_FDCWD, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  *slash = '/';
  if (!directory) return;
  for (struct dirent *entry = readdir(directory); entry; entry = readdir(directory)) {
    if (strcasecmp(entry->d_name, slash + 1) == 0) memcpy(slash + 1, entry->d_name, strlen(entry->d_name));
  }
  closedir(directory);
}

// Returns the path that Linux must use in place of this one.
static const char *translate(const char *path, char buffer[PATH_MAX]) {
  if (!path) return path;
  // The JDK for Linux lists its descriptors here before it starts a process.
  if (strncmp(path, "/proc/", 6) == 0 && strcmp(path, "/proc/self/fd") != 0) return "/no/proc";
  const char *disk = getenv("MAC_DISK");
  size_t root = disk ? strlen(disk) : 0;
  if (!disk || strncmp(path, disk, root) != 0 || path[root] != '/' || strlen(path) >= PATH_MAX) return path;
  strcpy(buffer, path);
  for (char *end = buffer + root; *end;) {
    end = strchrnul(end + 1, '/');
    char separator = *end;
    *end = 0;
    respell(buffer);
    *end = separator;
  }
  return buffer;
}

// The arguments of these functions are integers or pointers, so one signature can pass them all on.
#define WITH_PATHS(name, first, second) \
  long mac_##name(const char *, const char *, long, long, long) __asm__(#name); \
  long mac_##name(const char *a, const char *b, long c, long d, long e) { \
    NEXT(name); \
    char one[PATH_MAX], two[PATH_MAX]; \
    return next(first ? translate(a, one) : a, second ? translate(b, two) : b, c, d, e); \
  }
#define ONE_PATH(name) WITH_PATHS(name, 1, 0)

ONE_PATH(open) ONE_PATH(open64) ONE_PATH(opendir) ONE_PATH(access) ONE_PATH(stat) ONE_PATH(stat64) ONE_PATH(lstat) ONE_PATH(lstat64)
ONE_PATH(mkdir) ONE_PATH(rmdir) ONE_PATH(unlink) ONE_PATH(remove) ONE_PATH(chmod)
WITH_PATHS(statx, 0, 1) WITH_PATHS(link, 1, 1) WITH_PATHS(rename, 1, 1)

#define WITH_ADDRESS(name) \
  long mac_##name(const void *, const struct sockaddr_un *, long) __asm__(#name); \
  long mac_##name(const void *socket, const struct sockaddr_un *address, long length) { \
    NEXT(name); \
    if (address->sun_family == AF_UNIX && strnlen(address->sun_path, sizeof address->sun_path) >= 104) { \
      errno = ENAMETOOLONG; \
      return -1; \
    } \
    return next(socket, address, length, 0, 0); \
  }

WITH_ADDRESS(bind) WITH_ADDRESS(connect)
