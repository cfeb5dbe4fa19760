// Connects a Raft in C11 or C++17 to `raftcheck hunt` and `raftcheck check --driver`.
//
// A driver is a program whose `main` calls `rd_serve`. The `rd_host` of a server is its network, its disk and its
// clients. This header needs POSIX, and GCC or Clang. Include it first, in any number of files.
#ifndef RAFTDRIVER_H
#define RAFTDRIVER_H

#if defined(__STRICT_ANSI__) && !defined(_XOPEN_SOURCE)
#define _XOPEN_SOURCE 700
#endif
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#ifdef __cplusplus
#include <exception>
#endif

#define RD_PRINTF(text, rest) __attribute__((format(printf, text, rest)))

// The limits: bytes of a line of the protocol, keys of a disk, names in `more`, and bytes of a key or a name.
enum { RD_MOST_BYTES = 4 << 20, RD_MOST_KEYS = 1024, RD_MOST_NAMES = 64, RD_MOST_KEY_BYTES = 63 };

// A set of servers, such as `rd_only(1) | rd_only(3)`.
typedef uint32_t rd_set;
static inline rd_set rd_only(uint64_t server) { return server < 32 ? (rd_set)1 << server : 0; }

// The inputs of the protocol. RD_DISCONNECT is a `fail` without a message: a connection has broken.
typedef enum {
    RD_RECEIVE, RD_ELECTION_TIMEOUT, RD_HEARTBEAT, RD_PROPOSE, RD_SNAPSHOT, RD_READ, RD_TRANSFER, RD_END_TRANSFER,
    RD_CHANGE_MEMBERS, RD_CHECK_QUORUM, RD_LEADER_SILENT, RD_FAIL, RD_RESTART, RD_DISCONNECT
} rd_kind;

// An input. Its strings last until the step returns.
typedef struct {
    rd_kind kind;
    uint64_t from, to;       // The sender for RD_RECEIVE; the peer for RD_TRANSFER, RD_FAIL and RD_DISCONNECT.
    const char *message;     // For RD_RECEIVE and RD_FAIL. `rd_bytes` decodes one that was sent as bytes.
    const char *answers;     // For RD_RECEIVE: the request of the call that it answers, or NULL.
    const char *command;     // For RD_PROPOSE.
    uint64_t id;             // For RD_READ.
    rd_set voters, learners; // For RD_CHANGE_MEMBERS.
    uint64_t writes;         // For RD_RESTART, which a server never sees.
} rd_input;

// A message that leaves. Equal messages must have equal content, so clear the padding of a struct.
typedef struct {
    uint64_t to;
    const char *message; // Text in UTF-8; or NULL, and then `size` `bytes` travel as hex.
    const void *bytes;
    size_t size;
    uint64_t term;       // Optional: the sender's present term, which makes a search faster.
    const char *text;    // Optional: the message for people, such as "vote? t1 log start".
    const char *answers; // The `message` of the request, if the receiver waits for this answer in a call.
} rd_message;

// An entry of the log. It has a command, or members, or neither.
typedef struct {
    uint64_t term;
    const char *command;
    rd_set voters, old_voters, learners;
    bool when_applied;
} rd_entry;

typedef enum { RD_FOLLOWER, RD_PRE_CANDIDATE, RD_CANDIDATE, RD_LEADER, RD_LEARNER, RD_STOPPED } rd_role;

typedef struct { char *data; size_t size, room; } rd_text_;
typedef struct { char key[RD_MOST_KEY_BYTES + 1]; rd_text_ value; } rd_named_;
typedef struct { rd_text_ log, commands, followers, calls; rd_named_ more[RD_MOST_NAMES]; size_t names; } rd_lists_;

// The view of a server. All is 0 at first, which for a server means none. The `rd_show_` functions add the lists.
typedef struct {
    uint64_t term, voted_for, leader, commit, applied;
    rd_role role;
    struct { uint64_t index, term; rd_set voters, old_voters; } snapshot;
    rd_lists_ *lists_;
} rd_view;

// The work of a job. `data` is the copy that `rd_job` has made, aligned for any type.
typedef void rd_work(void *server, const void *data);

typedef struct { rd_text_ name, data; rd_work *work; bool any_order, has_ended; } rd_job_;

// What surrounds a server. Names that end with `_` are private, here and below.
typedef struct {
    uint64_t id, servers; // The founders are 1 to `servers`. This server is one of them, unless `rd_is_joiner`.
    bool replaying;       // The present input only leads to a later one, as most do. Nobody reads its messages.

    rd_named_ disk_[RD_MOST_KEYS], *undo_; // The disk is sorted. `undo_` has what this input's writes have replaced.
    size_t keys_, writes_, undo_room_;
    rd_text_ sent_, reads_, refused_, broken_, bytes_, answer_;
    rd_job_ *jobs_; // The oldest first. Those that have ended stay until the next input.
    size_t job_count_, job_room_;
    rd_text_ held_, fallible_, failing_, failing_next_, done_, refused_commands_, unknown_; // See `rd_add_name_`.
    rd_text_ next_jobs_, fields_; // For the field `host` of a line.
    const struct rd_offers *offers_;
    rd_lists_ lists_;
    void *server_;
    bool is_crashing_;
    const char *doing_;
    char panic_[1024];
    jmp_buf on_panic_;
} rd_host;

// A Raft. `start`, `step` and `view` are required.
typedef struct {
    const char *name;                                  // The Raft, with its version and options.
    void *(*start)(rd_host *host);                     // Starts a server from the disk: at first, and after a crash.
    void (*step)(void *server, const rd_input *input); // Runs it to rest. Ignores an input that it does not know.
    void (*view)(void *server, rd_view *view);         // Shows it, and changes nothing.
    void (*stop)(void *server);                        // Frees it. Nothing that it stores or sends here counts.
    const char *const *limits;                         // What the driver leaves out; the last is NULL.
    bool ordered;                                      // Asks for connections like those of TCP.
    uint64_t most_starts;                              // For servers that leak: so many starts get a new process.
} rd_driver;

