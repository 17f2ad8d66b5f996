//! `spec` as a manifest writes it: the released fields, with the additions among them.
//!
//! The released types of the sections are exhaustive, so they cannot gain a field. In a manifest,
//! each addition is a field like any other, at the path that is its name here. [`SpecView`]
//! has it at that path too.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::LazyLock;

use byzantine_config::ReaderPaths;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};
use serde_json::{Map, Value};

use crate::application::{Application, State};
use crate::connections::Connections;
use crate::http::Http;
use crate::local::LocalApp;
use crate::operation::{Exec, Purge};
use crate::outbound::Outbound;
use crate::rollout::Rollout;
use crate::schedule::Schedule;
use crate::spec::Spec;
use crate::storage::{Archive, History, LedgerStorage, Storage};
use crate::template::Template;
use crate::text::DurationText;

/// The path below `spec` of each addition.
static PATHS: LazyLock<Vec<String>> = LazyLock::new(|| {
    let schema = Additions::json_schema(&mut SchemaGenerator::default());
    let fields = schema.as_value()["properties"].as_object();
    fields.into_iter().flat_map(Map::keys).cloned().collect()
});

/// The fields of a spec that [`Spec`] lacks.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Additions {
    /// Whether to hide each replica's speed from the app: a request waits until the app is idle, and
    /// durations that the app measures are equal on all replicas. Adds at least 5 ms to each request.
    /// Requires `Provided` determinism. A change is applied by a switch. Defaults to false.
    #[serde(rename = "app.agreedTiming", skip_serializing_if = "is_default")]
    pub agreed_timing: Option<bool>,
    /// How calls are spread over connections to the app. With `PerCall`, the default, each has its own.
    /// `Reuse` lets the calls of a batch share one, which is faster under load. It declares that the
    /// app's server enforces the framing of its responses: otherwise surplus bytes can be taken for
    /// the next response. A change is applied by a switch.
    #[serde(rename = "app.connections", skip_serializing_if = "is_default")]
    pub connections: Connections,
    /// How `byz run` starts the app without a container. The operator ignores this section.
    #[serde(rename = "app.local", skip_serializing_if = "is_default")]
    pub local: LocalApp,
    /// Number of extra processes of the app on each replica that serve GET and HEAD requests in
    /// parallel and see its files read-only. They must keep no state in memory: a cached response
    /// can be certified although it is stale. Requires `state.crashSafe`. A change from
    /// or to 0, the default, is applied by a switch.
    #[serde(rename = "app.readers", skip_serializing_if = "is_default")]
    #[schemars(range(min = 0, max = 16))]
    pub readers: u32,
    /// Increase to replace the secret from which the app's random numbers are derived. The change
    /// is applied by a switch. Defaults to 0.
    #[serde(rename = "app.secretGeneration", skip_serializing_if = "is_default")]
    #[schemars(range(min = 0, max = 1_000_000))]
    pub secret_generation: u64,
    /// Declares that the app's files hold every acknowledged write at every moment, so that a
    /// snapshot is trusted however the app stopped. `byz doctor` tests this. Only for `Directory`
    /// state. Defaults to false.
    #[serde(rename = "app.state.crashSafe", skip_serializing_if = "is_default")]
    pub crash_safe: Option<bool>,
    /// Declares that a `Memory` app with `Provided` determinism keeps no random numbers and no
    /// seeded generator between requests, other than in its snapshots. Without it, the requests
    /// before a snapshot are not pruned. Requires `snapshotPath`.
    #[serde(
        rename = "app.state.exactSnapshots",
        skip_serializing_if = "is_default"
    )]
    pub exact_snapshots: bool,
    /// Patterns of log files, such as `*.log`, or `database:/PATH` for a database of logs. These
    /// files are kept, but are in no snapshot and are not compared between replicas. Only for
    /// `Directory` state.
    #[serde(rename = "app.state.logs", skip_serializing_if = "is_default")]
    #[schemars(schema_with = "crate::format::patterns")]
    pub state_logs: Vec<String>,
    /// How long the service must be without requests before a restart point that waits for an idle
    /// moment is placed. Only for `Directory` state. Defaults to `30s`.
    #[serde(rename = "app.state.quietTime", skip_serializing_if = "is_default")]
    #[schemars(extend("format" = "duration from 10ms to 1h"))]
    pub quiet_time: Option<DurationText>,
    /// If set, a restart point that is due after `restartEvery` calls waits for an idle moment, but
    /// for no more than this number of calls in all. Only for `Directory` state.
    #[serde(rename = "app.state.restartAtMost", skip_serializing_if = "is_default")]
    #[schemars(range(min = 10, max = 1_000_000_000))]
    pub restart_at_most: Option<u64>,
    /// How long the app may take to exit after SIGTERM before it is killed. Only for `Directory`
    /// state. Defaults to `10s`.
    #[serde(rename = "app.state.stopGrace", skip_serializing_if = "is_default")]
    #[schemars(extend("format" = "duration from 100ms to 10m"))]
    pub stop_grace: Option<DurationText>,
    /// Directories in the container in which the app writes files that are not state, such as
    /// `/var/cache/nginx`. `/tmp` is always writable. `byz run` ignores this field.
    #[serde(rename = "app.writablePaths", skip_serializing_if = "is_default")]
    #[schemars(schema_with = "crate::format::directories")]
    pub writable_paths: Vec<String>,
    /// Paths at which a POST only reads, such as `/graphql` or `/**/git-upload-pack`. A replay still
    /// sends such a request, but only reports a differing response, unless a success has become an
    /// error. GraphQL mutations remain writes.
    #[serde(rename = "http.readPaths", skip_serializing_if = "is_default")]
    #[schemars(schema_with = "crate::format::routes")]
    pub read_paths: Vec<String>,
    /// Paths whose responses to GET must be equal before and after a restart of the app, in the
    /// trial of a switch from `Memory` to `Directory` state.
    #[serde(rename = "rollout.comparePaths", skip_serializing_if = "is_default")]
    #[schemars(schema_with = "crate::format::paths")]
    pub compare_paths: Vec<String>,
    /// Requests that the replicas send to the app at agreed times, each of which runs at most once.
    /// A change is applied by a reconfiguration.
    #[serde(skip_serializing_if = "is_default")]
    #[schemars(length(max = 32), extend("x-kubernetes-list-type" = "map"))]
    #[schemars(extend("x-kubernetes-list-map-keys" = ["name"]))]
    pub schedules: Vec<Schedule>,
    /// Whether old entries are deleted. `Keep`, the default, stores every entry, so the volume
    /// eventually fills up. `Bounded` deletes those that no replay and no retry can need, and is not
    /// allowed with `http.publicLedger`.
    #[serde(rename = "storage.ledger.history", skip_serializing_if = "is_default")]
    pub history: History,
    /// Where entries are written before they are deleted. Requires `Bounded` history.
    #[serde(rename = "storage.ledger.archive", skip_serializing_if = "is_default")]
    pub archive: Option<Archive>,
    /// Whether the replicas may run on nodes of different architectures. By default, a service that
    /// is created with behavior version 7 or later stays on that of its first pod, unless a node
    /// selector sets `kubernetes.io/arch`. Setting it to false again has no effect. `byz run` ignores it.
    #[serde(
        rename = "template.mixedArchitectures",
        skip_serializing_if = "is_default"
    )]
    pub mixed_architectures: bool,
    /// The app's connections to other services.
    #[serde(skip_serializing_if = "is_default")]
    pub outbound: Outbound,
    /// A command that changes the files of a `Directory` app once, on all replicas. If the same edit
    /// changes the app, the command runs first, with the old version. `byz exec` sets and removes
    /// this field, and `byz run` ignores it.
    #[serde(skip_serializing_if = "is_default")]
    pub exec: Option<Exec>,
    /// Removes every earlier copy of a `Directory` app's data from the replicas, once. It cannot be
    /// undone. `byz purge` sets and removes this field, and `byz run` ignores it.
    #[serde(skip_serializing_if = "is_default")]
    pub purge: Option<Purge>,
}

