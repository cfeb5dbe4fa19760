// Preloaded into examples/throughput, this replaces each fsync with a sleep (Linux). The nearest file `fsync-ms` in a
// directory above the synced file holds its length, so each server has a disk of its own.

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

int fsync(int file) {
    char name[PATH_MAX + 16], path[PATH_MAX] = {0};
    snprintf(name, sizeof name, "/proc/self/fd/%d", file);
    if (readlink(name, path, sizeof path - 1) < 0) return -1;
    for (char *slash; (slash = strrchr(path, '/'));) {
        *slash = 0;
        snprintf(name, sizeof name, "%s/fsync-ms", path);
        FILE *setting = fopen(name, "r");
        if (!setting) continue;
        unsigned milliseconds;
        int found = fscanf(setting, "%u", &milliseconds);
        fclose(setting);
        return found == 1 ? usleep(milliseconds * 1000) : -1;
    }
    return 0;
}

int fdatasync(int file) { return fsync(file); }
