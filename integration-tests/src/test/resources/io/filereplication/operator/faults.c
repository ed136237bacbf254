// A preloaded library that gives a Linux process sick disks and a firewall that forgets connections. FaultLibrary.java controls it.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/filter.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define MAX_DESCRIPTORS 8192

// A directory below "campaign" is sick while the symbolic link DIRECTORY.fault exists. Its target is "hangs", "read-only", "io-error",
// or a delay in milliseconds. Returns the first byte of the target for the directory that contains path, or 0.
static char fault_of(const char *path, char fault[16]) {
  const char *top = strstr(path, "/campaign/");
  for (const char *end = top ? strchr(top + 10, '/') : NULL; end; end = strchr(end + 1, '/')) {
    char marker[PATH_MAX];
    snprintf(marker, sizeof marker, "%.*s.fault", (int) (end - path), path);
    ssize_t length = readlink(marker, fault, 15);
    if (length > 0) {
      fault[length] = 0;
      return fault[0];
    }
  }
  return 0;
}

// Blocks as long as the disk would. Returns false if the call must fail. As on a real disk, no signal ends a hang.
static int may_change(const char *path, int is_write) {
  int before = errno;
  char fault[16];
  char kind;
  while ((kind = fault_of(path, fault)) == 'h') usleep(100000);
  if (kind && is_write) usleep(1000 * atoi(fault));
  int error = kind == 'r' ? EROFS : kind == 'i' && is_write ? EIO : 0;
  errno = error ? error : before;
  return !error;
}

static int may_write(int descriptor) {
  char link[32], path[PATH_MAX];
  snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
  ssize_t length = readlink(link, path, sizeof path - 1);
  path[length < 0 ? 0 : length] = 0;
  return may_change(path, 1);
}

// The arguments of these functions are integers or pointers, so one signature can pass them all on.
#define GUARD(name, condition) \
  long sick_##name(long, long, long, long) __asm__(#name); \
  long sick_##name(long a, long b, long c, long d) { \
    static long (*next)(long, long, long, long); \
    if (!next) next = dlsym(RTLD_NEXT, #name); \
    return condition ? next(a, b, c, d) : -1; \
  }
#define WRITES(name) GUARD(name, may_write((int) a))
#define CHANGES(name, path) GUARD(name, may_change((const char *) path, 0))
#define OPENS(name) GUARD(name, ((b & O_ACCMODE) == O_RDONLY || may_change((const char *) a, 0)))

WRITES(write) WRITES(writev) WRITES(pwrite64) WRITES(ftruncate64) WRITES(fsync) WRITES(fdatasync)
CHANGES(mkdir, a) CHANGES(rmdir, a) CHANGES(unlink, a) CHANGES(remove, a) CHANGES(link, b) CHANGES(rename, b)
OPENS(open) OPENS(open64)

// The port is at the same place in the addresses of IPv4 and IPv6.
static int uses(int descriptor, int port) {
  struct sockaddr_in6 own = {0}, peer = {0};
  socklen_t own_size = sizeof own, peer_size = sizeof peer;
  return getsockname(descriptor, (struct sockaddr *) &own, &own_size) == 0
      && getpeername(descriptor, (struct sockaddr *) &peer, &peer_size) == 0
      && (own.sin6_family == AF_INET || own.sin6_family == AF_INET6)
      && (ntohs(own.sin6_port) == port || ntohs(peer.sin6_port) == port);
}

int Java_io_filereplication_operator_FaultLibrary_forget(void *jvm, void *type, int port, int idle_millis) {
  struct sock_filter drop = BPF_STMT(BPF_RET | BPF_K, 0);
  struct sock_fprog program = {1, &drop};
  int count = 0;
  for (int descriptor = 0; descriptor < MAX_DESCRIPTORS; descriptor++) {
    struct tcp_info info;
    socklen_t size = sizeof info;
    count += uses(descriptor, port) && getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &size) == 0
        && info.tcpi_last_data_sent >= (unsigned) idle_millis && info.tcpi_last_data_recv >= (unsigned) idle_millis
        && setsockopt(descriptor, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) == 0;
  }
  return count;
}

int Java_io_filereplication_operator_FaultLibrary_remember(void *jvm, void *type, int port) {
  int count = 0, unused = 0;
  for (int descriptor = 0; descriptor < MAX_DESCRIPTORS; descriptor++) {
    count += uses(descriptor, port) && setsockopt(descriptor, SOL_SOCKET, SO_DETACH_FILTER, &unused, sizeof unused) == 0;
  }
  return count;
}