/// Declares the view of each section: its released type, the sections below it that have a view,
/// and its fields that are in [`Additions`], with their names there.
macro_rules! views {
    ($($view:ident of $released:ty, [$($section:ident: $inner:ident),*] {
        $($field:ident: $type:ty = $addition:ident,)*
    })*) => {$(
        #[doc = concat!("[`", stringify!($released), "`] with all fields that a manifest has there.")]
        #[derive(Debug, Clone)]
        pub struct $view<'a> {
            released: &'a $released,
            $(#[doc = "The section of this name."] pub $section: $inner<'a>,)*
            $(#[doc = concat!("[`Additions::", stringify!($addition), "`].")] pub $field: $type,)*
        }

        impl<'a> $view<'a> {
            fn of(released: &'a $released, additions: &Additions) -> Self {
                Self {
                    released,
                    $($section: $inner::of(&released.$section, additions),)*
                    $($field: additions.$addition.clone(),)*
                }
            }
        }

        impl Deref for $view<'_> {
            type Target = $released;

            fn deref(&self) -> &$released {
                self.released
            }
        }
    )*};
}

views! {
    SpecView of Spec, [
        app: AppView, http: HttpView, rollout: RolloutView, storage: StorageView,
        template: TemplateView
    ] {
        exec: Option<Exec> = exec,
        outbound: Outbound = outbound,
        purge: Option<Purge> = purge,
        schedules: Vec<Schedule> = schedules,
    }
    AppView of Application, [state: StateView] {
        agreed_timing: Option<bool> = agreed_timing,
        connections: Connections = connections,
        local: LocalApp = local,
        readers: u32 = readers,
        secret_generation: u64 = secret_generation,
        writable_paths: Vec<String> = writable_paths,
    }
    StateView of State, [] {
        crash_safe: Option<bool> = crash_safe,
        exact_snapshots: bool = exact_snapshots,
        logs: Vec<String> = state_logs,
        quiet_time: Option<DurationText> = quiet_time,
        restart_at_most: Option<u64> = restart_at_most,
        stop_grace: Option<DurationText> = stop_grace,
    }
    HttpView of Http, [] { read_paths: Vec<String> = read_paths, }
    RolloutView of Rollout, [] { compare_paths: Vec<String> = compare_paths, }
    StorageView of Storage, [ledger: LedgerView] {}
    LedgerView of LedgerStorage, [] {
        archive: Option<Archive> = archive,
        history: History = history,
    }
    TemplateView of Template, [] { mixed_architectures: bool = mixed_architectures, }
}

