#include "backend.h"

#include "messages.h"

// The disk has these two records. A write replaces one of them.
static const char METADATA[] = "metadata", LOG[] = "log";

typedef struct {
    uint32_t term, voted_for;
} metadata;

// It ends after its last entry. Entries may begin before the end of the snapshot.
typedef struct {
    snapshot snapshot;
    uint32_t first_index, count;
    entry entries[MOST_ENTRIES];
} stored_log;

// An asynchronous request of the library.
struct job {
    enum { SEND, APPEND, TRUNCATE, PUT, GET } kind;
    void *request;
    const void *data; // The entries of APPEND, or the snapshot of PUT.
    uint64_t number;  // How many entries to append, the first index to delete, or how many trail the snapshot.
    job *next;
};

static size_t size_of(const stored_log *log) { return offsetof(stored_log, entries) + log->count * sizeof(entry); }

static const stored_log *load_log(const backend *self) {
    static const stored_log empty = {.first_index = 1};
    const stored_log *log = rd_load(self->host, LOG, NULL);
    return log ? log : &empty;
}

const snapshot *backend_snapshot(const backend *self) { return &load_log(self)->snapshot; }

static metadata load_metadata(const backend *self) {
    const metadata *stored = rd_load(self->host, METADATA, NULL);
    return stored ? *stored : (metadata){0};
}

static void add_entries(stored_log *log, const struct raft_entry *entries, size_t count) {
    if (log->count + count > MOST_ENTRIES) rd_give_up("a log has too many entries; raise MOST_ENTRIES");
    for (size_t i = 0; i < count; i++) log->entries[log->count++] = entry_from(&entries[i]);
}

static void delete_from(stored_log *log, raft_index index) {
    if (index < log->first_index + log->count) log->count = index > log->first_index ? index - log->first_index : 0;
}

static void put_snapshot(stored_log *log, const struct raft_snapshot *theirs, uint64_t trailing) {
    log->snapshot = snapshot_from(theirs);
    if (trailing == 0) {
        log->first_index = log->snapshot.index + 1, log->count = 0;
    } else if (log->first_index + trailing <= theirs->index) {
        size_t deleted = theirs->index - trailing + 1 - log->first_index;
        if (deleted > log->count) rd_panic("a snapshot is taken of entries that are not stored");
        log->first_index += deleted, log->count -= deleted;
        memmove(log->entries, log->entries + deleted, log->count * sizeof(entry));
    }
}

static void write_log(backend *self, const job *it) {
    static stored_log log;
    const stored_log *old = load_log(self);
    memcpy(&log, old, size_of(old));
    if (it->kind == APPEND) add_entries(&log, it->data, it->number);
    if (it->kind == TRUNCATE) delete_from(&log, it->number);
    if (it->kind == PUT) put_snapshot(&log, it->data, it->number);
    rd_store(self->host, LOG, &log, size_of(&log));
}

static void complete(backend *self, const job *it) {
    if (it->kind != SEND && it->kind != GET) write_log(self, it);
    if (it->kind == SEND) {
        struct raft_io_send *request = it->request;
        if (request->cb) request->cb(request, 0);
    } else if (it->kind == APPEND) {
        struct raft_io_append *request = it->request;
        request->cb(request, 0);
    } else if (it->kind == PUT) {
        struct raft_io_snapshot_put *request = it->request;
        request->cb(request, 0);
    } else if (it->kind == GET) {
        struct raft_io_snapshot_get *request = it->request;
        request->cb(request, snapshot_for_library(backend_snapshot(self)), 0);
    }
}

void backend_run(backend *self) {
    for (; self->first; self->first = self->first->next) complete(self, self->first);
}

static int submit(struct raft_io *io, job it) {
    backend *self = io->impl;
    job **end = self->first ? &self->last->next : &self->first;
    self->last = *end = memcpy(raft_malloc(sizeof it), &it, sizeof it);
    return 0;
}

// The methods of `raft_io`.

