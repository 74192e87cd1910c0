// Preloaded into a server: while the file `stall` exists, syncs hang, and announce that with the file `stalled`.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <unistd.h>

static int sync_later(const char *name, int file) {
    while (access("stall", F_OK) == 0) {
        close(creat("stalled", 0600));
        usleep(2000);
    }
    return ((int (*)(int))dlsym(RTLD_NEXT, name))(file);
}

int fsync(int file) { return sync_later("fsync", file); }

int fdatasync(int file) { return sync_later("fdatasync", file); }
