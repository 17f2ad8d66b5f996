//! The fields of a spec that a data directory stores by their paths, apart from their sections.

use std::mem::swap;

use byzantine_resource::{
    Application, Archive, Connections, DurationText, History, LocalApp, Outbound, Schedule, Spec,
};
use serde::{Deserialize, Serialize};

/// Their values. The names are part of the format.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct StoredFields {
    #[serde(rename = "app.agreedTiming", skip_serializing_if = "is_default")]
    agreed_timing: Option<bool>,
    #[serde(rename = "app.connections", skip_serializing_if = "is_default")]
    connections: Connections,
    #[serde(rename = "app.local", skip_serializing_if = "is_default")]
    local: LocalApp,
    #[serde(rename = "app.readers", skip_serializing_if = "is_default")]
    readers: u32,
    #[serde(rename = "app.secretGeneration", skip_serializing_if = "is_default")]
    secret_generation: u64,
    #[serde(rename = "app.state.crashSafe", skip_serializing_if = "is_default")]
    crash_safe: Option<bool>,
    #[serde(
        rename = "app.state.exactSnapshots",
        skip_serializing_if = "is_default"
    )]
    exact_snapshots: bool,
    #[serde(rename = "app.state.logs", skip_serializing_if = "is_default")]
    logs: Vec<String>,
    #[serde(rename = "app.state.quietTime", skip_serializing_if = "is_default")]
    quiet_time: Option<DurationText>,
    #[serde(rename = "app.state.restartAtMost", skip_serializing_if = "is_default")]
    restart_at_most: Option<u64>,
    #[serde(rename = "app.state.stopGrace", skip_serializing_if = "is_default")]
    stop_grace: Option<DurationText>,
    #[serde(rename = "app.writablePaths", skip_serializing_if = "is_default")]
    writable_paths: Vec<String>,
    #[serde(rename = "http.readPaths", skip_serializing_if = "is_default")]
    read_paths: Vec<String>,
    #[serde(rename = "rollout.comparePaths", skip_serializing_if = "is_default")]
    compare_paths: Vec<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) schedules: Vec<Schedule>,
    #[serde(rename = "storage.ledger.history", skip_serializing_if = "is_default")]
    pub(crate) history: History,
    #[serde(rename = "storage.ledger.archive", skip_serializing_if = "is_default")]
    pub(crate) archive: Option<Archive>,
    #[serde(
        rename = "template.mixedArchitectures",
        skip_serializing_if = "is_default"
    )]
    mixed_architectures: bool,
    #[serde(skip_serializing_if = "is_default")]
    outbound: Outbound,
}

impl StoredFields {
    pub(crate) fn of(spec: &Spec) -> Self {
        let mut fields = Self::default();
        fields.swap(&mut spec.clone());
        fields
    }

    /// Takes those of an app, which is left with their defaults.
    pub(crate) fn take(app: &mut Application) -> Self {
        let mut fields = Self::default();
        fields.swap_app(app);
        fields
    }

    pub(crate) fn is_empty(&self) -> bool {
        is_default(self)
    }

    pub(crate) fn put(mut self, spec: &mut Spec) {
        self.swap(spec);
    }

    pub(crate) fn put_app(mut self, app: &mut Application) {
        self.swap_app(app);
    }

    const fn swap(&mut self, spec: &mut Spec) {
        self.swap_app(&mut spec.app);
        swap(&mut self.read_paths, &mut spec.http.read_paths);
        swap(&mut self.compare_paths, &mut spec.rollout.compare_paths);
        swap(&mut self.schedules, &mut spec.schedules);
        swap(&mut self.history, &mut spec.storage.ledger.history);
        swap(&mut self.archive, &mut spec.storage.ledger.archive);
        swap(
            &mut self.mixed_architectures,
            &mut spec.template.mixed_architectures,
        );
        swap(&mut self.outbound, &mut spec.outbound);
    }

    const fn swap_app(&mut self, app: &mut Application) {
        swap(&mut self.agreed_timing, &mut app.agreed_timing);
        swap(&mut self.connections, &mut app.connections);
        swap(&mut self.local, &mut app.local);
        swap(&mut self.readers, &mut app.readers);
        swap(&mut self.secret_generation, &mut app.secret_generation);
        swap(&mut self.crash_safe, &mut app.state.crash_safe);
        swap(&mut self.exact_snapshots, &mut app.state.exact_snapshots);
        swap(&mut self.logs, &mut app.state.logs);
        swap(&mut self.quiet_time, &mut app.state.quiet_time);
        swap(&mut self.restart_at_most, &mut app.state.restart_at_most);
        swap(&mut self.stop_grace, &mut app.state.stop_grace);
        swap(&mut self.writable_paths, &mut app.writable_paths);
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As release 0.4.0 writes them.
    const STORED: &str = concat!(
        r#"{"app.agreedTiming":false,"app.connections":"Reuse","app.local":{"ownPids":true},"#,
        r#""app.readers":3,"app.secretGeneration":2,"app.state.crashSafe":true,"#,
        r#""app.state.exactSnapshots":true,"app.state.logs":["*.log"],"app.state.quietTime":"1s","#,
        r#""app.state.restartAtMost":70,"app.state.stopGrace":"2s","app.writablePaths":["/run"],"#,
        r#""http.readPaths":["/graphql"],"rollout.comparePaths":["/rows"],"#,
        r#""storage.ledger.history":"Bounded","storage.ledger.archive":{"claimName":"old"},"#,
        r#""template.mixedArchitectures":true}"#,
    );

    #[test]
    fn each_field_goes_to_its_path_and_is_stored_as_before() {
        let mut spec = Spec::new(Application::new("a"));
        let fields: StoredFields = serde_json::from_str(STORED).unwrap();
        fields.put(&mut spec);
        let manifest = serde_json::json!(spec);
        let stored: serde_json::Map<_, _> = serde_json::from_str(STORED).unwrap();
        for (path, value) in &stored {
            assert_eq!(
                crate::local::settings::get(&manifest, path),
                value,
                "{path}"
            );
        }
        let again = serde_json::to_string(&StoredFields::of(&spec)).unwrap();
        assert_eq!(again, STORED);
    }
}
