// A small Raft: Figure 2 of the paper, with the blank entry of section 8. It knows nothing of the checker.
#ifndef RAFT_H
#define RAFT_H

#include <stddef.h>

// Servers count from 1. A log that is full takes no more entries.
enum { RAFT_MOST_SERVERS = 9, RAFT_MOST_ENTRIES = 2048 };

typedef enum { RAFT_FOLLOWER, RAFT_CANDIDATE, RAFT_LEADER } raft_role;
typedef enum { RAFT_ASK_VOTE, RAFT_VOTE, RAFT_APPEND, RAFT_ACK, RAFT_NO, RAFT_STALE } raft_kind;

// An entry of the log. A command is one letter, and 0 in a blank entry.
typedef struct {
    int term, command;
} raft_entry;

// A place in a log.
typedef struct {
    int term, index;
} raft_position;

// What survives a crash. The entry at index i is log[i - 1].
typedef struct {
    int term, voted_for, length;
    raft_entry log[RAFT_MOST_ENTRIES];
} raft_disk;

// A message. `at` is the end of a candidate's log, the place before the entries, or has the index of an answer.
typedef struct {
    raft_kind kind;
    int term;
    raft_position at;
    int commit, count;
} raft_message;

// What a server calls. It hands `context` back.
typedef struct {
    void *context;
    void (*save)(void *context, const raft_disk *disk, size_t size);
    void (*send)(void *context, int to, const raft_message *message, const raft_entry *entries);
    void (*apply)(void *context, char command);
} raft_host;

// A server. `votes` has a bit for each voter.
typedef struct {
    raft_host host;
    int me, servers;
    raft_role role;
    int commit, applied;
    unsigned votes;
    int next[RAFT_MOST_SERVERS + 1], match[RAFT_MOST_SERVERS + 1];
    raft_disk state;
} raft;

// Starts one of the servers 1 to `servers` from what it has saved last, or from NULL.
void raft_start(raft *self, int me, int servers, const raft_disk *disk, size_t size, raft_host host);

// The inputs of a server.
void raft_receive(raft *self, int sender, const raft_message *message, const raft_entry *entries);
void raft_election_timeout(raft *self);
void raft_heartbeat(raft *self);
void raft_propose(raft *self, char command);

#endif