// What a hunt may do to the host of a server. docs/driver-host.md describes each part. The functions of a part also
// work if it is not offered.
typedef struct rd_offers {
    const char *const *jobs; // The kinds of `rd_job` that may end late, such as "write"; the last is NULL.
    bool errors;             // Lets operations fail; see `rd_fails`.
    bool joining;            // Lets servers start outside the cluster; see `rd_is_joiner`.
    bool outcomes;           // Has `rd_done`, `rd_refused` and `rd_unknown` checked.
    bool retries;            // Promises that a command which is proposed again counts once.
    bool learners_campaign;  // Learners campaign on purpose, so that one may lead.
    bool any_server;         // Servers that do not lead take the requests of clients and operators too.
    bool threads;            // One request may get two answers now and then.
    struct {
        uint64_t election_timeout;               // A follower without a leader campaigns after at most so many ms.
        void (*wait)(void *server, uint64_t ms); // Moves the clock, at most up to the next timer. Fires that if due.
        uint64_t (*timer)(void *server);         // Returns the time until the next timer in ms, or 0 if none is set.
        bool lease;                              // A lease answers reads, and
        uint64_t drift;                          // one clock may run so many percent faster than another.
        uint64_t recovery;                       // Optional: a majority recovers within so many election timeouts.
    } clock;                                     // Lets time pass, unless all of it is 0.
} rd_offers;

// ---- Failures ----

// Weak, so that all files of a program share them.
__attribute__((weak)) int rd_pipe_ = STDOUT_FILENO;
__attribute__((weak)) __thread rd_host *rd_running_ = NULL;

// Ends the driver at a mistake of its own. The line in the pipe keeps that from looking like a panic of the server.
__attribute__((noreturn)) RD_PRINTF(1, 2) static inline void rd_give_up(const char *format, ...) {
    char text[1280];
    va_list rest;
    va_start(rest, format);
    vsnprintf(text, sizeof text, format, rest);
    va_end(rest);
    dprintf(rd_pipe_, "raftdriver: %s\n", text);
    _exit(2);
}

// Reports a failure of the server, which is then left as it is: nothing is unwound or freed.
__attribute__((noreturn)) RD_PRINTF(1, 2) static inline void rd_panic(const char *format, ...) {
    char text[sizeof rd_running_->panic_];
    va_list rest;
    va_start(rest, format);
    vsnprintf(text, sizeof text, format, rest);
    va_end(rest);
    if (rd_running_) {
        strcpy(rd_running_->panic_, text);
        longjmp(rd_running_->on_panic_, 1);
    }
    fprintf(stderr, "panic: %s\n", text); // Another thread has no way back.
    _exit(1);
}

// These two replace functions of the C library. When that finds the heap damaged, it calls its own `abort`, and the
// process ends as it should. On other systems it ends at every `abort`, and the checker reads standard error.
#ifdef __linux__
void rd_assert_fail_(const char *, const char *, unsigned, const char *) __asm__("__assert_fail");
__attribute__((weak)) void rd_assert_fail_(const char *condition, const char *path, unsigned line, const char *within) {
    const char *slash = strrchr(path, '/'); // Without a folder, the text is the same wherever the Raft is built.
    rd_panic("assertion `%s` fails in %s (%s:%u)", condition, within, slash ? slash + 1 : path, line);
}
void rd_abort_(void) __asm__("abort");
__attribute__((weak)) void rd_abort_(void) {
    rd_panic("abort() at %s; standard error may say why", rd_running_ ? rd_running_->doing_ : "an unknown input");
}
#endif

// The heap may be damaged, so the process ends. The checker takes the line for the panic, and starts a new process.
static inline void rd_on_fault_(int number) {
    const char *parts[] = {
        "\npanic: ", number == SIGFPE ? "arithmetic fault" : number == SIGILL ? "trap" : "segmentation fault", " at ",
        rd_running_ ? rd_running_->doing_ : "an unknown input", "\n"};
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        if (write(STDERR_FILENO, parts[i], strlen(parts[i])) < 0) break;
    raise(number);
}

static inline void rd_catch_faults_(void) {
    static char spare_stack[1 << 16]; // For a stack overflow.
    const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL};
    stack_t stack;
    if (sigaltstack(NULL, &stack) == 0 && (stack.ss_flags & SS_DISABLE)) {
        stack.ss_sp = spare_stack, stack.ss_size = sizeof spare_stack, stack.ss_flags = 0;
        sigaltstack(&stack, NULL);
    }
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) {
        struct sigaction action;
        if (sigaction(faults[i], NULL, &action) != 0 || action.sa_handler != SIG_DFL) continue; // A sanitizer has it.
        action.sa_handler = rd_on_fault_, action.sa_flags = (int)(SA_ONSTACK | SA_RESETHAND);
        sigaction(faults[i], &action, NULL);
    }
}

// ---- Writing JSON ----

static inline void *rd_resize_(void *memory, size_t size) {
    if (!(memory = realloc(memory, size))) rd_give_up("out of memory; if servers leak memory, set most_starts");
    return memory;
}

// Makes a text longer, and returns the new part. A 0 follows it.
static inline char *rd_extend_(rd_text_ *text, size_t size) {
    if (size >= RD_MOST_BYTES - text->size) rd_give_up("a response or a stored value reaches 4 MiB; make it smaller");
    text->size += size;
    if (text->size >= text->room) text->data = (char *)rd_resize_(text->data, text->room = 2 * text->size + 1);
    text->data[text->size] = 0;
    return text->data + text->size - size;
}

