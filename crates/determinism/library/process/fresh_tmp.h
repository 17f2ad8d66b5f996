// Empties `/tmp` when a pod's container starts, so that a replay finds no files of the process before.
#pragma once

/// Call in the app's first process. If that is process 1, empties the directory in BYZANTINE_FRESH_TMP, which
/// only the operator sets, or ends the process with a message.
void renew_tmp(void);
