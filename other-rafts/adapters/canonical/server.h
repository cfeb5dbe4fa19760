// A server: the library, with the application around it.
#ifndef SERVER_H
#define SERVER_H

#include "backend.h"

// The library's timeouts, in milliseconds. No run has so many heartbeats that they add up to an election timeout.
enum { HEARTBEAT = 1, INSTALL_SNAPSHOT = 2 * HEARTBEAT, CATCH_UP = 4 * HEARTBEAT, ELECTION = 1000000 };

// The backend's random timeout for followers and candidates is always the longest.
enum { LONGEST_ELECTION = 2 * ELECTION };

// A client's read, which waits for its barrier.
typedef struct pending_read {
    struct raft_barrier barrier;
    uint64_t id;
    bool has_ended;
    struct pending_read *earlier;
} pending_read;

typedef struct {
    struct raft raft;
    backend backend;
    struct raft_fsm fsm;
    commands commands;
    pending_read *reads;     // The latest first.
    rd_set voters, learners; // The members to which this leader is changing, one server at a time.
    bool is_changing;        // The library works on one step of that.
} server;

// Fills the view of a server.
void server_show(void *context, rd_view *view);

#endif