static inline void rd_copy_(rd_text_ *out, const void *data, size_t size) {
    char *end = rd_extend_(out, size);
    if (size) memcpy(end, data, size);
}
static inline void rd_put_(rd_text_ *out, const char *text) { rd_copy_(out, text, strlen(text)); }
static inline rd_text_ *rd_item_(rd_text_ *list) { return rd_put_(list, list->size ? "," : ""), list; }

// This and the next three write a `prefix`, such as the name of a field, and then a value.
static inline void rd_number_(rd_text_ *out, const char *prefix, uint64_t number) {
    char digits[20], *end = digits + sizeof digits, *first = end;
    do *--first = (char)('0' + number % 10);
    while (number /= 10);
    rd_put_(out, prefix), rd_copy_(out, first, (size_t)(end - first));
}

static inline void rd_hex_(rd_text_ *out, const char *prefix, const void *data, size_t size) {
    rd_put_(out, prefix), rd_put_(out, "\"");
    char *hex = rd_extend_(out, 2 * size);
    for (const uint8_t *byte = (const uint8_t *)data; size--; byte++)
        *hex++ = "0123456789abcdef"[*byte >> 4], *hex++ = "0123456789abcdef"[*byte & 15];
    rd_put_(out, "\"");
}

static inline void rd_string_(rd_text_ *out, const char *prefix, const char *text) {
    if (!text) return;
    rd_put_(out, prefix), rd_put_(out, "\"");
    for (; *text; text++) {
        if ((uint8_t)*text < ' ' || *text == '"' || *text == '\\') snprintf(rd_extend_(out, 6), 7, "\\u%04x", *text);
        else *rd_extend_(out, 1) = *text;
    }
    rd_put_(out, "\"");
}

static inline void rd_servers_(rd_text_ *out, const char *prefix, rd_set servers) {
    if (!servers) return;
    rd_put_(out, prefix);
    for (const char *before = "["; servers; servers &= servers - 1, before = ",")
        rd_number_(out, before, (uint64_t)__builtin_ctz(servers));
    rd_put_(out, "]");
}

// Writes a list between its brackets unless it is empty, and empties it.
static inline void rd_list_(rd_text_ *out, const char *open, rd_text_ *list, const char *close) {
    if (list->size) rd_put_(out, open), rd_copy_(out, list->data, list->size), rd_put_(out, close);
    list->size = 0;
}

// Names are kept one after the other, each with its 0.
static inline void rd_add_name_(rd_text_ *names, const char *name) { rd_copy_(names, name, strlen(name) + 1); }

static inline bool rd_has_name_(const rd_text_ *names, const char *name, size_t length) {
    for (size_t at = 0; at < names->size; at += strlen(names->data + at) + 1)
        if (strncmp(names->data + at, name, length) == 0 && !names->data[at + length]) return true;
    return false;
}

// Adds a field with names to an object, unless there are none.
static inline void rd_names_(rd_text_ *fields, const char *field, const rd_text_ *names) {
    if (!names->size) return;
    rd_string_(rd_item_(fields), "", field);
    for (size_t at = 0; at < names->size; at += strlen(names->data + at) + 1)
        rd_string_(fields, at ? "," : ":[", names->data + at);
    rd_put_(fields, "]");
}

static inline void rd_address_(rd_text_ *out, const rd_message *message) {
    rd_number_(out, "{\"to\":", message->to);
    if (message->message) rd_string_(out, ",\"message\":", message->message);
    else rd_hex_(out, ",\"message\":", message->bytes, message->size);
}

// ---- The network and the clients ----

// Sends a message.
static inline void rd_send(rd_host *host, rd_message message) {
    if (host->replaying) return;
    rd_text_ *out = rd_item_(&host->sent_);
    rd_address_(out, &message);
    if (message.term) rd_number_(out, ",\"term\":", message.term);
    rd_string_(out, ",\"text\":", message.text), rd_string_(out, ",\"answers\":", message.answers);
    rd_number_(out, ",\"after_writes\":", host->writes_), rd_put_(out, "}");
}

static inline unsigned rd_hex_digit_(char digit) {
    if (digit >= '0' && digit <= '9') return (unsigned)(digit - '0');
    if ((digit | 32) < 'a' || (digit | 32) > 'f') rd_give_up("a request has no hex digit where one is needed");
    return (unsigned)((digit | 32) - 'a' + 10);
}

// Returns the bytes of a message that was sent as bytes, aligned for any type. They last until the next call.
static inline const void *rd_bytes(rd_host *host, const char *message, size_t *size) {
    host->bytes_.size = 0;
    uint8_t *byte = (uint8_t *)rd_extend_(&host->bytes_, strlen(message) / 2);
    for (; *message; message += 2) *byte++ = (uint8_t)(rd_hex_digit_(message[0]) << 4 | rd_hex_digit_(message[1]));
    if (size) *size = host->bytes_.size;
    return host->bytes_.data;
}

// Answers a read from a state that reflects the log up to an index.
static inline void rd_answer_read(rd_host *host, uint64_t id, uint64_t index) {
    rd_text_ *out = rd_item_(&host->reads_);
    rd_number_(out, "{\"id\":", id), rd_number_(out, ",\"index\":", index), rd_put_(out, "}");
}

// Refuses a read.
static inline void rd_refuse_read(rd_host *host, uint64_t id) { rd_number_(rd_item_(&host->refused_), "", id); }

// Tells the client of a proposal that its command has taken effect; that it never will; or that nothing is certain.
static inline void rd_done(rd_host *host, const char *command) { rd_add_name_(&host->done_, command); }
static inline void rd_refused(rd_host *host, const char *command) { rd_add_name_(&host->refused_commands_, command); }
static inline void rd_unknown(rd_host *host, const char *command) { rd_add_name_(&host->unknown_, command); }

