/*
 * An LD_PRELOAD shim that makes one file unreadable: the one to which the hard link $UNREADABLE leads. Its reads fail
 * with EIO, and a new mapping of it raises SIGBUS. All other calls pass through.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#undef fread_unlocked

static int fails(int fd) {
  struct stat file, bad;
  if (fd < 0 || fstat(fd, &file) != 0 || !S_ISREG(file.st_mode) || file.st_nlink < 2) return 0;
  if (stat(getenv("UNREADABLE"), &bad) != 0 || file.st_dev != bad.st_dev || file.st_ino != bad.st_ino) return 0;
  errno = EIO;
  return 1;
}

ssize_t read(int fd, void *to, size_t bytes) { return fails(fd) ? -1 : syscall(SYS_read, fd, to, bytes); }

ssize_t pread(int fd, void *to, size_t bytes, off_t at) {
  return fails(fd) ? -1 : syscall(SYS_pread64, fd, to, bytes, at);
}

size_t fread_unlocked(void *to, size_t size, size_t count, FILE *file) {
  return fails(fileno(file)) ? 0 : fread(to, size, count, file);
}

/* A page beyond the end of its file raises SIGBUS, as an unreadable one does. */
void *mmap(void *address, size_t bytes, int protection, int flags, int fd, off_t at) {
  return (void *)syscall(SYS_mmap, address, bytes, protection, flags, fd, fails(fd) ? (off_t)1 << 40 : at);
}

#ifdef __GLIBC__
ssize_t pread64(int fd, void *to, size_t bytes, off64_t at) { return pread(fd, to, bytes, at); }

void *mmap64(void *address, size_t bytes, int protection, int flags, int fd, off64_t at) {
  return mmap(address, bytes, protection, flags, fd, at);
}
#endif
