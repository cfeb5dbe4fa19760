// A `raft_io` on the checker's disk and network, with a clock that stands still.
#ifndef BACKEND_H
#define BACKEND_H

#include "records.h"

typedef struct job job;

// The library gets `io`. The driver moves `now`, and calls `tick` and `receive`.
typedef struct {
    struct raft_io io;
    rd_host *host;
    raft_time now;
    raft_io_tick_cb tick;
    raft_io_recv_cb receive;
    job *first, *last;
} backend;

// Prepares a backend, which must not move afterwards.
void backend_init(backend *self, rd_host *host, raft_time now);

// Completes the library's asynchronous requests in their order, also those that their callbacks make.
void backend_run(backend *self);

// Returns the stored snapshot. Its index is 0 if there is none.
const snapshot *backend_snapshot(const backend *self);

#endif
