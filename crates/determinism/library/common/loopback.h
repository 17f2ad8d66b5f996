// Keeps the app's port on the loopback interface, so that no request can bypass the sidecar.
//
// The table of outbound.h names the port. The sidecar connects to it at 127.0.0.1.
#pragma once
#include "machine.h"

/// Call before `bind`, with the real port. If `address` has the app's port and is not on loopback, returns
/// `moved` with the address to bind instead. Otherwise returns `address`, which may be `moved` itself.
const void *confine_listener(int file, const void *address, uint32_t length, union address *moved);

/// The same before `connect`: a connection to the app's port at any address of this machine goes to where the
/// app really listens.
const void *follow_listener(int file, const void *address, uint32_t length, union address *moved);
