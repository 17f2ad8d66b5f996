// The parts of byz-launch.
#pragma once
#include "base.h"

/// launch.c: replaces this process with the command. `is_repeat` omits warnings that an earlier
/// start has printed.
_Noreturn void launch(char **command, int is_repeat);

/// supervise.c: starts and stops the command as the sidecar at `socket` directs. Returns the exit code.
int supervise(const char *socket, char **command);

/// descendants.c: whether /proc shows this process's PID namespace, which the next function needs.
int can_list_processes(void);

/// Sends a signal to every descendant of this process.
void signal_descendants(int signal);

/// scratch.c: removes the contents of a directory, except for mount points. Returns 0 or an error.
long empty_directory(const char *path);
