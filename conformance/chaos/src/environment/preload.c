// Preloaded into each server, and into `raftctl backup`. It gives the process a disk whose fsyncs are slow, fail or kill
// it, and sends its connections through proxies. No fsync reaches the real disk: page_cache.c simulates what is durable.

#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

// In page_cache.c.
void cache_synced(int file);
int cache_open(const char *path, int flags, int mode);

// Shared with the test through a file. `Register` in disk.rs has the same order.
static struct {
    _Atomic int latency_ms, extra_latency_ms, is_failing, fsyncs_until_crash;
    _Atomic int delayed_fsyncs, failed_fsyncs, crashes, failed_opens, loads;
} *disk;

// Connections to port `from` go to port `to` of the same host. $CHAOS_REDIRECTS lists them as "FROM:TO FROM:TO".
#define MAX_REDIRECTS 4
static struct { in_port_t from, to; } redirects[MAX_REDIRECTS];
static int redirect_count;

__attribute__((constructor)) static void attach(void) {
    int file = syscall(SYS_openat, AT_FDCWD, getenv("CHAOS_DISK"), O_RDWR);
    disk = mmap(NULL, sizeof *disk, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (disk == MAP_FAILED) abort();
    close(file);
    char *rest = getenv("CHAOS_REDIRECTS");
    for (; rest && *rest; redirect_count++) {
        if (redirect_count == MAX_REDIRECTS) abort();
        redirects[redirect_count].from = htons(strtol(rest, &rest, 10));
        redirects[redirect_count].to = htons(strtol(rest + 1, &rest, 10));
    }
    disk->loads++;
}

int fsync(int file) {
    if (disk->fsyncs_until_crash > 0 && --disk->fsyncs_until_crash == 0) {
        disk->crashes++;
        raise(SIGKILL);
    }
    if (disk->is_failing) {
        disk->failed_fsyncs++;
        errno = EIO;
        return -1;
    }
    if (disk->extra_latency_ms > 0) disk->delayed_fsyncs++;
    // In steps, so that a hung fsync returns when the fault ends.
    for (int waited = 0; waited < disk->extra_latency_ms; waited += 20) usleep(20 * 1000);
    usleep(disk->latency_ms * 1000);
    cache_synced(file);
    return 0;
}

int fdatasync(int file) { return fsync(file); }

int open64(const char *path, int flags, ...) {
    va_list rest;
    va_start(rest, flags);
    int has_mode = flags & O_CREAT || (flags & O_TMPFILE) == O_TMPFILE;
    int file = cache_open(path, flags, has_mode ? va_arg(rest, int) : 0);
    va_end(rest);
    if (file < 0 && errno == EMFILE && disk) disk->failed_opens++;
    return file;
}

int connect(int socket, const struct sockaddr *address, socklen_t length) {
    if (address->sa_family != AF_INET) return syscall(SYS_connect, socket, address, length);
    struct sockaddr_in to = *(const struct sockaddr_in *)address;
    for (int it = 0; it < redirect_count; it++) {
        if (to.sin_port == redirects[it].from) to.sin_port = redirects[it].to;
    }
    return syscall(SYS_connect, socket, &to, sizeof to);
}
