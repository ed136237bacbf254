// A preloaded library that reports each successful change and sync of a file to Trace.java, on the thread that made the call.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <jni.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static JavaVM *jvm;
static jclass trace;
static jmethodID record;
// Only paths below this directory are reported. The JVM's own calls must not enter Java.
static const char *_Atomic root;

JNIEXPORT void JNICALL Java_io_filereplication_durability_Trace_attach(JNIEnv *java, jclass type, jstring directory) {
  (*java)->GetJavaVM(java, &jvm);
  trace = (*java)->NewGlobalRef(java, type);
  record = (*java)->GetStaticMethodID(java, type, "record", "(Ljava/lang/String;Ljava/lang/String;Ljava/lang/String;)V");
  root = (*java)->GetStringUTFChars(java, directory, NULL);
}

static void report(const char *call, const char *path, const char *other) {
  JNIEnv *java;
  if (root && strncmp(path, root, strlen(root)) == 0 && (*jvm)->GetEnv(jvm, (void **) &java, JNI_VERSION_10) == JNI_OK) {
    (*java)->CallStaticVoidMethod(
        java, trace, record, (*java)->NewStringUTF(java, call), (*java)->NewStringUTF(java, path), (*java)->NewStringUTF(java, other));
  }
}

static void report_open_file(const char *call, int descriptor) {
  char link[32], path[PATH_MAX];
  snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
  ssize_t length = readlink(link, path, sizeof path - 1);
  path[length < 0 ? 0 : length] = 0;
  report(call, path, "");
}

static void report_write(int descriptor) {
  report_open_file("write", descriptor);
  if (fcntl(descriptor, F_GETFL) & O_DSYNC) report_open_file("fdatasync", descriptor);
}

// The arguments of these functions are integers or pointers, so one signature can pass them all on.
#define TRACE(name, result_type, reporting) \
  result_type traced_##name(long, long, long, long, long, long) __asm__(#name); \
  result_type traced_##name(long a, long b, long c, long d, long e, long f) { \
    static result_type (*next)(long, long, long, long, long, long); \
    if (!next) next = dlsym(RTLD_NEXT, #name); \
    result_type result = next(a, b, c, d, e, f); \
    if (result >= 0) reporting; \
    return result; \
  }
#define WRITES(name, descriptor) TRACE(name, ssize_t, report_write((int) descriptor))
#define ON_OPEN_FILE(name, call) TRACE(name, int, report_open_file(call, (int) a))
#define ON_PATH(name, call) TRACE(name, int, report(call, (const char *) a, ""))
#define ON_TWO_PATHS(name) TRACE(name, int, report(#name, (const char *) a, (const char *) b))
#define OPENS(name) TRACE(name, int, if (b & O_CREAT) report("create", (const char *) a, ""))

WRITES(write, a) WRITES(writev, a) WRITES(pwrite, a) WRITES(pwrite64, a) WRITES(sendfile, a) WRITES(sendfile64, a) WRITES(copy_file_range, c)
ON_OPEN_FILE(fsync, "fsync") ON_OPEN_FILE(fdatasync, "fdatasync") ON_OPEN_FILE(ftruncate, "truncate") ON_OPEN_FILE(ftruncate64, "truncate")
ON_PATH(mkdir, "mkdir") ON_PATH(rmdir, "delete") ON_PATH(unlink, "delete") ON_PATH(remove, "delete")
ON_TWO_PATHS(link) ON_TWO_PATHS(rename)
OPENS(open) OPENS(open64)