static int io_init(struct raft_io *io, raft_id id, const char *address) {
    (void)io, (void)id, (void)address;
    return 0;
}

static int io_load(struct raft_io *io, raft_term *term, raft_id *voted_for, struct raft_snapshot **latest,
                   raft_index *start_index, struct raft_entry **entries, size_t *count) {
    metadata stored = load_metadata(io->impl);
    const stored_log *log = load_log(io->impl);
    *term = stored.term, *voted_for = stored.voted_for;
    *latest = log->snapshot.index ? snapshot_for_library(&log->snapshot) : NULL;
    *start_index = log->first_index, *count = log->count;
    *entries = entries_for_library(log->entries, log->count);
    return 0;
}

static int io_start(struct raft_io *io, unsigned period, raft_io_tick_cb tick, raft_io_recv_cb receive) {
    (void)period;
    backend *self = io->impl;
    self->tick = tick, self->receive = receive;
    return 0;
}

static int store_metadata(backend *self, raft_term term, raft_id voted_for) {
    rd_store(self->host, METADATA, &(metadata){(uint32_t)term, (uint32_t)voted_for}, sizeof(metadata));
    return 0;
}

static int io_set_term(struct raft_io *io, raft_term term) { return store_metadata(io->impl, term, 0); }

static int io_set_vote(struct raft_io *io, raft_id id) {
    return store_metadata(io->impl, load_metadata(io->impl).term, id);
}

static int io_bootstrap(struct raft_io *io, const struct raft_configuration *configuration) {
    if (load_metadata(io->impl).term != 0) return RAFT_CANTBOOTSTRAP;
    struct raft_entry first = {.term = 1, .type = RAFT_CHANGE};
    raft_configuration_encode(configuration, &first.buf);
    write_log(io->impl, &(job){.kind = APPEND, .data = &first, .number = 1});
    return io_set_term(io, 1);
}

// A message leaves at once, before the writes that wait.
static int io_send(struct raft_io *io, struct raft_io_send *request, const struct raft_message *message,
                   raft_io_send_cb done) {
    message_send(((backend *)io->impl)->host, message);
    request->cb = done;
    return submit(io, (job){.kind = SEND, .request = request});
}

static int io_append(struct raft_io *io, struct raft_io_append *request, const struct raft_entry *entries,
                     unsigned count, raft_io_append_cb done) {
    request->cb = done;
    return submit(io, (job){.kind = APPEND, .request = request, .data = entries, .number = count});
}

static int io_truncate(struct raft_io *io, raft_index index) {
    return submit(io, (job){.kind = TRUNCATE, .number = index});
}

static int io_snapshot_put(struct raft_io *io, unsigned trailing, struct raft_io_snapshot_put *request,
                           const struct raft_snapshot *theirs, raft_io_snapshot_put_cb done) {
    request->cb = done;
    return submit(io, (job){.kind = PUT, .request = request, .data = theirs, .number = trailing});
}

static int io_snapshot_get(struct raft_io *io, struct raft_io_snapshot_get *request, raft_io_snapshot_get_cb done) {
    request->cb = done;
    return submit(io, (job){.kind = GET, .request = request});
}

static raft_time io_time(struct raft_io *io) { return ((backend *)io->impl)->now; }

static int io_random(struct raft_io *io, int least, int most) {
    (void)io, (void)least;
    return most;
}

void backend_init(backend *self, rd_host *host, raft_time now) {
    // Servers only crash, and nobody forces a configuration. So there is no `close` and no `recover`.
    struct raft_io io = {
        .version = 1, .impl = self, .init = io_init, .load = io_load, .start = io_start, .bootstrap = io_bootstrap,
        .set_term = io_set_term, .set_vote = io_set_vote, .send = io_send, .append = io_append, .truncate = io_truncate,
        .snapshot_put = io_snapshot_put, .snapshot_get = io_snapshot_get, .time = io_time, .random = io_random,
    };
    *self = (backend){.io = io, .host = host, .now = now};
}
