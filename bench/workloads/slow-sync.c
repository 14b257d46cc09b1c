// Loaded by LD_PRELOAD: makes every sync, and every write to a file with O_DSYNC, take $SYNC_US microseconds longer.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#define REAL(name) \
  static __typeof__(name) *real; \
  if (!real) real = dlsym(RTLD_NEXT, #name)

static void delay(void) { usleep(atoi(getenv("SYNC_US"))); }

int fdatasync(int fd) {
  REAL(fdatasync);
  delay();
  return real(fd);
}

int fsync(int fd) {
  REAL(fsync);
  delay();
  return real(fd);
}

ssize_t pwrite64(int fd, const void *bytes, size_t length, off64_t at) {
  REAL(pwrite64);
  if (fcntl(fd, F_GETFL) & O_DSYNC) delay();
  return real(fd, bytes, length, at);
}
