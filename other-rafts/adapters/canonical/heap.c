// An arena. It makes a crash free of cost and of the library's code for closing, and every run the same.
#include "heap.h"

#include <raft.h>

#include "raftdriver.h"

enum { ARENA_BYTES = 64 << 20, POISON = 0xdd };

// What precedes an allocation.
typedef struct {
    _Alignas(max_align_t) size_t size;
    bool is_free;
} block;

static block arena[ARENA_BYTES / sizeof(block)];
static size_t used;

static void *allocate(void *unused, size_t size) {
    (void)unused;
    size_t blocks = 2 + size / sizeof(block);
    if (blocks > sizeof arena / sizeof *arena - used) rd_give_up("a server needs more than 64 MiB; raise ARENA_BYTES");
    block *head = &arena[used];
    used += blocks;
    *head = (block){.size = size};
    return memset(head + 1, 0, size);
}

// Nothing is used again, so the poison makes a use after this show.
static void release(void *unused, void *memory) {
    (void)unused;
    if (!memory) return;
    block *head = (block *)memory - 1;
    if (head->is_free) rd_panic("memory is freed twice");
    head->is_free = true;
    memset(memory, POISON, head->size);
}

static void *allocate_array(void *unused, size_t count, size_t size) { return allocate(unused, count * size); }

static void *reallocate(void *unused, void *old, size_t size) {
    void *memory = allocate(unused, size);
    if (!old) return memory;
    size_t old_size = ((block *)old - 1)->size;
    memcpy(memory, old, old_size < size ? old_size : size);
    release(unused, old);
    return memory;
}

void heap_reset(void) {
    // Only the backend for libuv asks for aligned memory.
    static struct raft_heap heap = {
        .malloc = allocate, .free = release, .calloc = allocate_array, .realloc = reallocate};
    used = 0;
    raft_heap_set(&heap);
}
