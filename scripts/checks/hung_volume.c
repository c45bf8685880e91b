// A library for LD_PRELOAD. While the file $HANG_WHILE exists, each call hangs that uses stderr, or a
// path or an open file below $HANG_BELOW.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int is_hanging(void) {
  return !syscall(SYS_faccessat, AT_FDCWD, getenv("HANG_WHILE"), F_OK);
}

static void wait_for_path(const char *path) {
  const char *below = getenv("HANG_BELOW");
  while (path && !strncmp(path, below, strlen(below)) && is_hanging()) usleep(20000);
}

static void wait_for_file(long file) {
  char link[32], path[512] = "";
  if (!is_hanging()) return;
  snprintf(link, sizeof link, "/proc/self/fd/%d", (int)file);
  if (readlink(link, path, sizeof path - 1) > 0) wait_for_path(path);
  while ((int)file == STDERR_FILENO && is_hanging()) usleep(20000);
}

// The assembler name avoids a conflict with the declarations of the C library.
#define WRAP(name, wait)                                                       \
  long wrap_##name(long a, long b, long c, long d, long e) __asm__(#name);     \
  long wrap_##name(long a, long b, long c, long d, long e) {                   \
    wait;                                                                      \
    long (*next)(long, long, long, long, long) = dlsym(RTLD_NEXT, #name);      \
    return next(a, b, c, d, e);                                                \
  }
#define PATH(name) WRAP(name, wait_for_path((const char *)a))
#define OPEN_FILE(name) WRAP(name, wait_for_file(a))

PATH(open64) PATH(stat64) PATH(statvfs) PATH(statvfs64) PATH(access) PATH(rename) PATH(unlink)
WRAP(statx, wait_for_path((const char *)b))
OPEN_FILE(fsync) OPEN_FILE(fdatasync) OPEN_FILE(ftruncate64) OPEN_FILE(pread64) OPEN_FILE(pwrite64)
OPEN_FILE(write)
