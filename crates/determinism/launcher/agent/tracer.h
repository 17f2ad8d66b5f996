// The tracer: a child of the launcher that installs the agent when the launcher executes the app.
#pragma once
#include "../../library/common/executable.h"
#include "agent.h"

/// inject.c: waits for the traced process to execute `program`, installs the agent, restores the
/// blocked `signals` and detaches. Returns 0 if the process ended instead.
int inject(long app, const struct program *program, uint64_t signals);

/// getrandom.c: diverts this process's `getrandom` calls. Returns a listener or a negative error.
long divert_getrandom(void);

/// Answers the diverted calls of `app` until it and its descendants have exited.
void serve_getrandom(long listener, long app, struct page *page);
