/*
 * This library simulates a disk that can lose power. It is preloaded (LD_PRELOAD) between a process and the C library,
 * passes every call through, and keeps undo journals for all unsynced changes in one directory.
 * ../README.md explains how to use it and what it assumes of a disk.
 *
 *   POWER_LOSS_DIR     the watched directory, which must exist; its initial contents count as synced
 *   POWER_LOSS_SHADOW  the directory for the journals, outside the watched one but on the same file system
 *   POWER_LOSS_ASIDE   optional: removed files whose names have this suffix are copied to <shadow>/aside
 *
 * Files in the shadow directory are named by inode number, so renames do not affect them:
 *
 *   data/<inode>       the undo journal for a file's contents and size
 *   names/<inode>      the undo journal for a directory
 *   kept/<inode>.<n>   the file removed by the record at offset n of that directory's journal
 *   loaded, lock       a marker that the library was loaded, and the lock held around each journaled change
 */
#ifndef POWER_LOSS_SHIM_H
#define POWER_LOSS_SHIM_H

#define _GNU_SOURCE
#include <limits.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/types.h>

/* Makes a raw system call, bypassing all wrappers. On failure it returns -1 and sets errno. */
#define RAW(number, ...) raw_call((number), (long[6]){__VA_ARGS__})
long raw_call(long number, const long *arguments);

/* The exit status after a call that cannot be tracked. Continuing would make the simulation unsound. */
#define REFUSED 99
_Noreturn void refuse(const char *what, const char *path);

/* --- shadow.c: the journals ---------------------------------------------------------------------------------------- */

enum area { DATA, NAMES };

/* The identity distinguishes a journal from an earlier one for the same inode. */
struct journal_head {
  char magic[8];
  uint64_t identity;
};

/* A position in a journal. `bytes` is 0 if the journal did not exist. */
struct mark {
  uint64_t identity;
  uint64_t bytes;
};

extern dev_t watched_device;
extern int shadow_fd;

void start_shadow(const char *directory);
/* The lock excludes other threads and other processes from changing any journal. */
void lock_shadow(void);
void unlock_shadow(void);
uint64_t new_time(void);
struct mark journal_mark(enum area area, ino_t inode);
/* Returns the offset of the new record. */
uint64_t journal_append(enum area area, ino_t inode, const void *record, size_t bytes, const void *rest, size_t rest_bytes);
void journal_path(char *path, enum area area, ino_t inode);
void write_fully(int fd, const void *bytes, size_t count);

/* --- places.c: what is watched --------------------------------------------------------------------------------------- */

/* A name in a watched directory. */
struct place {
  int directory;
  ino_t inode;
  char name[NAME_MAX + 1];
  /* The directory's path, for messages. */
  char path[PATH_MAX];
};

void start_places(void);
/* Returns whether `path` is below the watched directory. If so, the caller must call leave_place. Preserves errno. */
int enter_place(int at, const char *path, struct place *place);
void leave_place(struct place *place);
/* Returns whether the descriptor refers to the watched directory or anything below it. */
int is_watched(int fd, struct stat *status);
/* Returns whether the descriptor refers to a watched regular file. */
int is_watched_file(int fd, struct stat *status);

/* --- data.c: the bytes of files ---------------------------------------------------------------------------------------- */

enum data_kind { CHANGE = 1, DATA_SYNCED = 2 };

/* A change is undone by writing the saved bytes at `offset` and truncating the file to `size_before`. */
struct data_record {
  uint32_t kind;
  uint32_t zero;
  /* A timestamp that orders the records of all journals. */
  uint64_t time;
  uint64_t offset;
  /* The number of bytes changed. For DATA_SYNCED, the journal offset before which all records are durable. */
  uint64_t length;
  uint64_t size_before;
  /* The number of saved bytes that follow this record. */
  uint64_t bytes;
};

/* The caller of these functions must hold the shadow lock. */
void note_change(int fd, ino_t inode, uint64_t offset, uint64_t length);
void note_truncation(int fd, ino_t inode, uint64_t size);
void forget_data(ino_t inode);
void settle_data(ino_t inode, struct mark before);
int sync_data(int fd, ino_t inode, long call);

/* --- names.c: directories ------------------------------------------------------------------------------------------------ */

enum names_kind { ADD = 1, MAKE_DIRECTORY = 2, REMOVE = 3, RENAME = 4, NAMES_SYNCED = 5, CANCEL = 6 };

struct names_record {
  /* As in a data_record. */
  uint64_t time;
  uint32_t kind;
  /* Whether the removed or replaced file is in kept/. */
  uint32_t kept;
  uint32_t name_bytes;
  uint32_t new_name_bytes;
  /* A journal offset. For NAMES_SYNCED, earlier records are durable. For CANCEL, that record's change failed. */
  uint64_t at;
};

/* The caller must hold the shadow lock. `kept` is the name that is about to be removed or replaced, or null. */
uint64_t note_names(struct place *place, enum names_kind kind, const char *name, const char *new_name, const char *kept);
void note_cancelled(struct place *place, uint64_t at);
/* Removes a directory by moving it aside. Returns -1 and sets errno, as rmdir would. */
int remove_directory(struct place *place);
int sync_names(int fd, ino_t inode, long call);
void keep_aside(struct place *place);

#endif
