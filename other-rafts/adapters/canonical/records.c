#include "records.h"

// The size of the content of a barrier, which means nothing.
enum { BARRIER_BYTES = 8 };

const char *address_of(raft_id id) {
    static const char *const addresses[MOST_SERVERS] = {"1", "2", "3", "4", "5"};
    if (id < 1 || id > MOST_SERVERS) rd_give_up("there is no server %llu; the driver has 1 to %d", id, MOST_SERVERS);
    return addresses[id - 1];
}

rd_set members_with(const members *all, int role) {
    rd_set servers = 0;
    for (size_t i = 0; i < MOST_SERVERS && all->ids[i]; i++)
        if (all->roles[i] == role) servers |= rd_only(all->ids[i]);
    return servers;
}

members members_from(const struct raft_configuration *configuration) {
    members ours = {0};
    for (unsigned i = 0; i < configuration->n; i++) {
        ours.ids[i] = (uint8_t)configuration->servers[i].id;
        ours.roles[i] = (uint8_t)configuration->servers[i].role;
    }
    return ours;
}

static struct raft_configuration configuration_for_library(const members *ours) {
    struct raft_configuration configuration;
    raft_configuration_init(&configuration);
    for (size_t i = 0; i < MOST_SERVERS && ours->ids[i]; i++)
        raft_configuration_add(&configuration, ours->ids[i], address_of(ours->ids[i]), ours->roles[i]);
    return configuration;
}

// The library exports no decoder. After a byte for the format and the number of servers, each has its id, its address
// and a byte for its role. Numbers have 8 bytes, the lowest first.
static members decode_members(const uint8_t *bytes) {
    members ours = {0};
    const uint8_t *at = bytes + 1 + sizeof(uint64_t);
    for (size_t i = 0; i < bytes[1] && i < MOST_SERVERS; i++) {
        ours.ids[i] = *at;
        at += sizeof(uint64_t);
        at += strlen((const char *)at) + 1;
        ours.roles[i] = *at++;
    }
    return ours;
}

entry entry_from(const struct raft_entry *theirs) {
    entry ours = {.term = (uint32_t)theirs->term, .type = (uint8_t)theirs->type};
    if (theirs->type == RAFT_COMMAND) ours.command = *(const char *)theirs->buf.base;
    if (theirs->type == RAFT_CHANGE) ours.members = decode_members(theirs->buf.base);
    return ours;
}

snapshot snapshot_from(const struct raft_snapshot *theirs) {
    return (snapshot){
        .index = (uint32_t)theirs->index,
        .term = (uint32_t)theirs->term,
        .configuration_index = (uint32_t)theirs->configuration_index,
        .members = members_from(&theirs->configuration),
        .commands = *(const commands *)theirs->bufs[0].base,
    };
}

static struct raft_buffer content_of(const entry *ours) {
    static char barrier[BARRIER_BYTES];
    struct raft_buffer content = {barrier, sizeof barrier};
    if (ours->type == RAFT_COMMAND) content = (struct raft_buffer){(void *)&ours->command, 1};
    if (ours->type == RAFT_CHANGE) {
        struct raft_configuration configuration = configuration_for_library(&ours->members);
        raft_configuration_encode(&configuration, &content);
    }
    return content;
}

struct raft_entry *entries_for_library(const entry *entries, size_t count) {
    if (count == 0) return NULL;
    struct raft_entry *theirs = raft_calloc(count, sizeof *theirs);
    size_t size = 0;
    for (size_t i = 0; i < count; i++) {
        theirs[i] = (struct raft_entry){entries[i].term, entries[i].type, content_of(&entries[i]), NULL};
        size += theirs[i].buf.len;
    }
    char *batch = raft_malloc(size), *end = batch;
    for (size_t i = 0; i < count; end += theirs[i++].buf.len) {
        theirs[i].buf.base = memcpy(end, theirs[i].buf.base, theirs[i].buf.len);
        theirs[i].batch = batch;
    }
    return theirs;
}

struct raft_snapshot *snapshot_for_library(const snapshot *ours) {
    struct raft_snapshot *theirs = raft_malloc(sizeof *theirs);
    *theirs = (struct raft_snapshot){
        .index = ours->index,
        .term = ours->term,
        .configuration = configuration_for_library(&ours->members),
        .configuration_index = ours->configuration_index,
        .bufs = raft_malloc(sizeof *theirs->bufs),
        .n_bufs = 1,
    };
    theirs->bufs[0].len = sizeof ours->commands;
    theirs->bufs[0].base = memcpy(raft_malloc(sizeof ours->commands), &ours->commands, sizeof ours->commands);
    return theirs;
}
