/*
 * A library for LD_PRELOAD that adds the seconds in CLOCK_FILE to the wall clock and to the monotonic clock.
 * The file is mapped, so one write moves the clocks of all processes at once. To them, that is as if their
 * machine had been paused: certificates are older, and every timer is due.
 *
 * Lockholm starts its processes with an empty environment, so the library adds itself to that of each child.
 * clock.ts compiles it, and defines CLOCK_FILE and LIBRARY.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <spawn.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define DECLARE(name) static __typeof__(name) *real_##name
#define FIND(name) real_##name = dlsym(RTLD_NEXT, #name)

DECLARE(clock_gettime);
DECLARE(pthread_cond_timedwait);
DECLARE(pthread_cond_clockwait);
DECLARE(execve);
DECLARE(posix_spawn);

static const volatile uint32_t *ahead;

/* Another library's constructor may read the clock before this one has run. */
__attribute__((constructor)) static void load(void) {
  if (ahead) return;
  FIND(clock_gettime);
  FIND(pthread_cond_timedwait);
  FIND(pthread_cond_clockwait);
  FIND(execve);
  FIND(posix_spawn);
  int file = open(CLOCK_FILE, O_RDONLY);
  ahead = mmap(NULL, sizeof *ahead, PROT_READ, MAP_SHARED, file, 0);
  if (ahead == MAP_FAILED) abort();
  close(file);
}

int clock_gettime(clockid_t clock, struct timespec *now) {
  load();
  int result = real_clock_gettime(clock, now);
  int counts_work = clock < 0 || clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID;
  if (result == 0 && !counts_work) now->tv_sec += *ahead;
  return result;
}

int gettimeofday(struct timeval *now, void *zone) {
  struct timespec exact;
  clock_gettime(CLOCK_REALTIME, &exact);
  TIMESPEC_TO_TIMEVAL(now, &exact);
  return 0;
}

time_t time(time_t *copy) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  if (copy) *copy = now.tv_sec;
  return now.tv_sec;
}

/* The kernel compares a deadline with the true clock. */
static struct timespec true_time(struct timespec deadline) {
  deadline.tv_sec = deadline.tv_sec > *ahead ? deadline.tv_sec - *ahead : 0;
  return deadline;
}

int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *until) {
  struct timespec deadline = true_time(*until);
  return real_pthread_cond_timedwait(condition, mutex, &deadline);
}

int pthread_cond_clockwait(pthread_cond_t *condition, pthread_mutex_t *mutex, clockid_t clock,
                           const struct timespec *until) {
  struct timespec deadline = true_time(*until);
  return real_pthread_cond_clockwait(condition, mutex, clock, &deadline);
}

static size_t count(char *const *variables) {
  size_t length = 0;
  while (variables[length]) length++;
  return length;
}

/* `copy` needs room for two more entries. Nothing may be allocated between fork and exec. */
static char **with_library(char *const *variables, char **copy) {
  size_t length = count(variables);
  for (size_t i = 0; i < length; i++) copy[i] = variables[i];
  copy[length] = "LD_PRELOAD=" LIBRARY;
  copy[length + 1] = NULL;
  return copy;
}

int execve(const char *path, char *const argv[], char *const variables[]) {
  char *copy[count(variables) + 2];
  return real_execve(path, argv, with_library(variables, copy));
}

int execvp(const char *name, char *const argv[]) {
  char *copy[count(environ) + 2];
  return execvpe(name, argv, with_library(environ, copy));
}

int posix_spawn(pid_t *pid, const char *path, const posix_spawn_file_actions_t *actions,
                const posix_spawnattr_t *attributes, char *const argv[], char *const variables[]) {
  char *copy[count(variables) + 2];
  return real_posix_spawn(pid, path, actions, attributes, argv, with_library(variables, copy));
}
