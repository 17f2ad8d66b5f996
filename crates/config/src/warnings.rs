//! Settings that are valid, but with which a service can break later.

use crate::config::Config;

/// The warning about `http.unorderedPaths` for an app with provided determinism.
pub const UNORDERED_PATHS_WARNING: &str = "any client can break the replay through \
    spec.http.unorderedPaths: such a request is in no log, but shares the app's provided random \
    numbers. If it draws one, later responses can differ, so that no replica restarts. Next: check \
    with `byz doctor --unordered-path PATH` that the handlers and their middleware draw none, or \
    remove the paths";

impl Config {
    /// Each risk, with its next step.
    pub fn warnings(&self) -> Vec<&'static str> {
        let shares_randomness =
            self.app.determinism.is_some() && !self.http.unordered_paths.is_empty();
        Vec::from_iter(shares_randomness.then_some(UNORDERED_PATHS_WARNING))
    }
}
