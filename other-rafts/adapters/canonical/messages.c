#include "messages.h"

// A message as it travels. It ends after its snapshot, or after its last entry.
typedef struct {
    uint8_t type;
    bool is_granted, is_pre_vote, disrupts_leader;
    uint32_t term;
    uint32_t index, log_term; // The end of the sender's log, or the place before the entries.
    uint32_t commit, rejected, count;
    union {
        snapshot snapshot;
        entry entries[MOST_ENTRIES];
    };
} packet;

// Fills a packet, and returns its size.
static size_t pack(packet *out, const struct raft_message *message) {
    size_t size = offsetof(packet, entries);
    memset(out, 0, size);
    out->type = (uint8_t)message->type;
    switch (message->type) {
    case RAFT_IO_REQUEST_VOTE: {
        const struct raft_request_vote *it = &message->request_vote;
        out->term = it->term, out->index = it->last_log_index, out->log_term = it->last_log_term;
        out->is_pre_vote = it->pre_vote, out->disrupts_leader = it->disrupt_leader;
        return size;
    }
    case RAFT_IO_REQUEST_VOTE_RESULT: {
        const struct raft_request_vote_result *it = &message->request_vote_result;
        out->term = it->term, out->is_granted = it->vote_granted, out->is_pre_vote = it->pre_vote == raft_tribool_true;
        return size;
    }
    case RAFT_IO_APPEND_ENTRIES: {
        const struct raft_append_entries *it = &message->append_entries;
        if (it->n_entries > MOST_ENTRIES) rd_give_up("a message has too many entries; raise MOST_ENTRIES");
        out->term = it->term, out->index = it->prev_log_index, out->log_term = it->prev_log_term;
        out->commit = it->leader_commit, out->count = it->n_entries;
        for (unsigned i = 0; i < it->n_entries; i++) out->entries[i] = entry_from(&it->entries[i]);
        return size + it->n_entries * sizeof(entry);
    }
    case RAFT_IO_APPEND_ENTRIES_RESULT: {
        const struct raft_append_entries_result *it = &message->append_entries_result;
        out->term = it->term, out->index = it->last_log_index, out->rejected = it->rejected;
        return size;
    }
    case RAFT_IO_INSTALL_SNAPSHOT: {
        struct raft_install_snapshot it = message->install_snapshot;
        struct raft_snapshot whole = {it.last_index, it.last_term, it.conf, it.conf_index, &it.data, 1};
        out->term = it.term, out->snapshot = snapshot_from(&whole);
        return size + sizeof(snapshot);
    }
    default: {
        const struct raft_timeout_now *it = &message->timeout_now;
        out->term = it->term, out->index = it->last_log_index, out->log_term = it->last_log_term;
        return size;
    }
    }
}

struct raft_message message_received(rd_host *host, const rd_input *input) {
    const packet *in = rd_bytes(host, input->message, NULL);
    struct raft_message it = {.type = in->type, .server_id = input->from, .server_address = address_of(input->from)};
    switch (in->type) {
    case RAFT_IO_REQUEST_VOTE:
        it.request_vote = (struct raft_request_vote){in->term,     input->from,         in->index,
                                                     in->log_term, in->disrupts_leader, in->is_pre_vote};
        break;
    case RAFT_IO_REQUEST_VOTE_RESULT:
        it.request_vote_result =
            (struct raft_request_vote_result){in->term, in->is_granted, TO_RAFT_TRIBOOL(in->is_pre_vote)};
        break;
    case RAFT_IO_APPEND_ENTRIES:
        it.append_entries = (struct raft_append_entries){
            in->term, in->index, in->log_term, in->commit, entries_for_library(in->entries, in->count), in->count};
        break;
    case RAFT_IO_APPEND_ENTRIES_RESULT:
        it.append_entries_result = (struct raft_append_entries_result){in->term, in->rejected, in->index};
        break;
    case RAFT_IO_INSTALL_SNAPSHOT: {
        const struct raft_snapshot *whole = snapshot_for_library(&in->snapshot);
        it.install_snapshot = (struct raft_install_snapshot){
            in->term, whole->index, whole->term, whole->configuration, whole->configuration_index, whole->bufs[0]};
        break;
    }
    default: it.timeout_now = (struct raft_timeout_now){in->term, in->index, in->log_term};
    }
    return it;
}

// These two write at the end of a text, and return its new end.
static char *write_servers(char *end, char before, rd_set servers) {
    for (unsigned id = 1; id <= MOST_SERVERS; id++)
        if (servers & rd_only(id)) end += sprintf(end, "%c%u", before, id), before = ',';
    return end;
}

static char *write_entry(char *end, const entry *it) {
    if (it->type != RAFT_CHANGE) return end + sprintf(end, "%c%u", it->command ? it->command : '-', it->term);
    end = write_servers(end, '{', members_with(&it->members, RAFT_VOTER));
    end = write_servers(end, '+', members_with(&it->members, RAFT_STANDBY));
    return end + sprintf(end, "}%u", it->term);
}

// Returns a message as tables show it.
static const char *words(const packet *it) {
    static char text[128 + 24 * MOST_ENTRIES];
    char at[24] = "start", *end = text;
    if (it->index) sprintf(at, "%u@%u", it->index, it->log_term);
    const char *vote = it->is_pre_vote ? "pre-vote" : "vote";
    switch (it->type) {
    case RAFT_IO_REQUEST_VOTE:
        sprintf(text, "%s? t%u log %s%s", vote, it->term, at, it->disrupts_leader ? " transfer" : "");
        break;
    case RAFT_IO_REQUEST_VOTE_RESULT:
        sprintf(text, "%s%s %st%u", it->is_granted ? "" : "no ", vote, it->is_pre_vote ? "to " : "", it->term);
        break;
    case RAFT_IO_APPEND_ENTRIES:
        end += sprintf(end, "append t%u %s+[", it->term, at);
        for (size_t i = 0; i < it->count; i++) end = write_entry(stpcpy(end, i ? " " : ""), &it->entries[i]);
        sprintf(end, "] c%u", it->commit);
        break;
    case RAFT_IO_APPEND_ENTRIES_RESULT:
        if (it->rejected) sprintf(text, "no %u, try after %u t%u", it->rejected, it->index, it->term);
        else sprintf(text, "ack %u t%u", it->index, it->term);
        break;
    case RAFT_IO_INSTALL_SNAPSHOT:
        sprintf(text, "snapshot t%u %u@%u", it->term, it->snapshot.index, it->snapshot.term);
        break;
    default: sprintf(text, "timeout now t%u", it->term);
    }
    return text;
}

void message_send(rd_host *host, const struct raft_message *message) {
    static packet out;
    if (host->replaying) return;
    size_t size = pack(&out, message);
    // The term in a pre-vote is not that of its sender.
    uint64_t term = out.is_pre_vote ? 0 : out.term;
    const char *text = words(&out);
    rd_send(host, (rd_message){.to = message->server_id, .bytes = &out, .size = size, .term = term, .text = text});
}
