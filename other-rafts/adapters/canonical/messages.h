// The library's messages on the checker's network.
#ifndef MESSAGES_H
#define MESSAGES_H

#include "records.h"

// Sends a message.
void message_send(rd_host *host, const struct raft_message *message);

// Returns the message of an input. Its memory belongs to the library.
struct raft_message message_received(rd_host *host, const rd_input *input);

#endif
