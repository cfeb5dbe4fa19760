// The Raft of raft.h.
#include "raft.h"

#include <assert.h>
#include <stdbool.h>
#include <string.h>

static void consider_vote(raft *self, int candidate, raft_position theirs);
static void count_vote(raft *self, int voter);
static void replicate(raft *self, int peer);
static void follow(raft *self, int leader, const raft_message *append, const raft_entry *entries);
static void acknowledged(raft *self, int peer, int index);
static void refused(raft *self, int peer, int index);
static void advance_commit(raft *self);
static void commit_up_to(raft *self, int index);

static void become(raft *self, raft_role role) {
    self->role = role;
    self->votes = 0;
}

void raft_start(raft *self, int me, int servers, const raft_disk *disk, size_t size, raft_host host) {
    assert(servers <= RAFT_MOST_SERVERS);
    memset(self, 0, offsetof(raft, state.log));
    self->me = me, self->servers = servers, self->host = host;
    if (disk) memcpy(&self->state, disk, size);
    become(self, RAFT_FOLLOWER);
}

static void store(raft *self) {
    size_t size = offsetof(raft_disk, log) + (size_t)self->state.length * sizeof(raft_entry);
    self->host.save(self->host.context, &self->state, size);
}

static void tell(raft *self, int to, raft_message message) {
    message.term = self->state.term;
    self->host.send(self->host.context, to, &message, message.count ? &self->state.log[message.at.index] : NULL);
}

static raft_position position(const raft *self, int index) {
    return (raft_position){index ? self->state.log[index - 1].term : 0, index};
}

static bool is_majority(const raft *self, int count) { return count > self->servers / 2; }

void raft_receive(raft *self, int sender, const raft_message *message, const raft_entry *entries) {
    if (message->term > self->state.term) {
        self->state.term = message->term, self->state.voted_for = 0;
        store(self);
        become(self, RAFT_FOLLOWER);
    }
    raft_kind kind = message->kind;
    if (message->term < self->state.term) {
        if (kind == RAFT_ASK_VOTE || kind == RAFT_APPEND) tell(self, sender, (raft_message){.kind = RAFT_STALE});
        return;
    }
    if (kind == RAFT_ASK_VOTE) consider_vote(self, sender, message->at);
    else if (kind == RAFT_VOTE && self->role == RAFT_CANDIDATE) count_vote(self, sender);
    else if (kind == RAFT_APPEND) follow(self, sender, message, entries);
    else if (kind == RAFT_ACK && self->role == RAFT_LEADER) acknowledged(self, sender, message->at.index);
    else if (kind == RAFT_NO && self->role == RAFT_LEADER) refused(self, sender, message->at.index);
}

// Elections (section 5.2)

void raft_election_timeout(raft *self) {
    self->state.term++, self->state.voted_for = self->me;
    store(self);
    become(self, RAFT_CANDIDATE);
    raft_message request = {.kind = RAFT_ASK_VOTE, .at = position(self, self->state.length)};
    for (int peer = 1; peer <= self->servers; peer++)
        if (peer != self->me) tell(self, peer, request);
    count_vote(self, self->me);
}

static void consider_vote(raft *self, int candidate, raft_position theirs) {
    raft_position mine = position(self, self->state.length);
    bool is_up_to_date = theirs.term > mine.term || (theirs.term == mine.term && theirs.index >= mine.index);
    if ((self->state.voted_for == 0 || self->state.voted_for == candidate) && is_up_to_date) {
        self->state.voted_for = candidate;
        store(self); // before the vote leaves
        tell(self, candidate, (raft_message){.kind = RAFT_VOTE});
    }
}

static void count_vote(raft *self, int voter) {
    self->votes |= 1u << voter;
    int count = 0;
    for (int server = 1; server <= self->servers; server++) count += self->votes >> server & 1;
    if (is_majority(self, count)) {
        become(self, RAFT_LEADER);
        for (int peer = 1; peer <= self->servers; peer++)
            self->next[peer] = self->state.length + 1, self->match[peer] = 0;
        raft_propose(self, 0);
    }
}

// Replication (section 5.3)

void raft_propose(raft *self, char command) {
    if (self->role == RAFT_LEADER && self->state.length < RAFT_MOST_ENTRIES) {
        self->state.log[self->state.length++] = (raft_entry){self->state.term, command};
        store(self);
        advance_commit(self);
        raft_heartbeat(self);
    }
}

void raft_heartbeat(raft *self) {
    for (int peer = 1; peer <= self->servers; peer++)
        if (self->role == RAFT_LEADER && peer != self->me) replicate(self, peer);
}

static void replicate(raft *self, int peer) {
    raft_position prev = position(self, self->next[peer] - 1);
    int count = self->state.length - prev.index;
    tell(self, peer, (raft_message){.kind = RAFT_APPEND, .at = prev, .count = count, .commit = self->commit});
}

static void follow(raft *self, int leader, const raft_message *append, const raft_entry *entries) {
    become(self, RAFT_FOLLOWER);
    int index = append->at.index;
    if (index > self->state.length || position(self, index).term != append->at.term) {
        tell(self, leader, (raft_message){.kind = RAFT_NO, .at.index = index});
        return;
    }
    for (int i = 0; i < append->count; i++) {
        index++;
        if (index > self->state.length || position(self, index).term != entries[i].term)
            self->state.log[index - 1] = entries[i], self->state.length = index;
    }
    store(self); // before the acknowledgement leaves
    commit_up_to(self, append->commit < index ? append->commit : index);
    tell(self, leader, (raft_message){.kind = RAFT_ACK, .at.index = index});
}

static void acknowledged(raft *self, int peer, int index) {
    if (index > self->match[peer]) {
        self->match[peer] = index, self->next[peer] = index + 1;
        advance_commit(self);
    }
}

static void refused(raft *self, int peer, int index) {
    if (self->match[peer] < index && index == self->next[peer] - 1) {
        self->next[peer] = index;
        replicate(self, peer);
    }
}

static int copies(const raft *self, int index) {
    int count = 1;
    for (int peer = 1; peer <= self->servers; peer++) count += peer != self->me && self->match[peer] >= index;
    return count;
}

static void advance_commit(raft *self) {
    int index = self->state.length;
    while (!is_majority(self, copies(self, index))) index--;
    if (position(self, index).term == self->state.term) commit_up_to(self, index); // Figure 8
}

static void commit_up_to(raft *self, int index) {
    if (index > self->commit) self->commit = index;
    for (; self->applied < self->commit; self->applied++) {
        char command = (char)self->state.log[self->applied].command;
        if (command) self->host.apply(self->host.context, command);
    }
}
