# `make test` hunts for bugs in the Raft behind driver.c. A longer hunt goes further: make test RAFTCHECK_TIME=10m
RAFTCHECK_TIME ?= 30s
CFLAGS ?= -std=c23 -O2 -g -Wall -Wextra -Wpedantic
# Put the files of your Raft in the place of raft.c.
SOURCES = driver.c raft.c

driver: $(SOURCES) $(wildcard *.h) Makefile
	$(CC) $(CPPFLAGS) $(CFLAGS) $(LDFLAGS) -o $@ $(SOURCES) $(LDLIBS)

test: driver
	raftcheck hunt ./driver --first --time $(RAFTCHECK_TIME)

clean:
	rm -f driver

.PHONY: test clean
