# Builds $(OUT)/canonical-driver, for the library of Debian 12's package libraft-dev.
OUT ?= ../target
VERSION = 0.15.0
CFLAGS ?= -O2 -g
# C23, by the name that the GCC of Debian 12 knows too.
STRICT = -std=c2x -D_XOPEN_SOURCE=700 -Wall -Wextra -Wpedantic -Wshadow -Werror
LIBRARY = ../../languages/c

$(OUT)/canonical-driver: $(wildcard *.c *.h) $(LIBRARY)/raftdriver.h Makefile
	@pkg-config --exact-version=$(VERSION) raft || { \
	    echo "canonical's raft $(VERSION) is missing. On Debian 12: apt-get install libraft-dev pkg-config" >&2; exit 1; }
	mkdir -p $(OUT)
	$(CC) $(STRICT) -I$(LIBRARY) $(CPPFLAGS) $(CFLAGS) $(LDFLAGS) -o $@ $(filter %.c,$^) \
	    $$(pkg-config --cflags --libs raft)
