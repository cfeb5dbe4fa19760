// The server of ../vectors.txt, in C and in C++. It takes further orders, which only these languages have: test.py.
#include "raftdriver.h"

#include <assert.h>
#include <inttypes.h>
#ifdef __cplusplus
#include <stdexcept>
#endif

enum { MOST_SEEN = 16, MOST_WORDS = 3 };

typedef struct {
    rd_host *host;
    char seen[MOST_SEEN][64];
    size_t count;
    uint64_t timer;
    char alarm[64];
    bool is_full, fails_to_stop;
} probe;

RD_PRINTF(2, 3) static void note(probe *self, const char *format, ...) {
    assert(self->count < MOST_SEEN);
    va_list rest;
    va_start(rest, format);
    vsnprintf(self->seen[self->count++], sizeof *self->seen, format, rest);
    va_end(rest);
}

static rd_message message_to(uint64_t to, const char *text) {
    rd_message message = {to, text, NULL, 0, 0, NULL, NULL};
    return message;
}

static const char *stored(const probe *self, const char *key) {
    const char *value = (const char *)rd_load(self->host, key, NULL);
    return value ? value : "";
}

static void obey(probe *self, uint64_t from, const char *text);

static void *start(rd_host *host) {
    static probe self;
    memset(&self, 0, sizeof self);
    self.host = host;
    note(&self, "%s %" PRIu64 " of %" PRIu64, rd_is_joiner(host) ? "join" : "start", host->id, host->servers);
    if (!strcmp(stored(&self, "b"), "greet")) obey(&self, 1, "send 1 back");
    if (!strcmp(stored(&self, "b"), "load")) obey(&self, 1, "job write 0 try load send 1 loaded");
    return &self;
}

static void stop(void *server) {
    probe *self = (probe *)server;
    assert(!self->fails_to_stop);
    rd_store(self->host, "a", "too late", 8);
    rd_remove(self->host, "b");
    rd_send(self->host, message_to(1, "too late"));
}

static uint64_t number(const char *word) { return strtoull(word, NULL, 10); }

static void obey_in_c(probe *self, const char *order, const char *word) {
    rd_host *host = self->host;
    if (!strcmp(order, "abort")) abort();
    if (!strcmp(order, "signal")) raise((int)number(word));
    if (!strcmp(order, "remove")) rd_remove(host, word);
    if (!strcmp(order, "fail-to-stop")) self->fails_to_stop = true;
    if (!strcmp(order, "echo-bytes")) {
        rd_message message = message_to(2, NULL);
        message.bytes = rd_bytes(host, word, &message.size);
        rd_send(host, message);
    }
    for (uint64_t i = 0; !strcmp(order, "keys") && i < number(word); i++) {
        char key[24];
        snprintf(key, sizeof key, "%" PRIu64, i);
        rd_store(host, key, NULL, 0);
    }
#ifdef __cplusplus
    if (!strcmp(order, "throw")) throw std::runtime_error(word);
    if (!strcmp(order, "throw-number")) throw 1;
#endif
}

static void work(void *server, const void *order) { obey((probe *)server, 0, (const char *)order); }

static uint64_t timer(void *server) { return ((probe *)server)->timer; }

static void wait_for(void *server, uint64_t ms) {
    probe *self = (probe *)server;
    note(self, "wait %" PRIu64, ms);
    if (self->timer && !(self->timer -= ms)) obey(self, 0, self->alarm);
}

// Returns a text without its first words.
static const char *after(const char *text, int words) { return words ? after(strchr(text, ' ') + 1, words - 1) : text; }

static void obey_of_host(probe *self, const char *text, const char *const *words) {
    rd_host *host = self->host;
    const char *order = words[0];
    if (!strcmp(order, "done")) rd_done(host, words[1]);
    if (!strcmp(order, "refused")) rd_refused(host, words[1]);
    if (!strcmp(order, "unknown")) rd_unknown(host, words[1]);
    if (!strcmp(order, "timer")) self->timer = number(words[1]), strcpy(self->alarm, after(text, 2));
    if (!strcmp(order, "job") || !strcmp(order, "anyjob")) {
        char name[64];
        snprintf(name, sizeof name, "%s %s", words[1], words[2]);
        (*order == 'j' ? rd_job : rd_job_in_any_order)(host, name, work, after(text, 3), strlen(after(text, 3)) + 1);
    }
    if (!strcmp(order, "try") && !rd_fails(host, words[1])) obey(self, 0, after(text, 2)); // Overwrites the words.
}

