// Serves an image file through FUSE, as a disk for a loop device: `disk IMAGE MOUNTPOINT`, where both are files.
// Each line on stdin is the time in ms that a flush takes longer from then on; -1 makes every request hang.
// The end of stdin heals the disk, so that nothing hangs on once the benchmark has died.
#define FUSE_USE_VERSION 31
#include <errno.h>
#include <fcntl.h>
#include <fuse3/fuse.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

static int image;
static _Atomic int delay_ms;

static int result_of(ssize_t result) { return result < 0 ? -errno : (int)result; }

static void wait_while_hung(void) {
  while (delay_ms < 0) usleep(10000);
}

static int disk_getattr(const char *path, struct stat *stats, struct fuse_file_info *file) {
  return result_of(fstat(image, stats));
}

static int disk_open(const char *path, struct fuse_file_info *file) {
  // A page cache above this program would answer for a disk that hangs.
  file->direct_io = 1;
  return 0;
}

static int disk_read(const char *path, char *bytes, size_t length, off_t at, struct fuse_file_info *file) {
  wait_while_hung();
  return result_of(pread(image, bytes, length, at));
}

static int disk_write(const char *path, const char *bytes, size_t length, off_t at, struct fuse_file_info *file) {
  wait_while_hung();
  return result_of(pwrite(image, bytes, length, at));
}

static int disk_fsync(const char *path, int is_data_only, struct fuse_file_info *file) {
  wait_while_hung();
  int ms = delay_ms;
  if (ms > 0) usleep(1000 * ms);
  return result_of(fdatasync(image));
}

static void *take_orders(void *unused) {
  for (int ms; scanf("%d", &ms) == 1;) delay_ms = ms;
  delay_ms = 0;
  return NULL;
}

int main(int count, char **words) {
  static const struct fuse_operations operations = {
      .getattr = disk_getattr, .open = disk_open, .read = disk_read, .write = disk_write, .fsync = disk_fsync};
  pthread_t orders;
  if (count != 3 || (image = open(words[1], O_RDWR)) < 0 || pthread_create(&orders, NULL, take_orders, NULL) != 0) {
    perror("usage: disk IMAGE MOUNTPOINT");
    return 1;
  }
  char *options[] = {words[0], "-f", "-s", words[2]};
  return fuse_main(4, options, &operations, NULL);
}
