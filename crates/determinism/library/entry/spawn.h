// Detects that the app starts a program that will not have this library, from behavior V6 on.
#pragma once

/// Tells the sidecar if a program with these variables cannot load the library or open the page. It may
/// run between `vfork` and `exec`.
void check_reach(char *const *variables);
