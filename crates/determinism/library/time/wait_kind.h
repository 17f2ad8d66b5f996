// Lists the kinds of wait that the clocks distinguish.
#pragma once

enum wait_kind {
    WAIT_SLEEP,     // for nothing but time
    WAIT_CONDITION, // on a condition variable
    WAIT_SEMAPHORE, // on a semaphore or futex
    WAIT_EVENTS,    // on descriptors, as an event loop does
    WAIT_KINDS,
};