// Returns whether the server is no founder: it began outside the cluster, and waits to be added.
static inline bool rd_is_joiner(const rd_host *host) { return host->id > host->servers; }

// Reports that a check of your own is broken. A hunt lists it under its name. The first of an input counts.
static inline void rd_broken(rd_host *host, const char *check, const char *text) {
    if (host->broken_.size) return;
    rd_string_(&host->broken_, "\"check\":", check), rd_string_(&host->broken_, ",\"text\":", text);
}

// ---- The disk ----

static inline void rd_name_(rd_named_ *named, const char *key) {
    if (strlen(key) > RD_MOST_KEY_BYTES) rd_give_up("`%s` has more than %d bytes; shorten it", key, RD_MOST_KEY_BYTES);
    strcpy(named->key, key);
}

// Returns the place of a key on the disk, and whether it is there.
static inline bool rd_find_(const rd_host *host, const char *key, size_t *place) {
    size_t end = host->keys_;
    for (*place = 0; *place < end;) {
        size_t middle = (*place + end) / 2;
        if (strcmp(host->disk_[middle].key, key) < 0) *place = middle + 1;
        else end = middle;
    }
    return *place < host->keys_ && strcmp(host->disk_[*place].key, key) == 0;
}

// Puts a value on the disk, and returns the former one. A value without data stands for none.
static inline rd_text_ rd_exchange_(rd_host *host, const char *key, rd_text_ value) {
    size_t place;
    rd_text_ old = {NULL, 0, 0};
    bool is_there = rd_find_(host, key, &place);
    rd_named_ *at = &host->disk_[place];
    if (is_there) old = at->value, memmove(at, at + 1, (--host->keys_ - place) * sizeof *at);
    if (!value.data) return old;
    if (host->keys_ == RD_MOST_KEYS) rd_give_up("the disk has more than %d keys; combine some values", RD_MOST_KEYS);
    memmove(at + 1, at, (host->keys_++ - place) * sizeof *at);
    rd_name_(at, key), at->value = value;
    return old;
}

static inline void rd_write_(rd_host *host, const char *key, rd_text_ value) {
    if (host->writes_ == host->undo_room_)
        host->undo_ = (rd_named_ *)rd_resize_(host->undo_, (host->undo_room_ += 16) * sizeof *host->undo_);
    rd_named_ *undo = &host->undo_[host->writes_++];
    rd_name_(undo, key), undo->value = rd_exchange_(host, undo->key, value);
}

// Returns what is stored under a key, or NULL. It is aligned for any type, a 0 follows it, and it lasts until the
// input ends. `size` may be NULL.
static inline const void *rd_load(const rd_host *host, const char *key, size_t *size) {
    size_t place;
    bool is_there = rd_find_(host, key, &place);
    if (size) *size = is_there ? host->disk_[place].value.size : 0;
    return is_there ? host->disk_[place].value.data : NULL;
}

// Writes a copy of some bytes, atomically. A crash can come between any two writes. One that changes nothing does not
// count. Equal values must have equal bytes, so clear the padding of a struct.
static inline void rd_store(rd_host *host, const char *key, const void *data, size_t size) {
    size_t old_size;
    const void *old = rd_load(host, key, &old_size);
    if (host->is_crashing_ || (old && old_size == size && (size == 0 || memcmp(old, data, size) == 0))) return;
    rd_text_ value = {NULL, 0, 0};
    rd_copy_(&value, data, size), rd_write_(host, key, value);
}

// Removes a value, if there is one. That is a write too.
static inline void rd_remove(rd_host *host, const char *key) {
    rd_text_ none = {NULL, 0, 0};
    if (!host->is_crashing_ && rd_load(host, key, NULL)) rd_write_(host, key, none);
}

// ---- Jobs and errors ----

// Begins work in the background, such as "write 3..4". The first word is its kind; see `rd_offers`. `work` gets a copy
// of `size` bytes when the job ends: after the present step, or later if a hunt holds the kind. Jobs of one kind end
// in order, and a crash drops them.
static inline void rd_job(rd_host *host, const char *name, rd_work *work, const void *data, size_t size) {
    if (host->job_count_ == host->job_room_)
        host->jobs_ = (rd_job_ *)rd_resize_(host->jobs_, (host->job_room_ += 16) * sizeof *host->jobs_);
    rd_job_ *job = &host->jobs_[host->job_count_++];
    memset(job, 0, sizeof *job), job->work = work;
    rd_put_(&job->name, name), rd_copy_(&job->data, data, size);
}

// The same, for work that may end before or after any other of its kind.
static inline void rd_job_in_any_order(rd_host *host, const char *name, rd_work *work, const void *data, size_t size) {
    rd_job(host, name, work, data, size);
    host->jobs_[host->job_count_ - 1].any_order = true;
}

static inline bool rd_is_held_(const rd_host *host, const rd_job_ *job) {
    return rd_has_name_(&host->held_, job->name.data, strcspn(job->name.data, " "));
}

static inline bool rd_may_end_(const rd_host *host, const rd_job_ *job) {
    size_t length = strcspn(job->name.data, " ");
    for (const rd_job_ *old = host->jobs_; old < job && !job->any_order; old++) {
        bool is_of_kind = strcspn(old->name.data, " ") == length && !strncmp(old->name.data, job->name.data, length);
        if (is_of_kind && !old->any_order && !old->has_ended) return false;
    }
    return !job->has_ended;
}

// Ends the oldest job of a name, or with NULL the oldest that is not held. Returns whether there was one.
static inline bool rd_end_job_(rd_host *host, const char *name) {
    for (size_t i = 0; i < host->job_count_; i++) {
        rd_job_ *job = &host->jobs_[i];
        if (job->has_ended || (name ? strcmp(job->name.data, name) != 0 : rd_is_held_(host, job))) continue;
        if (!rd_may_end_(host, job)) continue;
        job->has_ended = true, job->work(host->server_, job->data.data);
        return true;
    }
    return false;
}