impl<'a> SpecView<'a> {
    /// The view of a resource with these parts. A field that is not set is taken from its annotation.
    pub fn new(
        spec: &'a Spec,
        additions: &Additions,
        annotations: &BTreeMap<String, String>,
    ) -> Self {
        Self::of(spec, &additions.or_annotations(annotations))
    }
}

impl Additions {
    /// Whether none is used.
    pub fn is_empty(&self) -> bool {
        is_default(self)
    }

    /// Takes the settings that only a `Directory` app has, other than its restart rule, from `other`.
    pub fn copy_directory_settings(&mut self, other: &Self) {
        self.crash_safe = other.crash_safe;
        self.state_logs.clone_from(&other.state_logs);
        self.quiet_time.clone_from(&other.quiet_time);
        self.stop_grace.clone_from(&other.stop_grace);
    }

    /// Whether `writablePaths` lists exactly these paths, in any order.
    pub fn has_writable_paths(&self, paths: &[String]) -> bool {
        let own: BTreeSet<_> = self.writable_paths.iter().collect();
        own == paths.iter().collect()
    }

    /// The requests that run on the readers of this app, if it has any.
    pub fn reader_paths(&self, app: &Application) -> Option<ReaderPaths> {
        (self.readers > 0).then(|| ReaderPaths::new(app.read_only_paths.clone()))
    }
}

