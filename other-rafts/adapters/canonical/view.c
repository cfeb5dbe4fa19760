// The view of a server, from the fields of `struct raft`, which the library's header shows.
#include "server.h"

static entry entry_at(const struct raft_log *log, raft_index index) {
    return entry_from(&log->entries[(log->front + (index - log->offset - 1)) % log->size]);
}

static void show_log(server *self, rd_view *view) {
    const struct raft_log *log = &self->raft.log;
    view->snapshot.index = log->snapshot.last_index;
    view->snapshot.term = log->snapshot.last_term;
    view->snapshot.voters = members_with(&backend_snapshot(&self->backend)->members, RAFT_VOTER);
    // The entries that trail the snapshot are in `disk`.
    for (raft_index index = log->snapshot.last_index + 1; index <= raft_last_index(&self->raft); index++) {
        entry it = entry_at(log, index);
        rd_show_entry(view, (rd_entry){
            .term = it.term,
            .command = it.type == RAFT_COMMAND ? (char[]){it.command, 0} : NULL,
            .voters = members_with(&it.members, RAFT_VOTER),
            .learners = members_with(&it.members, RAFT_STANDBY),
        });
    }
    for (const char *letter = self->commands.letters; *letter; letter++) rd_show_command(view, (char[]){*letter, 0});
    rd_show_more(view, "log", "after %llu, stored %llu", log->offset, self->raft.last_stored);
}

// Returns the time since a moment, as far as it matters.
static raft_time age(const server *self, raft_time moment, raft_time timeout) {
    raft_time passed = self->backend.now - moment;
    return passed < timeout ? passed : timeout;
}

static void show_leader(const server *self, rd_view *view) {
    const struct raft *raft = &self->raft;
    for (unsigned i = 0; i < raft->configuration.n; i++) {
        const struct raft_progress *it = &raft->leader_state.progress[i];
        raft_id id = raft->configuration.servers[i].id;
        if (id == raft->id) {
            rd_show_more(view, "own match", "%llu", it->match_index);
            continue;
        }
        rd_show_follower(view, id, it->match_index, it->next_index);
        rd_show_more(view, "progress", "n%llu: state %u, answered %d, idle %llu;", id, it->state, it->recent_recv,
                     age(self, it->last_send, HEARTBEAT));
        if (it->snapshot_index)
            rd_show_more(view, "snapshots under way", "n%llu: %llu, age %llu;", id, it->snapshot_index,
                         age(self, it->snapshot_last_send, INSTALL_SNAPSHOT));
    }
    if (raft->leader_state.promotee_id)
        rd_show_more(view, "promotes", "n%llu, round %u up to %llu, age %llu", raft->leader_state.promotee_id,
                     raft->leader_state.round_number, raft->leader_state.round_index,
                     age(self, raft->leader_state.round_start, CATCH_UP + 1));
    if (self->voters) rd_show_more(view, "changes to", "%#x+%#x", self->voters, self->learners);
    for (const pending_read *read = self->reads; read; read = read->earlier)
        if (!read->has_ended) rd_show_more(view, "reads", "%llu at %llu;", (raft_id)read->id, read->barrier.index);
}

static void show_candidate(const struct raft *raft, rd_view *view) {
    if (raft->candidate_state.disrupt_leader) rd_show_more(view, "disrupts the leader", "yes");
    for (unsigned i = 0, voter = 0; i < raft->configuration.n; i++) {
        const struct raft_server *it = &raft->configuration.servers[i];
        if (it->role != RAFT_VOTER) continue;
        if (raft->candidate_state.votes[voter++]) rd_show_more(view, "votes", "n%llu", it->id);
    }
}

void server_show(void *context, rd_view *view) {
    server *self = context;
    const struct raft *raft = &self->raft;
    members used = members_from(&raft->configuration);
    view->term = raft->current_term;
    view->voted_for = raft->voted_for;
    view->commit = raft->commit_index;
    view->applied = raft->last_applied;
    show_log(self, view);
    if (raft->state == RAFT_LEADER) {
        view->role = RD_LEADER;
        show_leader(self, view);
    } else if (raft->state == RAFT_CANDIDATE) {
        view->role = raft->candidate_state.in_pre_vote ? RD_PRE_CANDIDATE : RD_CANDIDATE;
        show_candidate(raft, view);
    } else {
        view->role = members_with(&used, RAFT_STANDBY) & rd_only(raft->id) ? RD_LEARNER : RD_FOLLOWER;
        view->leader = raft->follower_state.current_leader.id;
    }
    static const char *const roles[] = {[RAFT_STANDBY] = " stand-by", [RAFT_VOTER] = "", [RAFT_SPARE] = " spare"};
    for (unsigned i = 0; i < raft->configuration.n; i++)
        rd_show_more(view, "members", "n%u%s", used.ids[i], roles[used.roles[i]]);
    rd_show_more(view, "members", "(committed at %llu, uncommitted at %llu)", raft->configuration_index,
                 raft->configuration_uncommitted_index);
    if (raft->transfer)
        rd_show_more(view, "transfer", "to n%llu, told %d", raft->transfer->id, raft->transfer->send.data != NULL);
    if (raft->snapshot.threshold == 1) rd_show_more(view, "a snapshot is due", "yes");
}