// Ends the jobs that are not held. The library does so after every input, so `step` needs it only in between.
static inline void rd_run_jobs(rd_host *host) {
    while (host->server_ && rd_end_job_(host, NULL)) {}
}

// Frees the jobs that have ended, or all.
static inline void rd_free_jobs_(rd_host *host, bool all) {
    size_t kept = 0;
    for (size_t i = 0; i < host->job_count_; i++) {
        rd_job_ job = host->jobs_[i];
        if (all || job.has_ended) free(job.name.data), free(job.data.data);
        else host->jobs_[kept++] = job;
    }
    host->job_count_ = kept;
}

// Notes an operation that can fail, such as "write" or "load snapshot", and returns whether it fails now.
static inline bool rd_fails(rd_host *host, const char *operation) {
    if (rd_has_name_(&host->fallible_, operation, strlen(operation))) return false;
    rd_add_name_(&host->fallible_, operation);
    return rd_has_name_(&host->failing_, operation, strlen(operation));
}

// ---- The view ----

// Adds the next entry after the snapshot.
static inline void rd_show_entry(rd_view *view, rd_entry entry) {
    rd_text_ *out = rd_item_(&view->lists_->log);
    rd_number_(out, "{\"term\":", entry.term), rd_string_(out, ",\"command\":", entry.command);
    rd_servers_(out, ",\"voters\":", entry.voters), rd_servers_(out, ",\"old_voters\":", entry.old_voters);
    rd_servers_(out, ",\"learners\":", entry.learners);
    rd_put_(out, entry.when_applied ? ",\"when_applied\":true}" : "}");
}

// Adds the next command that the state machine has applied or restored.
static inline void rd_show_command(rd_view *view, const char *command) {
    rd_string_(rd_item_(&view->lists_->commands), "", command);
}

// Adds a leader's match index and next index for a follower.
static inline void rd_show_follower(rd_view *view, uint64_t id, uint64_t match, uint64_t next) {
    rd_text_ *out = rd_item_(&view->lists_->followers);
    rd_number_(out, "\"", id), rd_number_(out, "\":{\"match\":", match), rd_number_(out, ",\"next\":", next);
    rd_put_(out, "}");
}

// Adds an open call: a request for whose answer the server waits.
static inline void rd_show_call(rd_view *view, rd_message request) {
    rd_address_(rd_item_(&view->lists_->calls), &request), rd_put_(&view->lists_->calls, "}");
}

// Adds state that has no field of its own, under a name in `more`. Texts of one name are joined by spaces.
RD_PRINTF(3, 4) static inline void rd_show_more(rd_view *view, const char *name, const char *format, ...) {
    rd_lists_ *lists = view->lists_;
    size_t i = 0;
    while (i < lists->names && strcmp(lists->more[i].key, name) != 0) i++;
    if (i == RD_MOST_NAMES) rd_give_up("a view has more than %d names in `more`; combine some values", RD_MOST_NAMES);
    rd_text_ *out = &lists->more[i].value;
    if (i < lists->names) rd_put_(out, " ");
    else rd_name_(&lists->more[lists->names++], name), out->size = 0;
    va_list rest, again;
    va_start(rest, format);
    va_copy(again, rest);
    size_t size = (size_t)vsnprintf(NULL, 0, format, rest);
    vsnprintf(rd_extend_(out, size), size + 1, format, again);
    va_end(again);
    va_end(rest);
}

static inline void rd_write_view_(rd_host *host, const rd_view *view) {
    static const char *const roles[] = {"follower", "pre_candidate", "candidate", "leader", "learner", "stopped"};
    rd_text_ *out = &host->answer_;
    rd_lists_ *lists = view->lists_;
    if ((unsigned)view->role > RD_STOPPED) rd_give_up("invalid view role %u; use an rd_role", (unsigned)view->role);
    rd_number_(out, "{\"view\":{\"term\":", view->term), rd_string_(out, ",\"role\":", roles[view->role]);
    if (view->voted_for) rd_number_(out, ",\"voted_for\":", view->voted_for);
    if (view->leader) rd_number_(out, ",\"leader\":", view->leader);
    rd_number_(out, ",\"commit\":", view->commit), rd_number_(out, ",\"applied\":", view->applied);
    if (view->snapshot.index) {
        rd_number_(out, ",\"snapshot\":{\"index\":", view->snapshot.index);
        rd_number_(out, ",\"term\":", view->snapshot.term), rd_servers_(out, ",\"voters\":", view->snapshot.voters);
        rd_servers_(out, ",\"old_voters\":", view->snapshot.old_voters), rd_put_(out, "}");
    }
    rd_list_(out, ",\"log\":[", &lists->log, "]"), rd_list_(out, ",\"commands\":[", &lists->commands, "]");
    rd_list_(out, ",\"followers\":{", &lists->followers, "}"), rd_list_(out, ",\"calls\":[", &lists->calls, "]");
    rd_put_(out, ",\"more\":{");
    for (size_t i = 0; i < lists->names; i++)
        rd_string_(out, i ? "," : "", lists->more[i].key), rd_string_(out, ":", lists->more[i].value.data);
    rd_put_(out, "},\"disk\":{");
    for (size_t i = 0; i < host->keys_; i++) {
        const rd_named_ *record = &host->disk_[i];
        rd_string_(out, i ? "," : "", record->key), rd_hex_(out, ":", record->value.data, record->value.size);
    }
    rd_put_(out, "}}");
}

// ---- Reading a request. `*at` is the rest of its line; strings are decoded in their place. ----