/// A spec with its additions. It is read, written and described as one object.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct WholeSpec {
    /// The fields that have a place in the released types.
    pub spec: Spec,
    /// The others.
    pub additions: Additions,
}

impl WholeSpec {
    /// Both together.
    pub const fn new(spec: Spec, additions: Additions) -> Self {
        Self { spec, additions }
    }
}

impl Serialize for WholeSpec {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.additions.is_empty() {
            return self.spec.serialize(serializer);
        }
        let both = serde_json::to_value((&self.spec, &self.additions));
        let mut both = both.map_err(ser::Error::custom)?;
        let (mut whole, additions) = (both[0].take(), both[1].take());
        for (path, value) in additions.as_object().into_iter().flatten() {
            *path.split('.').fold(&mut whole, |it, name| &mut it[name]) = value.clone();
        }
        whole.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for WholeSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut whole = Value::deserialize(deserializer)?;
        let taken = |path: &String| Some((path.clone(), take(&mut whole, path)?));
        let additions: Map<String, Value> = PATHS.iter().filter_map(taken).collect();
        Ok(Self {
            spec: serde_json::from_value(whole).map_err(de::Error::custom)?,
            additions: serde_json::from_value(additions.into()).map_err(de::Error::custom)?,
        })
    }
}

impl JsonSchema for WholeSpec {
    fn schema_name() -> Cow<'static, str> {
        Spec::schema_name()
    }

    fn schema_id() -> Cow<'static, str> {
        concat!(module_path!(), "::WholeSpec").into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        // A field cannot be added to a section that is only referred to.
        let settings = generator.settings().clone();
        let mut inline = settings.with(|it| it.inline_subschemas = true).into();
        let mut whole = Spec::json_schema(&mut inline).to_value();
        let additions = Additions::json_schema(&mut inline);
        for path in PATHS.iter() {
            let names = path.split('.');
            let place = names.fold(&mut whole, |it, name| &mut it["properties"][name]);
            *place = additions.as_value()["properties"][path].clone();
        }
        Schema::try_from(whole).expect("it is still an object")
    }
}

