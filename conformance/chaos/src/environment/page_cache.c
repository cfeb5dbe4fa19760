// Preloaded into each server, with preload.c. It records how to undo every change that no fsync has covered yet, so
// that power_loss.rs can take such changes back after the process has ended.
//
// Each file and directory has an undo log in $CHAOS_UNDO, named by its device and inode. A record is appended before
// the change that it undoes, and an fsync deletes the log. Deleting a log is always safe, because the kernel may write
// anything back early. So a change that cannot be recorded deletes the log, too.

#define _GNU_SOURCE
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

// In the log of a file. `length` old bytes follow it.
typedef struct { uint64_t old_size, offset, length; } Write;

// In the log of a directory: the one or two names that a change affects. If a name had a file, $CHAOS_UNLINKED keeps
// that file as a hard link, LOG.RECORD.0 or LOG.RECORD.1.
typedef struct { struct { char had_file, name[NAME_MAX + 1]; } of[2]; } NameChange;

// Keeps the records of a directory in the order of its changes.
static pthread_mutex_t names = PTHREAD_MUTEX_INITIALIZER;

static char *log_path(const struct stat *of, char path[PATH_MAX]) {
    snprintf(path, PATH_MAX, "%s/%ju-%ju", getenv("CHAOS_UNDO"), (uintmax_t)of->st_dev, (uintmax_t)of->st_ino);
    return path;
}

static char *link_path(const struct stat *directory, size_t record, int side, char path[PATH_MAX]) {
    snprintf(path, PATH_MAX, "%s/%ju-%ju.%zu.%d", getenv("CHAOS_UNLINKED"), (uintmax_t)directory->st_dev,
             (uintmax_t)directory->st_ino, record, side);
    return path;
}

static size_t name_changes(const struct stat *directory) {
    char path[PATH_MAX];
    struct stat log;
    return stat(log_path(directory, path), &log) ? 0 : log.st_size / sizeof(NameChange);
}

static void write_back(const struct stat *of) {
    char path[PATH_MAX];
    // One more, for the links of a record that could not be completed.
    size_t links = S_ISDIR(of->st_mode) ? 2 * (name_changes(of) + 1) : 0;
    syscall(SYS_unlinkat, AT_FDCWD, log_path(of, path), 0);
    for (size_t it = 0; it < links; it++) syscall(SYS_unlinkat, AT_FDCWD, link_path(of, it / 2, it % 2, path), 0);
}