static void obey(probe *self, uint64_t from, const char *text) {
    static char copy[RD_MOST_BYTES];
    const char *words[MOST_WORDS] = {"", "", ""}, *word = strtok(strcpy(copy, text), " ");
    for (size_t i = 0; i < MOST_WORDS && word; i++, word = strtok(NULL, " ")) words[i] = word;
    rd_host *host = self->host;
    const char *order = words[0];
    if (!strcmp(order, "store")) rd_store(host, words[1], words[2], strlen(words[2]));
    if (!strcmp(order, "send")) rd_send(host, message_to(number(words[1]), words[2]));
    if (!strcmp(order, "read")) rd_answer_read(host, number(words[1]), number(words[2]));
    if (!strcmp(order, "refuse")) rd_refuse_read(host, number(words[1]));
    if (!strcmp(order, "broken")) rd_broken(host, words[1], words[2]);
    if (!strcmp(order, "print")) puts(words[1]);
    if (!strcmp(order, "panic")) rd_panic("%s", words[1]);
    if (!strcmp(order, "full")) self->is_full = true;
    if (!strcmp(order, "answer")) {
        rd_message answer = {from, words[1], NULL, 0, 7, "in words", text};
        rd_send(host, answer);
    }
    assert(strcmp(order, "assert") != 0);
    obey_in_c(self, order, words[1]);
    obey_of_host(self, text, words);
}

static void receive(probe *self, const rd_input *input) {
    static char orders[RD_MOST_BYTES];
    char *rest = NULL;
    strcpy(orders, input->message);
    for (char *order = strtok_r(orders, ";", &rest); order; order = strtok_r(NULL, ";", &rest))
        obey(self, input->from, order);
}

static const char *digits(rd_set servers, char *text) {
    char *end = text;
    for (uint64_t server = 1; server <= 9; server++)
        if (servers & rd_only(server)) *end++ = (char)('0' + server);
    *end = 0;
    return text;
}

static void step(void *server, const rd_input *input) {
    probe *self = (probe *)server;
    char voters[10], learners[10];
    switch (input->kind) {
    case RD_RECEIVE: receive(self, input); break;
    case RD_ELECTION_TIMEOUT: note(self, "election_timeout"); break;
    case RD_HEARTBEAT: note(self, "heartbeat"); break;
    case RD_PROPOSE: note(self, "propose %s", input->command); break;
    case RD_SNAPSHOT: note(self, "snapshot"); break;
    case RD_READ: note(self, "read %" PRIu64, input->id); break;
    case RD_TRANSFER: note(self, "transfer %" PRIu64, input->to); break;
    case RD_END_TRANSFER: note(self, "end_transfer"); break;
    case RD_CHECK_QUORUM: note(self, "check_quorum"); break;
    case RD_LEADER_SILENT: note(self, "leader_silent"); break;
    case RD_DISCONNECT: note(self, "disconnect %" PRIu64, input->to); break;
    case RD_CHANGE_MEMBERS:
        note(self, "change_members %s+%s", digits(input->voters, voters), digits(input->learners, learners));
        break;
    default: break;
    }
}

static void show_full(rd_view *view) {
    const rd_set both = rd_only(1) | rd_only(2);
    const rd_entry log[] = {
        {2, NULL, 0, 0, 0, false}, {2, "a", 0, 0, 0, false}, {3, NULL, both, rd_only(1), rd_only(3), true}};
    view->term = 3, view->voted_for = 2, view->role = RD_LEADER, view->leader = 2, view->commit = 6, view->applied = 5;
    view->snapshot.index = 4, view->snapshot.term = 1;
    view->snapshot.voters = both, view->snapshot.old_voters = both | rd_only(3);
    for (size_t i = 0; i < sizeof log / sizeof *log; i++) rd_show_entry(view, log[i]);
    rd_show_command(view, "z");
    rd_show_follower(view, 1, 6, 8);
}

static void show(void *server, rd_view *view) {
    const probe *self = (const probe *)server;
    if (self->is_full) {
        show_full(view);
        return;
    }
    for (size_t i = 0; i < self->count; i++) rd_show_command(view, self->seen[i]);
    rd_show_more(view, "a", "%s", stored(self, "a"));
    rd_show_more(view, "b", "%s", stored(self, "b"));
    if (*stored(self, "also-a")) rd_show_more(view, "a", "%s", stored(self, "also-a"));
    if (*stored(self, "call")) rd_show_call(view, message_to(2, stored(self, "call")));
}

int main(int count, char **arguments) {
    static const char *const limits[] = {"a limit", NULL};
    const rd_driver driver = {"probe", start, step, show, stop, limits, true, 1000};
    static const char *const kinds[] = {"write", "apply", NULL};
    const rd_offers offers = {kinds, true, true, true, true, true, true, true, {300, wait_for, timer, true, 10, 20}};
    return count > 1 && !strcmp(arguments[1], "host") ? rd_serve_offering(&driver, &offers) : rd_serve(&driver);
}
