// Imitates a file system that lacks what the variable LACKS names: "mmap" for a table's shared mapping, or "fsync" for
// a directory's sync.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

static int lacks(const char *call) { return strcmp(getenv("LACKS"), call) == 0; }

int fsync(int fd) {
  struct stat file;
  if (lacks("fsync") && fstat(fd, &file) == 0 && S_ISDIR(file.st_mode)) return errno = EINVAL, -1;
  return ((int (*)(int))dlsym(RTLD_NEXT, "fsync"))(fd);
}

void *mmap64(void *at, size_t bytes, int protection, int flags, int fd, off64_t offset) {
  if (flags == MAP_SHARED && protection == PROT_READ && lacks("mmap")) return errno = ENODEV, MAP_FAILED;
  return mmap(at, bytes, protection, flags, fd, offset);
}