// The inputs of the host follow those of `rd_kind`. A server never sees them.
enum { RD_HOLD_ = RD_DISCONNECT + 1, RD_FINISH_, RD_RELEASE_, RD_ERROR_, RD_WAIT_, RD_KINDS_ };

static const char *const rd_kinds_[RD_KINDS_] = {
    "receive", "election_timeout", "heartbeat", "propose", "snapshot", "read", "transfer", "end_transfer",
    "change_members", "check_quorum", "leader_silent", "fail", "restart", "disconnect",
    "hold", "finish", "release", "error", "wait"};

// An input of a server or of its host. `name` is that of a kind, a job or an operation.
typedef struct { int kind; rd_input input; const char *name; uint64_t ms; } rd_event_;

typedef struct { uint64_t id, servers; rd_event_ *inputs; size_t count, room; } rd_request_; // No start: `id` is 0.

static inline bool rd_accept_(char **at, char token) {
    while (**at && (uint8_t)**at <= ' ') ++*at;
    return **at == token && ++*at;
}

static inline void rd_expect_(char **at, char token) {
    if (!rd_accept_(at, token)) rd_give_up("a request lacks `%c` before `%.*s`", token, (int)strcspn(*at, "\n"), *at);
}

// Returns whether an array or an object has another item.
static inline bool rd_next_(char **at, char close) { return rd_accept_(at, ',') || !rd_accept_(at, close); }

static inline uint64_t rd_read_number_(char **at) {
    char *begin = *at;
    uint64_t number = strtoull(begin, at, 10);
    if (*at == begin) rd_give_up("a request lacks a number before `%.*s`", (int)strcspn(begin, "\n"), begin);
    return number;
}

static inline rd_set rd_read_servers_(char **at) {
    rd_set servers = 0;
    for (rd_expect_(at, '['); rd_next_(at, ']');) {
        rd_set server = rd_only(rd_read_number_(at));
        if (server < 2) rd_give_up("a request has a server id outside the range 1 to 31");
        servers |= server;
    }
    return servers;
}

static inline unsigned rd_read_code_unit_(char **at) {
    unsigned unit = 0;
    for (int i = 0; i < 4; i++) unit = unit << 4 | rd_hex_digit_(*(*at)++);
    return unit;
}

// Decodes what follows `\u` into UTF-8, and returns the end of that.
static inline char *rd_read_code_point_(char **at, char *out) {
    unsigned point = rd_read_code_unit_(at);
    if (point >> 10 == 0xd800 >> 10) {
        rd_expect_(at, '\\'), rd_expect_(at, 'u');
        point = 0x10000 + ((point & 0x3ff) << 10 | (rd_read_code_unit_(at) & 0x3ff));
    }
    int rest = (point >= 0x80) + (point >= 0x800) + (point >= 0x10000);
    *out++ = (char)((unsigned)"\x00\xc0\xe0\xf0"[rest] | point >> 6 * rest);
    while (rest--) *out++ = (char)(0x80 | (point >> 6 * rest & 0x3f));
    return out;
}

static inline const char *rd_read_string_(char **at) {
    if (rd_accept_(at, 'n') && strncmp(*at, "ull", 3) == 0) return *at += 3, (const char *)NULL;
    rd_expect_(at, '"');
    char *begin = *at, *out = begin;
    for (char next; (next = *(*at)++) != '"';) {
        bool is_escaped = next == '\\';
        if (is_escaped) next = *(*at)++;
        if (!next) rd_give_up("a request ends within a string");
        const char *letters = "bfnrt", *control = is_escaped ? strchr(letters, next) : NULL;
        if (is_escaped && next == 'u') out = rd_read_code_point_(at, out);
        else *out++ = control ? "\b\f\n\r\t"[control - letters] : next;
    }
    *out = 0;
    return begin;
}

// Returns the name of the next field of an object, or NULL at its end.
static inline const char *rd_read_field_(char **at) {
    const char *name = rd_next_(at, '}') ? rd_read_string_(at) : NULL;
    if (name) rd_expect_(at, ':');
    return name;
}

static inline void rd_read_input_(char **at, rd_event_ *event) {
    const char *name = NULL;
    rd_input *input = &event->input;
    memset(event, 0, sizeof *event), input->writes = UINT64_MAX;
    rd_expect_(at, '{');
    for (const char *field; (field = rd_read_field_(at));) {
        if (!strcmp(field, "input")) name = rd_read_string_(at);
        else if (!strcmp(field, "from")) input->from = rd_read_number_(at);
        else if (!strcmp(field, "message")) input->message = rd_read_string_(at);
        else if (!strcmp(field, "answers")) input->answers = rd_read_string_(at);
        else if (!strcmp(field, "command")) input->command = rd_read_string_(at);
        else if (!strcmp(field, "to")) input->to = rd_read_number_(at);
        else if (!strcmp(field, "id")) input->id = rd_read_number_(at);
        else if (!strcmp(field, "voters")) input->voters = rd_read_servers_(at);
        else if (!strcmp(field, "learners")) input->learners = rd_read_servers_(at);
        else if (!strcmp(field, "ms")) event->ms = rd_read_number_(at);
        else if (!strcmp(field, "kind") || !strcmp(field, "job") || !strcmp(field, "operation"))
            event->name = rd_read_string_(at);
        else if (strcmp(field, "writes")) rd_give_up("an input has the unknown field `%s`", field);
        else if (rd_accept_(at, 'n')) --*at, rd_read_string_(at); // null
        else input->writes = rd_read_number_(at);
    }
    int kind = 0;
    while (name && kind < RD_KINDS_ && strcmp(name, rd_kinds_[kind]) != 0) kind++;
    if (!name || kind == RD_KINDS_) rd_give_up("the input `%s` is unknown", name ? name : "");
    if (!input->message) input->message = "";
    if (!input->command) input->command = "";
    if (!event->name) event->name = "";
    event->kind = kind == RD_FAIL && !*input->message ? (int)RD_DISCONNECT : kind;
    if (event->kind < RD_HOLD_) input->kind = (rd_kind)event->kind;
}

