// Tells the watcher whether the app's threads are running.
#pragma once
#include "../common/agenda.h"

/// Why a thread that runs does not make the app busy. An excuse lasts until the whole app is idle.
enum excuse {
    NO_EXCUSE,
    /// It has computed for long, while no timer was due.
    BACKGROUND_WORK,
    /// It has outlasted the time limit of a step.
    ENDLESS_WORK,
};

/// Whether every thread of the app is asleep, or has at least the excuse `accepted`.
int is_idle(struct agenda *agenda, enum excuse accepted);

/// While this is on, a thread gets BACKGROUND_WORK once it has computed for long.
void grant_background_work(int is_on);

/// Gives ENDLESS_WORK to the threads that run.
void excuse_running(struct agenda *agenda);

/// Whether the last look has met a running thread with an excuse.
int has_excused(void);

int is_alive(int32_t process);

/// Whether a member that has accepted connections has ended.
int has_server_ended(struct agenda *agenda);

/// Removes the members that have ended, and returns whether any is left.
int has_members(struct agenda *agenda);