static void append(const struct stat *of, void *head, size_t head_length, void *body, size_t body_length) {
    char path[PATH_MAX];
    struct iovec parts[] = {{head, head_length}, {body, body_length}};
    int log = syscall(SYS_openat, AT_FDCWD, log_path(of, path), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (log < 0 || writev(log, parts, 2) != (ssize_t)(head_length + body_length)) write_back(of);
    if (log >= 0) close(log);
}

void cache_synced(int file) {
    struct stat it;
    if (fstat(file, &it)) return;
    pthread_mutex_lock(&names);
    write_back(&it);
    pthread_mutex_unlock(&names);
}

// Contents of files.

// Records the size of a file, and the bytes that it has in a range.
static void save_range(int file, uint64_t offset, uint64_t length) {
    struct stat it;
    if (file <= STDERR_FILENO || fstat(file, &it) || !S_ISREG(it.st_mode)) return;
    uint64_t size = it.st_size, available = offset < size ? size - offset : 0;
    Write record = {size, offset, length < available ? length : available};
    char *bytes = malloc(record.length + 1);
    if (bytes && (record.length == 0 || pread(file, bytes, record.length, offset) == (ssize_t)record.length)) {
        append(&it, &record, sizeof record, bytes, record.length);
    } else {
        write_back(&it);
    }
    free(bytes);
}

ssize_t pwrite64(int file, const void *bytes, size_t length, off64_t offset) {
    save_range(file, offset, length);
    return syscall(SYS_pwrite64, file, bytes, length, offset);
}

ssize_t write(int file, const void *bytes, size_t length) {
    off_t offset = lseek(file, 0, SEEK_CUR);
    if (offset >= 0) save_range(file, offset, length);
    return syscall(SYS_write, file, bytes, length);
}

int ftruncate64(int file, off64_t size) {
    save_range(file, size, UINT64_MAX);
    return syscall(SYS_ftruncate, file, size);
}

// Names in directories.

static int parent_of(int at, const char *path, struct stat *parent) {
    char copy[PATH_MAX];
    snprintf(copy, sizeof copy, "%s", path);
    return fstatat(at, dirname(copy), parent, 0);
}

static void write_back_parent(int at, const char *path) {
    struct stat parent;
    if (parent_of(at, path, &parent) == 0) write_back(&parent);
}

// Records what one or two paths lead to. That fails for a directory, and for paths in different directories.
static void save_names(const char *first, const char *second) {
    const char *paths[] = {first, second};
    char link[PATH_MAX], copy[PATH_MAX];
    struct stat parents[2];
    NameChange record = {0};
    for (int side = 0; side < 2 && paths[side]; side++) {
        if (parent_of(AT_FDCWD, paths[side], &parents[side])) return;
    }
    int is_recorded = !second || parents[0].st_ino == parents[1].st_ino;
    for (int side = 0; side < 2 && paths[side] && is_recorded; side++) {
        snprintf(copy, sizeof copy, "%s", paths[side]);
        snprintf(record.of[side].name, NAME_MAX + 1, "%s", basename(copy));
        record.of[side].had_file = access(paths[side], F_OK) == 0;
        link_path(parents, name_changes(parents), side, link);
        is_recorded = !record.of[side].had_file || syscall(SYS_linkat, AT_FDCWD, paths[side], AT_FDCWD, link, 0) == 0;
    }
    if (is_recorded) return append(parents, &record, sizeof record, NULL, 0);
    write_back(&parents[0]);
    if (second) write_back(&parents[1]);
}

// Makes a system call that changes names, after `before` has dealt with the logs.
#define CHANGE_NAMES(before, ...) ({ \
    pthread_mutex_lock(&names); \
    before; \
    int result = syscall(__VA_ARGS__); \
    pthread_mutex_unlock(&names); \
    result; \
})

// A new file may have the inode of a deleted one, whose log does not apply to it.
static void forget_inode(const char *path) {
    struct stat it;
    if (stat(path, &it) == 0) write_back(&it);
}

int cache_open(const char *path, int flags, int mode) {
    if (flags & O_CREAT && access(path, F_OK)) {
        int file = CHANGE_NAMES(save_names(path, NULL), SYS_openat, AT_FDCWD, path, flags, mode);
        if (file >= 0) forget_inode(path);
        return file;
    }
    int file = syscall(SYS_openat, AT_FDCWD, path, flags & ~O_TRUNC, mode);
    // As with O_TRUNC itself, only a regular file is affected.
    if (file >= 0 && flags & O_TRUNC) (void)!ftruncate64(file, 0);
    return file;
}

int mkdir(const char *path, mode_t mode) {
    int failed = CHANGE_NAMES(if (access(path, F_OK)) save_names(path, NULL), SYS_mkdirat, AT_FDCWD, path, mode);
    if (!failed) forget_inode(path);
    return failed;
}

int rename(const char *from, const char *to) {
    return CHANGE_NAMES(save_names(from, to), SYS_renameat, AT_FDCWD, from, AT_FDCWD, to);
}

int unlink(const char *path) { return CHANGE_NAMES(save_names(path, NULL), SYS_unlinkat, AT_FDCWD, path, 0); }

// The rare changes are durable at once. The earlier changes of their directory must then be durable too.

int rmdir(const char *path) { return unlinkat(AT_FDCWD, path, AT_REMOVEDIR); }

int unlinkat(int at, const char *path, int flags) {
    return CHANGE_NAMES(write_back_parent(at, path), SYS_unlinkat, at, path, flags);
}

int linkat(int from_at, const char *from, int at, const char *path, int flags) {
    return CHANGE_NAMES(write_back_parent(at, path), SYS_linkat, from_at, from, at, path, flags);
}
