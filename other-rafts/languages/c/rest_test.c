// Tests rd_rest: it outlasts work that threads hand to each other. With an argument, a thread never sleeps.
#include "raftdriver_rest.h"

#include <assert.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/prctl.h>

enum { THREADS = 4, ROUNDS = 50, HANDOVERS = 100 };

static sem_t turns[THREADS];
static int left;

// The turn goes against the order in which the threads are listed, so a single look at each would miss it.
static void *relay(void *own) {
    sem_t *turn = (sem_t *)own, *next = turn == turns ? &turns[THREADS - 1] : turn - 1;
    while (sem_wait(turn) == 0)
        if (__atomic_sub_fetch(&left, 1, __ATOMIC_SEQ_CST) > 0) sem_post(next);
    return NULL;
}

static void *spin(void *unused) {
    prctl(PR_SET_NAME, "spinner");
    sem_post(turns);
    while (__atomic_load_n(&left, __ATOMIC_SEQ_CST) == 0) {}
    return unused;
}

int main(int count, char **arguments) {
    pthread_t thread;
    (void)arguments;
    for (int i = 0; i < THREADS; i++) sem_init(&turns[i], 0, 0);
    if (count > 1) {
        pthread_create(&thread, NULL, spin, NULL);
        sem_wait(turns), rd_rest(50);
        return 0;
    }
    for (int i = 0; i < THREADS; i++) pthread_create(&thread, NULL, relay, &turns[i]);
    for (int round = 0; round < ROUNDS; round++) {
        __atomic_store_n(&left, HANDOVERS, __ATOMIC_SEQ_CST);
        sem_post(turns), rd_rest(30000);
        assert(__atomic_load_n(&left, __ATOMIC_SEQ_CST) == 0);
    }
    return 0;
}
