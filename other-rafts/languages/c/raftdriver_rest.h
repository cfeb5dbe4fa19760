// Waits until all other threads of the process sleep, for a Raft with threads of its own. It needs Linux.
#ifndef RAFTDRIVER_REST_H
#define RAFTDRIVER_REST_H

#include "raftdriver.h"

#include <dirent.h>
#include <fcntl.h>
#include <time.h>

// What the kernel says of the other threads.
typedef struct {
    bool all_sleep;
    uint64_t history; // Changes whenever one of them has run, begun or ended.
    char awake[80];   // One that does not sleep.
} rd_threads_;

// Returns the value of a line in the status of a thread, or "".
static inline const char *rd_status_(const char *status, const char *name) {
    const char *line = strstr(status, name);
    return line ? line + strlen(name) : "";
}

static inline void rd_look_at_thread_(int folder, const char *id, rd_threads_ *threads) {
    char path[32], status[16384];
    snprintf(path, sizeof path, "%.20s/status", id);
    int file = openat(folder, path, O_RDONLY);
    ssize_t size = file < 0 ? 0 : read(file, status, sizeof status - 1);
    if (file >= 0) close(file);
    status[size > 0 ? size : 0] = 0; // Empty if the thread has just ended, which counts as awake.
    const char *name = rd_status_(status, "Name:\t"), *state = rd_status_(status, "\nState:\t");
    const char *counts[] = {
        id, rd_status_(status, "\nvoluntary_ctxt_switches:"), rd_status_(status, "\nnonvoluntary_ctxt_switches:")};
    for (size_t i = 0; i < sizeof counts / sizeof *counts; i++)
        threads->history = threads->history * 1000003 + strtoull(counts[i], NULL, 10);
    if (*state == 'S') return;
    threads->all_sleep = false;
    snprintf(threads->awake, sizeof threads->awake, "the thread `%.*s`", (int)strcspn(name, "\n"), name);
}

static inline void rd_look_at_threads_(const char *own_id, rd_threads_ *threads) {
    DIR *folder = opendir("/proc/self/task");
    if (!folder) rd_give_up("rd_rest cannot open /proc/self/task");
    threads->all_sleep = true, threads->history = 0;
    for (const struct dirent *entry; threads->all_sleep && (entry = readdir(folder));)
        if (entry->d_name[0] != '.' && strcmp(entry->d_name, own_id) != 0)
            rd_look_at_thread_(dirfd(folder), entry->d_name, threads);
    closedir(folder);
}

static inline uint64_t rd_real_ms_(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

// Returns when all other threads sleep. One that waits for a real timer sleeps too. If that takes more than
// `limit_ms` of real time, the driver ends with an error that names a thread.
static inline void rd_rest(uint64_t limit_ms) {
    char self[64] = {0};
    if (readlink("/proc/thread-self", self, sizeof self - 1) < 0) rd_give_up("rd_rest needs /proc of Linux");
    const struct timespec pause = {0, 20000};
    const uint64_t began = rd_real_ms_();
    rd_threads_ now = {false, 0, "a thread"};
    for (;;) {
        // One look is not enough: a thread may wake one that was seen already, and then fall asleep.
        const rd_threads_ before = now;
        rd_look_at_threads_(strrchr(self, '/') + 1, &now);
        if (before.all_sleep && now.all_sleep && before.history == now.history) return;
        if (now.all_sleep && !before.all_sleep) continue;
        if (rd_real_ms_() - began > limit_ms)
            rd_give_up("the server did not become idle within %llu ms: %s keeps running",
                       (unsigned long long)limit_ms, now.awake);
        nanosleep(&pause, NULL);
    }
}

#endif
