// Connects raft.c to the checker: raftcheck hunt ./driver. Put your Raft in its place.
#include "raftdriver.h"

#include "raft.h"

// A server with its state machine. One runs at a time.
typedef struct {
    rd_host *host;
    raft raft;
    char commands[RAFT_MOST_ENTRIES];
    int applied;
} server;

// A message as it travels. It ends after its last entry.
typedef struct {
    raft_message message;
    raft_entry entries[RAFT_MOST_ENTRIES];
} packet;

// Returns a message as tables show it. A driver works without this.
static const char *words(const raft_message *message, const raft_entry *entries) {
    static char text[64 + 16 * RAFT_MOST_ENTRIES];
    char at[32] = "start", *end = text;
    int term = message->term, index = message->at.index;
    if (index) sprintf(at, "%d@%d", index, message->at.term);
    switch (message->kind) {
    case RAFT_ASK_VOTE: sprintf(text, "vote? t%d log %s", term, at); break;
    case RAFT_VOTE: sprintf(text, "vote t%d", term); break;
    case RAFT_ACK: sprintf(text, "ack %d t%d", index, term); break;
    case RAFT_NO: sprintf(text, "no %d t%d", index, term); break;
    case RAFT_STALE: sprintf(text, "stale t%d", term); break;
    case RAFT_APPEND:
        end += sprintf(end, "append t%d %s+[", term, at);
        for (int i = 0; i < message->count; i++)
            end += sprintf(end, "%s%c%d", i ? " " : "", entries[i].command ? entries[i].command : '-', entries[i].term);
        sprintf(end, "] c%d", message->commit);
    }
    return text;
}

static void save(void *context, const raft_disk *disk, size_t size) {
    rd_store(((server *)context)->host, "raft", disk, size);
}

static void send_message(void *context, int to, const raft_message *message, const raft_entry *entries) {
    static packet out;
    rd_host *host = ((server *)context)->host;
    if (host->replaying) return;
    out.message = *message;
    for (int i = 0; i < message->count; i++) out.entries[i] = entries[i];
    size_t size = offsetof(packet, entries) + message->count * sizeof *entries;
    const char *text = words(message, entries);
    rd_send(host, (rd_message){.to = to, .bytes = &out, .size = size, .term = message->term, .text = text});
}

static void apply(void *context, char command) {
    server *self = context;
    self->commands[self->applied++] = command;
}

// Starts from the host's disk, also after a crash.
static void *start(rd_host *host) {
    server *self = malloc(sizeof *self);
    if (!self) rd_give_up("out of memory");
    self->host = host, self->applied = 0;
    size_t size;
    const raft_disk *disk = rd_load(host, "raft", &size);
    raft_start(&self->raft, host->id, host->servers, disk, size, (raft_host){self, save, send_message, apply});
    return self;
}

// `rd_kind` has the other inputs.
static void step(void *context, const rd_input *input) {
    server *self = context;
    if (input->kind == RD_ELECTION_TIMEOUT) raft_election_timeout(&self->raft);
    if (input->kind == RD_HEARTBEAT) raft_heartbeat(&self->raft);
    if (input->kind == RD_PROPOSE) raft_propose(&self->raft, input->command[0]);
    if (input->kind == RD_RECEIVE) {
        const packet *in = rd_bytes(self->host, input->message, NULL);
        raft_receive(&self->raft, input->from, &in->message, in->entries);
    }
}

static void show(void *context, rd_view *view) {
    static const rd_role roles[] = {[RAFT_FOLLOWER] = RD_FOLLOWER, [RAFT_CANDIDATE] = RD_CANDIDATE,
                                    [RAFT_LEADER] = RD_LEADER};
    const server *self = context;
    const raft *node = &self->raft;
    view->term = node->state.term;
    view->voted_for = node->state.voted_for;
    view->role = roles[node->role];
    view->commit = node->commit;
    view->applied = node->applied;
    for (int i = 0; i < node->state.length; i++) {
        char command[] = {(char)node->state.log[i].command, 0};
        rd_show_entry(view, (rd_entry){.term = node->state.log[i].term, .command = *command ? command : NULL});
    }
    for (int i = 0; i < self->applied; i++) rd_show_command(view, (char[]){self->commands[i], 0});
    for (int peer = 1; node->role == RAFT_LEADER && peer <= node->servers; peer++)
        if (peer != node->me) rd_show_follower(view, peer, node->match[peer], node->next[peer]);
    // Only a check needs the rest of the state.
    rd_show_more(view, "votes", "%#x", node->votes);
}

int main(void) {
    rd_driver driver = {.name = "a small Raft in C", .start = start, .step = step, .view = show, .stop = free};
    return rd_serve(&driver);
}
