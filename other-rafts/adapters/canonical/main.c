// A driver for canonical's raft, the library of dqlite: the application around it, and the inputs of the checker.
#include <limits.h>

#include "heap.h"
#include "messages.h"
#include "server.h"

// The fewest entries that can trail a snapshot: to a backend, 0 means that the snapshot replaces the whole log.
enum { TRAILING = 1 };

// What `role_of` returns for a server that is no member.
enum { NO_MEMBER = -1 };

static bool uses_pre_vote;

// The state machine.

static int apply(struct raft_fsm *fsm, const struct raft_buffer *command, void **result) {
    char *letters = ((server *)fsm->data)->commands.letters;
    size_t count = strlen(letters);
    if (count == MOST_COMMANDS) rd_give_up("a server applies too many commands; raise MOST_COMMANDS");
    letters[count] = *(const char *)command->base;
    *result = NULL;
    return 0;
}

static int take_snapshot(struct raft_fsm *fsm, struct raft_buffer **parts, unsigned *count) {
    server *self = fsm->data;
    *count = 1;
    *parts = raft_malloc(sizeof **parts);
    (*parts)->len = sizeof self->commands;
    (*parts)->base = memcpy(raft_malloc(sizeof self->commands), &self->commands, sizeof self->commands);
    raft_set_snapshot_threshold(&self->raft, UINT_MAX);
    return 0;
}

static int restore(struct raft_fsm *fsm, struct raft_buffer *state) {
    ((server *)fsm->data)->commands = *(const commands *)state->base;
    raft_free(state->base);
    return 0;
}

// Clients. Requests stay in the arena until the server crashes.

static void propose(server *self, const char *command) {
    if (strlen(command) != 1) rd_give_up("the command `%s` is not one letter", command);
    struct raft_buffer content = {memcpy(raft_malloc(1), command, 1), 1};
    raft_apply(&self->raft, raft_malloc(sizeof(struct raft_apply)), &content, 1, NULL);
}

static void append_barrier(server *self) { raft_barrier(&self->raft, raft_malloc(sizeof(struct raft_barrier)), NULL); }

static void end_read(struct raft_barrier *barrier, int status) {
    server *self = barrier->data;
    pending_read *read = (pending_read *)barrier;
    read->has_ended = true;
    if (status == 0) rd_answer_read(self->backend.host, read->id, raft_last_applied(&self->raft));
    else rd_refuse_read(self->backend.host, read->id);
}

static void begin_read(server *self, uint64_t id) {
    pending_read *read = raft_malloc(sizeof *read);
    *read = (pending_read){.barrier.data = self, .id = id, .earlier = self->reads};
    self->reads = read;
    int status = raft_barrier(&self->raft, &read->barrier, end_read);
    if (status != 0) end_read(&read->barrier, status);
}

// Members.

static int role_of(const server *self, raft_id id) {
    const struct raft_configuration *configuration = &self->raft.configuration;
    for (unsigned i = 0; i < configuration->n; i++)
        if (configuration->servers[i].id == id) return configuration->servers[i].role;
    return NO_MEMBER;
}

static int wanted_role(const server *self, raft_id id) {
    return self->voters & rd_only(id) ? RAFT_VOTER : self->learners & rd_only(id) ? RAFT_STANDBY : NO_MEMBER;
}

// Returns a server whose role is not the wanted one, or 0. New voters come first, and the leader last.
static raft_id next_to_change(const server *self) {
    raft_id next = 0;
    for (raft_id id = 1; id <= self->backend.host->servers; id++) {
        if (role_of(self, id) == wanted_role(self, id)) continue;
        if (wanted_role(self, id) == RAFT_VOTER) return id;
        if (next == 0 || next == self->raft.id) next = id;
    }
    return next;
}

static void end_change(struct raft_change *request, int status) {
    server *self = request->data;
    self->is_changing = false;
    if (status != 0) self->voters = self->learners = 0;
}

// Asks for the next step towards the wanted members. The library adds a server as a spare, and then assigns its role.
static void continue_change(server *self) {
    struct raft_change *request = raft_malloc(sizeof *request);
    request->data = self;
    raft_id id = next_to_change(self);
    int status, role = wanted_role(self, id);
    self->is_changing = true;
    if (id == 0) status = RAFT_NOTFOUND;
    else if (role == NO_MEMBER) status = raft_remove(&self->raft, request, id, end_change);
    else if (role_of(self, id) == NO_MEMBER) status = raft_add(&self->raft, request, id, address_of(id), end_change);
    else status = raft_assign(&self->raft, request, id, role, end_change);
    if (status != 0) end_change(request, status);
}

// Inputs.

static void pass_time(server *self, raft_time milliseconds) {
    self->backend.now += milliseconds;
    self->backend.tick(&self->backend.io);
}

