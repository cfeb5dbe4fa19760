// The memory of one server.
#ifndef HEAP_H
#define HEAP_H

// Drops all that `raft_malloc` and its kin have handed out. They cannot fail afterwards, and their memory is zeroed.
void heap_reset(void);

#endif
