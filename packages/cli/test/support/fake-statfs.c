// For LD_PRELOAD: every file system is what FAKE_STATFS says, as "type f_bsize f_frsize blocks free-blocks".
#define _GNU_SOURCE
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/vfs.h>

#define FAKE(name)                                                                               \
  int name(const char *path, struct name *out) {                                                 \
    (void)path;                                                                                  \
    const char *fake = getenv("FAKE_STATFS");                                                    \
    long type, bsize, frsize, blocks, left;                                                      \
    if (!fake || sscanf(fake, "%ld %ld %ld %ld %ld", &type, &bsize, &frsize, &blocks, &left) != 5) { \
      errno = ENOSYS;                                                                            \
      return -1;                                                                                 \
    }                                                                                            \
    memset(out, 0, sizeof *out);                                                                 \
    out->f_type = type;                                                                          \
    out->f_bsize = bsize;                                                                        \
    out->f_frsize = frsize;                                                                      \
    out->f_blocks = blocks;                                                                      \
    out->f_bfree = out->f_bavail = left;                                                         \
    return 0;                                                                                    \
  }

FAKE(statfs)
FAKE(statfs64)