static inline void rd_read_request_(char **at, rd_request_ *request) {
    request->id = request->count = 0;
    rd_expect_(at, '{');
    for (const char *field; (field = rd_read_field_(at));) {
        if (!strcmp(field, "start")) {
            for (rd_expect_(at, '{'); (field = rd_read_field_(at));) {
                if (!strcmp(field, "id")) request->id = rd_read_number_(at);
                else request->servers = (uint64_t)__builtin_popcount(rd_read_servers_(at));
            }
            continue;
        }
        if (strcmp(field, "inputs")) rd_give_up("a request has the unknown field `%s`", field);
        for (rd_expect_(at, '['); rd_next_(at, ']');) {
            if (request->count == request->room)
                request->inputs = (rd_event_ *)rd_resize_(request->inputs, (request->room += 256) * sizeof(rd_event_));
            rd_read_input_(at, &request->inputs[request->count++]);
        }
    }
}

// ---- Serving ----

static inline void rd_begin_input_(rd_host *host, const char *doing, bool replaying) {
    while (host->writes_) free(host->undo_[--host->writes_].value.data);
    host->sent_.size = host->reads_.size = host->refused_.size = host->broken_.size = 0;
    host->fallible_.size = host->failing_.size = 0;
    host->done_.size = host->refused_commands_.size = host->unknown_.size = 0;
    host->doing_ = doing, host->replaying = replaying;
    rd_free_jobs_(host, false);
}

// Drops the server, and all but the first writes of its last input.
static inline void rd_crash_(const rd_driver *driver, rd_host *host, uint64_t writes) {
    void *server = host->server_;
    host->is_crashing_ = true, host->server_ = NULL;
    if (server && driver->stop) driver->stop(server);
    host->is_crashing_ = false, host->held_.size = 0;
    rd_free_jobs_(host, true);
    while (host->writes_ > writes) {
        const rd_named_ *undo = &host->undo_[--host->writes_];
        free(rd_exchange_(host, undo->key, undo->value).data);
    }
}

static inline void rd_boot_(const rd_driver *driver, rd_host *host) {
    srand((unsigned)host->id);
    if (!(host->server_ = driver->start(host))) rd_give_up("`start` returned NULL; it must return the server");
}

// Lets time pass from timer to timer.
static inline void rd_wait_(const rd_offers *offers, rd_host *host, uint64_t ms) {
    for (uint64_t part; offers->clock.election_timeout && ms; ms -= part) {
        part = offers->clock.timer(host->server_);
        if (!part || part > ms) part = ms;
        offers->clock.wait(host->server_, part), rd_run_jobs(host);
    }
}

static inline void rd_take_(const rd_driver *driver, rd_host *host, const rd_event_ *event, bool replaying) {
    rd_text_ *next = &host->failing_next_;
    if (event->kind == RD_ERROR_) { // No input begins, because a crash may still undo the one before.
        next->size = 0, rd_add_name_(next, event->name);
        return;
    }
    if (event->kind == RD_RESTART) rd_crash_(driver, host, event->input.writes);
    rd_begin_input_(host, rd_kinds_[event->kind], replaying);
    rd_copy_(&host->failing_, next->data, next->size), next->size = 0;
    switch (event->kind) {
    case RD_RESTART: rd_boot_(driver, host); break;
    case RD_HOLD_: rd_add_name_(&host->held_, event->name); break;
    case RD_FINISH_: rd_end_job_(host, event->name); break;
    case RD_RELEASE_: host->held_.size = 0; break;
    case RD_WAIT_: rd_wait_(host->offers_, host, event->ms); break;
    default: driver->step(host->server_, &event->input);
    }
    rd_run_jobs(host);
}

// Collects the fields of `host` in an answer.
static inline void rd_show_host_(rd_host *host) {
    const rd_offers *offers = host->offers_;
    rd_text_ *fields = &host->fields_, *jobs = &host->next_jobs_;
    fields->size = jobs->size = 0;
    for (size_t i = 0; i < host->job_count_; i++) {
        const rd_job_ *job = &host->jobs_[i];
        if (rd_may_end_(host, job) && !rd_has_name_(jobs, job->name.data, job->name.size))
            rd_add_name_(jobs, job->name.data);
    }
    rd_names_(fields, "jobs", jobs);
    uint64_t timer = offers->clock.election_timeout ? offers->clock.timer(host->server_) : 0;
    if (timer) rd_number_(rd_item_(fields), "\"timer\":", timer);
    if (host->failing_next_.size) return;
    if (offers->errors) rd_names_(fields, "fallible", &host->fallible_);
    if (!offers->outcomes) return;
    rd_names_(fields, "done", &host->done_), rd_names_(fields, "refused", &host->refused_commands_);
    rd_names_(fields, "unknown", &host->unknown_);
}

static inline void rd_play_(const rd_driver *driver, rd_host *host, const rd_request_ *request) {
    if (request->id) {
        rd_crash_(driver, host, UINT64_MAX);
        while (host->keys_) free(host->disk_[--host->keys_].value.data);
        host->id = request->id, host->servers = request->servers, host->failing_next_.size = 0;
        rd_begin_input_(host, "the first start", true);
        rd_boot_(driver, host), rd_run_jobs(host);
    }
    if (!host->server_) rd_give_up("there is no server; the request needs a `start`");
    if (!request->count) rd_begin_input_(host, "no input", false);
    for (size_t i = 0; i < request->count; i++) rd_take_(driver, host, &request->inputs[i], i + 1 < request->count);
    rd_view view;
    rd_lists_ *lists = &host->lists_;
    lists->log.size = lists->commands.size = lists->followers.size = lists->calls.size = lists->names = 0;
    memset(&view, 0, sizeof view), view.lists_ = lists, host->doing_ = "the view";
    driver->view(host->server_, &view);
    rd_show_host_(host), rd_write_view_(host, &view);
}

