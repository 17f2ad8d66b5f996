//! Which requests the app may receive before they commit.

use crate::app::{App, StateKind};
use crate::error::{ConfigError, refused};

impl App {
    /// Whether [`App::has_no_effect`] is true of any request.
    pub fn executes_tentatively(&self) -> bool {
        self.tentative_execution || (!self.read_only_paths.is_empty() && !self.stores_ordinals())
    }

    /// Rule 57: whether a call leaves no trace if its batch does not commit.
    pub fn has_no_effect(&self, method: &str, target: &str) -> bool {
        self.tentative_execution
            || (self.declares_read_only(method, target) && !self.stores_ordinals())
    }

    /// A durable app stores the ordinal and response of a read too. It would return that response to
    /// the request that gets the ordinal of a discarded read, and not run it.
    fn stores_ordinals(&self) -> bool {
        self.state.kind == StateKind::Durable
    }

    pub(crate) fn check_tentative_execution(&self) -> Result<(), ConfigError> {
        let rule = match (self.tentative_execution, self.state.kind, &self.determinism) {
            (false, ..) | (true, StateKind::None, None) => return Ok(()),
            (true, StateKind::None, Some(_)) => {
                "a discarded call can use up provided random numbers on one replica alone; remove \
                 this field or app.determinism"
            }
            (true, ..) => {
                "an app with state cannot undo a call; remove this field, or set app.state.type to \
                 None"
            }
        };
        Err(refused("app.tentativeExecution", &true, rule))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn app(fields: &str) -> App {
        serde_yaml::from_str(&format!("{{address: 'a:1', secret: s, {fields}}}")).unwrap()
    }

    #[test]
    fn a_stateless_app_must_opt_in() {
        let plain = app("state: {type: None}");
        assert!(!plain.executes_tentatively() && !plain.has_no_effect("GET", "/"));
        let willing = app("state: {type: None}, tentativeExecution: true");
        assert!(willing.executes_tentatively() && willing.has_no_effect("POST", "/"));
    }

    #[test]
    fn an_app_with_state_gets_only_declared_reads() {
        let app = app("state: {type: Memory}, readOnlyPaths: [/a]");
        assert!(app.executes_tentatively() && app.has_no_effect("GET", "/a/1"));
        assert!(!app.has_no_effect("POST", "/a/1") && !app.has_no_effect("GET", "/b"));
    }

    #[test]
    fn a_durable_app_gets_no_read_before_it_commits() {
        let app = app("state: {type: Durable}, readOnlyPaths: [/a]");
        assert!(!app.executes_tentatively() && !app.has_no_effect("GET", "/a"));
    }

    #[test]
    fn state_and_provided_determinism_are_refused() {
        let check = |fields: &str| {
            app(&format!("tentativeExecution: true, {fields}")).check_tentative_execution()
        };
        assert!(check("state: {type: None}").is_ok());
        for kind in ["Memory", "Durable", "Directory"] {
            assert!(
                check(&format!("state: {{type: {kind}}}")).is_err(),
                "{kind}"
            );
        }
        let provided = "state: {type: None}, determinism: {library: l, page: p, start: 1}";
        assert!(check(provided).is_err());
    }
}
