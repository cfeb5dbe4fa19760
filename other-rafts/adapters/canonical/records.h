// The library's entries, configurations and snapshots as plain bytes, for the disk, the network and the view.
#ifndef RECORDS_H
#define RECORDS_H

#include <raft.h>

#include "raftdriver.h"

enum { MOST_SERVERS = 5, MOST_COMMANDS = 23, MOST_ENTRIES = 2048 };

// A configuration in the library's order. The id 0 ends it.
typedef struct {
    uint8_t ids[MOST_SERVERS], roles[MOST_SERVERS];
} members;

// An entry of a log. A command is one letter.
typedef struct {
    uint32_t term;
    uint8_t type;
    char command;
    members members;
} entry;

// The state machine: the letters that it has applied, and then zeros.
typedef struct {
    char letters[MOST_COMMANDS + 3];
} commands;

// A snapshot. Its index is 0 if there is none.
typedef struct {
    uint32_t index, term, configuration_index;
    members members;
    commands commands;
} snapshot;

_Static_assert(sizeof(entry) == 16 && sizeof(snapshot) == 48, "equal records must have equal bytes, so no padding");

// Returns the address of a server.
const char *address_of(raft_id id);

// Returns the servers that have a role.
rd_set members_with(const members *all, int role);

// These make a record of what the library has.
members members_from(const struct raft_configuration *configuration);
entry entry_from(const struct raft_entry *theirs);
snapshot snapshot_from(const struct raft_snapshot *theirs);

// These give the library its own copy. Entries share one batch, as those of the backend for libuv do.
struct raft_entry *entries_for_library(const entry *entries, size_t count);
struct raft_snapshot *snapshot_for_library(const snapshot *ours);

#endif
