/*
 * This library is preloaded into a node process. While the file FAIL_SYNC exists in the node's data directory, syncs of
 * the log fail with EIO, and so do O_DSYNC writes to it. All other calls pass through.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

static int doomed(int fd) {
  char link[64];
  char path[PATH_MAX + 16];
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  ssize_t length = readlink(link, path, PATH_MAX);
  if (length < 5 || strncmp(path + length - 4, ".wal", 4) != 0) return 0;
  path[length] = 0;
  char *name = strrchr(path, '/');
  if (name == NULL) return 0;
  *name = 0;
  name = strrchr(path, '/');
  if (name == NULL || strcmp(name, "/wal") != 0) return 0;
  strcpy(name, "/FAIL_SYNC");
  return access(path, F_OK) == 0;
}

static int sync_with(const char *name, int fd) {
  if (doomed(fd)) {
    errno = EIO;
    return -1;
  }
  int (*next)(int) = (int (*)(int))dlsym(RTLD_NEXT, name);
  return next(fd);
}

int fdatasync(int fd) { return sync_with("fdatasync", fd); }

int fsync(int fd) { return sync_with("fsync", fd); }

/* The write fails only after it was made, so its bytes are visible in the page cache, as with a real failing disk. */
static ssize_t written(int fd, ssize_t result) {
  if ((fcntl(fd, F_GETFL) & O_DSYNC) == 0 || !doomed(fd)) return result;
  errno = EIO;
  return -1;
}

ssize_t pwrite64(int fd, const void *bytes, size_t count, off64_t offset) {
  ssize_t (*next)(int, const void *, size_t, off64_t) = (ssize_t (*)(int, const void *, size_t, off64_t))dlsym(RTLD_NEXT, "pwrite64");
  return written(fd, next(fd, bytes, count, offset));
}

ssize_t pwritev64(int fd, const struct iovec *parts, int count, off64_t offset) {
  ssize_t (*next)(int, const struct iovec *, int, off64_t) = (ssize_t (*)(int, const struct iovec *, int, off64_t))dlsym(RTLD_NEXT, "pwritev64");
  return written(fd, next(fd, parts, count, offset));
}
