// Tells a start of the app from another process in the app's container.
#pragma once

/// Whether this process, which has BYZANTINE_START=1, starts the app of the page at `path`. If not,
/// it was started beside a running app, as by `kubectl exec`.
int starts_app(const char *path);