static void come_to_rest(server *self) {
    for (backend_run(&self->backend); self->voters && !self->is_changing; backend_run(&self->backend))
        continue_change(self);
    if (raft_state(&self->raft) == RAFT_UNAVAILABLE) rd_panic("the library shuts down"); // LIBRAFT_TRACE=1 shows why.
}

static bool follows_a_leader(const server *self) {
    return self->raft.state == RAFT_FOLLOWER && self->raft.follower_state.current_leader.id != 0;
}

static void receive(server *self, const rd_input *input) {
    struct raft_message message = message_received(self->backend.host, input);
    self->backend.receive(&self->backend.io, &message);
    backend_run(&self->backend);
    // Only leaders get `end_transfer`, but the transfer of a former leader runs out too. Its election timer has just
    // begun anew, and lasts longer.
    if (self->raft.transfer && follows_a_leader(self)) pass_time(self, ELECTION);
}

static void step_leader(server *self, const rd_input *input) {
    switch (input->kind) {
    case RD_HEARTBEAT: pass_time(self, HEARTBEAT); break;
    case RD_CHECK_QUORUM: pass_time(self, ELECTION); break;
    case RD_SNAPSHOT: append_barrier(self); break; // Something to apply.
    case RD_TRANSFER: raft_transfer(&self->raft, raft_malloc(sizeof(struct raft_transfer)), input->to, NULL); break;
    case RD_END_TRANSFER:
        if (self->raft.transfer) pass_time(self, ELECTION);
        break;
    case RD_CHANGE_MEMBERS:
        if (!self->voters) self->voters = input->voters, self->learners = input->learners;
        break;
    default: break;
    }
}

static void step(void *context, const rd_input *input) {
    server *self = context;
    bool leads = raft_state(&self->raft) == RAFT_LEADER;
    switch (input->kind) {
    case RD_RECEIVE: receive(self, input); break;
    case RD_PROPOSE: propose(self, input->command); break;
    case RD_READ: begin_read(self, input->id); break;
    // The library takes a snapshot only when it has just applied an entry.
    case RD_SNAPSHOT: raft_set_snapshot_threshold(&self->raft, 1); break;
    case RD_ELECTION_TIMEOUT:
        if (!leads) pass_time(self, LONGEST_ELECTION);
        break;
    case RD_LEADER_SILENT:
        // A follower forgets its leader only at its own election timeout. With pre-vote, that costs no term.
        if (uses_pre_vote && follows_a_leader(self)) pass_time(self, LONGEST_ELECTION);
        break;
    default: break;
    }
    if (leads) step_leader(self, input);
    come_to_rest(self);
}

static void bootstrap(server *self, uint64_t servers) {
    struct raft_configuration all;
    raft_configuration_init(&all);
    for (raft_id id = 1; id <= servers; id++) raft_configuration_add(&all, id, address_of(id), RAFT_VOTER);
    raft_bootstrap(&self->raft, &all); // The backend refuses this at a restart.
}

static void *start(rd_host *host) {
    heap_reset();
    server *self = raft_malloc(sizeof *self);
    struct raft *raft = &self->raft;
    backend_init(&self->backend, host, ELECTION);
    self->fsm = (struct raft_fsm){
        .version = 1, .data = self, .apply = apply, .snapshot = take_snapshot, .restore = restore};
    int status = raft_init(raft, &self->backend.io, &self->fsm, host->id, address_of(host->id));
    if (status != 0) rd_give_up("raft_init fails: %s", raft_strerror(status));
    raft_set_heartbeat_timeout(raft, HEARTBEAT);
    raft_set_election_timeout(raft, ELECTION);
    raft_set_install_snapshot_timeout(raft, INSTALL_SNAPSHOT);
    raft_set_max_catch_up_round_duration(raft, CATCH_UP);
    raft_set_snapshot_threshold(raft, UINT_MAX);
    raft_set_snapshot_trailing(raft, TRAILING);
    raft_set_pre_vote(raft, uses_pre_vote);
    bootstrap(self, host->servers);
    status = raft_start(raft);
    if (status != 0) rd_panic("raft_start fails: %s", raft_strerror(status));
    come_to_rest(self);
    return self;
}

int main(int count, char **arguments) {
    uses_pre_vote = count == 2 && strcmp(arguments[1], "-pre-vote") == 0;
    if (count > 1 && !uses_pre_vote) {
        fputs("usage: canonical-driver [-pre-vote]\n", stderr);
        return 2;
    }
    static const char *const limits[] = {"writes end within their input, and never fail", "sends never fail", NULL};
    const char *name = uses_pre_vote ? "canonical/raft 0.15.0, with pre-vote" : "canonical/raft 0.15.0";
    return rd_serve(&(rd_driver){.name = name, .start = start, .step = step, .view = server_show, .limits = limits});
}