// Plays a request. Returns whether the server has come through it without a panic.
static inline bool rd_survives_(const rd_driver *driver, rd_host *host, const rd_request_ *request) {
    if (setjmp(host->on_panic_)) return false;
#ifdef __cplusplus
    try {
        rd_play_(driver, host, request);
        return true;
    } catch (const std::exception &error) {
        snprintf(host->panic_, sizeof host->panic_, "exception at %s: %s", host->doing_, error.what());
    } catch (...) {
        snprintf(host->panic_, sizeof host->panic_, "exception at %s, which is no std::exception", host->doing_);
    }
    return false;
#else
    rd_play_(driver, host, request);
    return true;
#endif
}

static inline void rd_answer_(const rd_driver *driver, rd_host *host, const rd_request_ *request) {
    rd_text_ *out = &host->answer_;
    rd_running_ = host;
    bool survives = rd_survives_(driver, host, request);
    rd_running_ = NULL;
    if (host->is_crashing_) rd_give_up("`stop` failed: %s; fix it, or use most_starts instead", host->panic_);
    if (!survives) {
        host->server_ = NULL, rd_string_(out, "{\"panic\":", host->panic_);
        return;
    }
    if (!host->failing_next_.size) { // An error does nothing.
        rd_number_(out, ",\"writes\":", host->writes_), rd_list_(out, ",\"sent\":[", &host->sent_, "]");
        rd_list_(out, ",\"reads\":[", &host->reads_, "]"), rd_list_(out, ",\"refused_reads\":[", &host->refused_, "]");
        rd_list_(out, ",\"broken\":{", &host->broken_, "}");
    }
    rd_list_(out, ",\"host\":{", &host->fields_, "}");
}

// Ends an object, and sends it as a line.
static inline void rd_flush_(rd_text_ *out, FILE *pipe) {
    rd_put_(out, "}\n");
    if (fwrite(out->data, 1, out->size, pipe) != out->size || fflush(pipe) != 0) _exit(2); // The checker has gone.
    out->size = 0;
}

// Collects the fields of `host` in the greeting.
static inline void rd_show_offers_(rd_text_ *fields, const rd_offers *offers) {
    const char *const names[] = {
        "errors", "joining", "outcomes", "retries", "learners_campaign", "any_server", "threads"};
    const bool flags[] = {offers->errors,     offers->joining, offers->outcomes, offers->retries, offers->learners_campaign,
                          offers->any_server, offers->threads};
    rd_text_ kinds = {NULL, 0, 0};
    for (size_t i = 0; offers->jobs && offers->jobs[i]; i++) rd_add_name_(&kinds, offers->jobs[i]);
    rd_names_(fields, "jobs", &kinds), free(kinds.data);
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
        if (flags[i]) rd_string_(rd_item_(fields), "", names[i]), rd_put_(fields, ":true");
    int parts = !!offers->clock.election_timeout + !!offers->clock.wait + !!offers->clock.timer;
    if (parts == 0) return;
    if (parts < 3) rd_give_up("a clock needs `election_timeout`, `wait` and `timer`");
    rd_number_(rd_item_(fields), "\"clock\":{\"election_timeout\":", offers->clock.election_timeout);
    if (offers->clock.lease || offers->clock.drift) rd_number_(fields, ",\"drift\":", offers->clock.drift);
    if (offers->clock.recovery) rd_number_(fields, ",\"recovery\":", offers->clock.recovery);
    rd_put_(fields, "}");
}

// Is `rd_serve` for a driver that offers parts of its host.
static inline int rd_serve_offering(const rd_driver *driver, const rd_offers *offers) {
    static rd_host host;
    static rd_request_ request;
    static char line[RD_MOST_BYTES + 2];
    FILE *pipe = fdopen(rd_pipe_ = dup(STDOUT_FILENO), "w");
    if (!pipe || dup2(STDERR_FILENO, STDOUT_FILENO) < 0) return perror("raftdriver: standard output"), 2;
    fflush(stdout), setvbuf(stdout, NULL, _IOLBF, 0);
    if (!driver->start || !driver->step || !driver->view) rd_give_up("a driver needs `start`, `step` and `view`");
    rd_catch_faults_();

    rd_text_ *out = &host.answer_;
    rd_put_(out, "{\"protocol\":1,\"exit_is_panic\":true"), rd_string_(out, ",\"name\":", driver->name);
    if (driver->most_starts) rd_number_(out, ",\"most_starts\":", driver->most_starts);
    rd_put_(out, driver->ordered ? ",\"ordered\":true,\"limits\":[" : ",\"limits\":[");
    for (size_t i = 0; driver->limits && driver->limits[i]; i++) rd_string_(out, i ? "," : "", driver->limits[i]);
    rd_show_offers_(&host.fields_, host.offers_ = offers);
    rd_put_(out, "]"), rd_list_(out, ",\"host\":{", &host.fields_, "}"), rd_flush_(out, pipe);
    for (char *at; (at = fgets(line, sizeof line, stdin));) {
        if (strcspn(line, "\n") > RD_MOST_BYTES) rd_give_up("a request has more than 4 MiB; make messages smaller");
        rd_read_request_(&at, &request), rd_answer_(driver, &host, &request), rd_flush_(out, pipe);
    }
    return 0;
}

// Answers the checker until standard input ends, and returns 0. What servers print goes to standard error.
static inline int rd_serve(const rd_driver *driver) {
    static rd_offers nothing;
    return rd_serve_offering(driver, &nothing);
}

#endif
