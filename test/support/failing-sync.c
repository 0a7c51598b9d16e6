/*
 * A library for LD_PRELOAD that fails the syncs of the file WAL, and traces its writes: failing-sync.ts.
 * Lockholm gives its child processes an environment of their own, so each exec adds the library again.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static int is_wal(int file) {
  struct stat opened, wal;
  return !fstat(file, &opened) && !stat(WAL, &wal) && opened.st_dev == wal.st_dev && opened.st_ino == wal.st_ino;
}

static void trace(const char *event, long from, long to) {
  int file = open(WAL ".trace", O_WRONLY | O_APPEND | O_CREAT, 0600);
  dprintf(file, "%s %ld %ld\n", event, from, to);
  close(file);
}

ssize_t pwrite64(int file, const void *bytes, size_t size, off64_t at) {
  if (is_wal(file)) trace("write", at, at + size);
  return syscall(SYS_pwrite64, file, bytes, size, at);
}

int fsync(int file) {
  if (!is_wal(file)) return syscall(SYS_fsync, file);
  int fails = !unlink(WAL ".fail-once") || !access(WAL ".fail", F_OK);
  trace(fails ? "failed" : "synced", 0, 0);
  if (!fails) return syscall(SYS_fsync, file);
  errno = EIO;
  return -1;
}

int fdatasync(int file) { return fsync(file); }

#define MAX_VARIABLES 1024

static char **with_library(char *const *variables, char **copy) {
  size_t length = 0;
  for (; variables[length] && length < MAX_VARIABLES - 2; length++) copy[length] = variables[length];
  copy[length] = "LD_PRELOAD=" LIBRARY;
  copy[length + 1] = NULL;
  return copy;
}

int execve(const char *path, char *const argv[], char *const variables[]) {
  char *copy[MAX_VARIABLES];
  return syscall(SYS_execve, path, argv, with_library(variables, copy));
}

int execvp(const char *name, char *const argv[]) {
  char *copy[MAX_VARIABLES];
  return execvpe(name, argv, with_library(environ, copy));
}

int posix_spawn(pid_t *pid, const char *path, const posix_spawn_file_actions_t *actions,
                const posix_spawnattr_t *attributes, char *const argv[], char *const variables[]) {
  char *copy[MAX_VARIABLES];
  typeof(posix_spawn) *real = dlsym(RTLD_NEXT, "posix_spawn");
  return real(pid, path, actions, attributes, argv, with_library(variables, copy));
}
