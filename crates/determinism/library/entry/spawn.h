// Behavior V6: notices a program that the app starts, and that will not have this library.
#pragma once

/// Tells the sidecar if a program with these variables cannot load the library or open the page. It may
/// run between `vfork` and `exec`.
void check_reach(char *const *variables);
