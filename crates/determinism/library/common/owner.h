// Distinguishes a start of the app from another process in the app's container.
#pragma once

/// Returns true if this process, which has BYZANTINE_START=1, starts the app of the page at `path`. Returns
/// false if the process was started beside a running app, as by `kubectl exec`.
int starts_app(const char *path);