/// Removes the field at a path. As in the API server, null means that it is not set.
fn take(object: &mut Value, path: &str) -> Option<Value> {
    match path.split_once('.') {
        Some((section, rest)) => take(object.get_mut(section)?, rest),
        None => object
            .as_object_mut()?
            .remove(path)
            .filter(|it| !it.is_null()),
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::outbound::{OutboundReplays, Relay, Upstream};

    #[test]
    #[expect(clippy::too_many_lines, reason = "it lists every addition")]
    fn additions_are_read_from_their_sections_and_written_back_there() {
        let ledger = json!({"history": "Bounded", "archive": {"claimName": "old"}, "size": "1Gi"});
        let state = json!({
            "restartAtMost": 70, "exactSnapshots": true, "crashSafe": true, "logs": ["*.log"],
            "quietTime": "1s", "stopGrace": "2s",
        });
        let given = json!({
            "app": {
                "image": "a", "readers": 3, "secretGeneration": 2, "state": state,
                "agreedTiming": false, "local": {"ownPids": true}, "writablePaths": ["/run"],
                "connections": "Reuse",
            },
            "exec": {"ticket": "t1", "command": ["true"]},
            "purge": {"ticket": "t2"},
            "http": {"readPaths": ["/graphql"]},
            "rollout": {"comparePaths": ["/rows"]},
            "outbound": {
                "replays": "Block", "databasePorts": [5433], "paths": ["/pay"],
                "relay": {"address": "relay:1", "publicKey": "k"},
                "upstreams": [{"name": "pay", "env": "PAY", "url": "http://pay", "timeout": "3s"}],
            },
            "schedules": [{"name": "a", "cron": "0 3 * * *", "path": "/a"}],
            "storage": {"ledger": ledger},
            "template": {"mixedArchitectures": true},
        });
        let whole: WholeSpec = serde_json::from_value(given).unwrap();
        let expected = Additions {
            agreed_timing: Some(false),
            connections: Connections::Reuse,
            local: LocalApp {
                own_pids: Some(true),
                ..LocalApp::default()
            },
            crash_safe: Some(true),
            state_logs: vec!["*.log".to_owned()],
            quiet_time: Some(DurationText::new("1s")),
            stop_grace: Some(DurationText::new("2s")),
            writable_paths: vec!["/run".to_owned()],
            readers: 3,
            secret_generation: 2,
            exact_snapshots: true,
            restart_at_most: Some(70),
            read_paths: vec!["/graphql".to_owned()],
            compare_paths: vec!["/rows".to_owned()],
            schedules: vec![Schedule::new("a", "0 3 * * *", "/a")],
            history: History::Bounded,
            archive: Some(Archive::new("old")),
            mixed_architectures: true,
            outbound: Outbound {
                paths: vec!["/pay".to_owned()],
                relay: Some(Relay::new("relay:1", "k")),
                upstreams: vec![Upstream::new("pay", "PAY", "http://pay")],
                replays: OutboundReplays::Block,
                database_ports: vec![5433],
            },
            exec: Some(Exec::new("t1", vec!["true".to_owned()])),
            purge: Some(Purge::new("t2")),
        };
        assert_eq!(whole.additions, expected);
        assert_eq!(whole.spec.storage.ledger.size.as_str(), "1Gi");
        let written = json!(whole);
        assert_eq!(written["storage"]["ledger"]["history"], "Bounded");
        assert_eq!(serde_json::from_value::<WholeSpec>(written).unwrap(), whole);
    }

    #[test]
    fn a_view_has_fields_and_their_annotations_at_their_paths() {
        let state = json!({"type": "Directory", "logs": ["*.log"]});
        let given = json!({"app": {"image": "a", "readers": 3, "state": state}});
        let WholeSpec { spec, additions } = serde_json::from_value(given).unwrap();
        let annotations = [(crate::CRASH_SAFE_ANNOTATION.to_owned(), "true".to_owned())];
        let view = SpecView::new(&spec, &additions, &annotations.into());
        assert_eq!((view.fault_tolerance, view.app.readers), (1, 3));
        assert_eq!(view.app.state.kind, crate::StateType::Directory);
        assert_eq!(view.app.state.logs, ["*.log"]);
        assert_eq!(view.app.state.crash_safe, Some(true));
    }

    #[test]
    fn the_view_has_every_addition() {
        let spec = Spec::new(Application::new("a"));
        let view = format!("{:?}", SpecView::of(&spec, &Additions::default())).replace('_', "");
        for path in PATHS.iter() {
            let name = path.rsplit('.').next().unwrap().to_lowercase();
            assert!(
                view.contains(&format!(", {name}: ")),
                "add {path} to `views!`"
            );
        }
    }

    #[test]
    fn a_spec_without_additions_keeps_its_bytes() {
        let ledger = json!({"history": "Keep", "archive": null});
        let given = json!({"app": {"image": "a"}, "storage": {"ledger": ledger}});
        let whole: WholeSpec = serde_json::from_value(given).unwrap();
        let released = serde_json::to_string(&whole.spec).unwrap();
        assert_eq!(serde_json::to_string(&whole).unwrap(), released);
    }

    #[test]
    fn an_addition_is_unknown_anywhere_else() {
        for given in [
            json!({"storage.ledger.history": "Bounded"}),
            json!({"storage": {"app": {"history": "Bounded"}}}),
        ] {
            let error = serde_json::from_value::<WholeSpec>(given).unwrap_err();
            assert!(error.to_string().contains("unknown field"), "{error}");
        }
    }
}
