// The parts of byz-launch.
#pragma once
#include "../library/common/executable.h"
#include "../library/common/page.h"
#include "base.h"

/// What happens if a program cannot be given the agreed time and randomness.
enum strictness {
    STRICT,           // a Go program is refused, and a static one runs after a warning
    STRICT_AND_QUIET, // the same without the warning, which an earlier start has printed
    LENIENT,          // either runs after a warning
};

/// launch.c: replaces this process with a command from PATH, or with the program at `path`.
_Noreturn void launch(char **command, enum strictness strictness);
_Noreturn void execute(const char *path, char **arguments, enum strictness strictness);

/// Tries all but executing the program, and prints why it is unsupported. src/launcher.rs reads this.
enum { CHECK_SUPPORTED = 0, CHECK_NOT_NEEDED = 3, CHECK_UNSUPPORTED = 4 };
int check(const char *path, int behavior);

/// agent/provide.c: arranges that `program` uses the page when this process executes it. Returns NULL,
/// or the reason that it will not. Without a page, the process must exit instead.
const char *provide(struct bytes file, const struct program *program, struct page *page, int behavior);

/// What differs between replicas although `provide` has succeeded, or NULL.
const char *shortfall(struct bytes file, const struct program *program);

/// command.c: replaces this process with the administrator's command in the files beside `socket`.
_Noreturn void launch_command(const char *socket);

/// supervise.c: starts and stops the command as the sidecar at `socket` directs. Returns the exit code.
/// The supervisor of a reader outlives the command.
int supervise(const char *socket, int is_reader, char **options, char **command);

/// descendants.c: whether /proc shows this process's PID namespace, which the next function needs.
int can_list_processes(void);

/// Calls `visit` for every descendant of this process. Returns whether it has never returned 0.
int for_all_descendants(int (*visit)(long id, long argument), long argument);
/// Sends a signal to each of them.
void signal_descendants(int signal);
/// Sends each of them SIGTERM, so that no parent that dies of it hides the exit status of a child.
void terminate_descendants(void);
/// Stops all of them until SIGCONT. Returns whether that has succeeded.
int pause_descendants(void);
/// Whether a process is gone, or runs no code of the app any more.
int has_ended(long id);

/// locks.c: sends the sidecar the locks of all descendants. Returns whether the report is whole.
int report_locks(long connection);

/// scratch.c: empties BYZANTINE_SCRATCH and the directory of each leading `--empty` option, except
/// for mount points, or exits.
void empty_scratch(char **options);
