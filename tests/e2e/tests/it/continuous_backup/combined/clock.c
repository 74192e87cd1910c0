/* Preloaded into a server, this adds the seconds in the file $CLOCK_ERROR_FILE to its wall clock. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t *error_seconds;

__attribute__((constructor)) static void map_error(void) {
    int file = open(getenv("CLOCK_ERROR_FILE"), O_RDONLY);
    void *mapped = mmap(NULL, sizeof(int64_t), PROT_READ, MAP_SHARED, file, 0);
    if (mapped == MAP_FAILED) abort();
    close(file);
    error_seconds = mapped;
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    if (result == 0 && clock == CLOCK_REALTIME && error_seconds) time->tv_sec += *error_seconds;
    return result;
}
