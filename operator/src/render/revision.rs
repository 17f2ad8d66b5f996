//! What one replica runs: its template, its configuration, and the version of its app.
//!
//! A revision is kept whole, so that a pod that comes back is the one that was, whatever the spec
//! or the operator say by then.

use byzantine_config::StateDirectory;
use byzantine_proof::INITIAL_VERSION;
use byzantine_resource::{Application, Cors, DurationText, Http, StateType};
use k8s_openapi::api::apps::v1::ControllerRevision;
use k8s_openapi::apimachinery::pkg::runtime::RawExtension;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{
    AppVersion, Origins, Subject, append, config, placement, pod, probes, secret, specs, writable,
};
use crate::shared::claim_names::{ClaimNames, mounted_ledger};
use crate::shared::containers::{self, APP, SIDECAR};
use crate::shared::object::{Existing, Object};
use crate::shared::{digest, names};

const APP_VOLUME: &str = "/var/lib/byzantine-app";

/// Seconds of a pod's stop in which a `Directory` app does not save: up to 21 for its hook and 20 for
/// the sidecar before, and the sync of its files afterwards.
const STOP_SECONDS: u64 = 50;

/// What one replica runs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Revision {
    /// The version of its app.
    pub app: AppVersion,
    /// The label of that version, unless the service was created with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// How HTTP is treated, without what may differ between replicas.
    pub http: Http,
    /// The sidecar's configuration.
    pub config: String,
    /// The pod template, without the annotation that names this revision.
    pub template: Value,
}

impl Revision {
    /// What a replica runs with that version of the app and that treatment of HTTP, and the spec's
    /// everything else.
    pub fn new(subject: Subject<'_>, ordinal: u32, app: AppVersion, http: &Http) -> Self {
        let claims = ClaimNames::new(&subject.name(), ordinal, 1);
        Self::of(subject, ordinal, app, Origins::new(subject, http), &claims)
    }

    /// What a replica of an existing service runs on those claims.
    pub(crate) fn of(
        subject: Subject<'_>,
        ordinal: u32,
        app: AppVersion,
        origins: Origins<'_>,
        claims: &ClaimNames,
    ) -> Self {
        let config = config::replica_config(subject, ordinal, origins, app.extras.switched());
        let sources = pod::Sources {
            config_key: config::key(&config),
            ledger_claim: claims.ledger(),
            app_claim: claims.app(origins.version),
            secrets: secret::volume_of(&subject.name(), origins.secret(), origins.next_secret),
            seed: origins.seed(subject),
        };
        let template = pod::template(subject, ordinal, &app.mounted(), &sources);
        Self {
            app,
            version: origins.later_version().map(str::to_owned),
            http: agreed(origins.http),
            config,
            template,
        }
    }

    /// Adds the parts of a pod that earlier releases lack, oldest first, unless the replica `has` a
    /// revision without them. For such parts alone, no pod is replaced.
    pub(crate) fn with_optional_parts(
        mut self,
        subject: Subject<'_>,
        has: impl Fn(&Self) -> bool,
    ) -> Self {
        for add in [Self::with_operating_parts, Self::with_parts_for_library] {
            if has(&self) {
                break;
            }
            self = add(self, subject);
        }
        self
    }

    /// A service takes the library that needs these at a switch, which replaces its pods anyway.
    fn with_parts_for_library(mut self, subject: Subject<'_>) -> Self {
        probes::redirect(&mut self.template["spec"], &subject.service.spec.app);
        writable::renew_tmp(&mut self.template["spec"], &subject.service.spec.app);
        self
    }

    fn with_operating_parts(mut self, subject: Subject<'_>) -> Self {
        // The status of the resource quotes the last error of an app that keeps failing.
        let app = containers::named_mut(&mut self.template["spec"], APP);
        app["terminationMessagePolicy"] = json!(specs::QUOTE_LOG);
        placement::prefer_own_node(&mut self.template["spec"], subject);
        self.extend_termination(subject);
        self.watching_volume_of(&subject.service.spec.app)
    }

    /// Keeps the kubelet from killing a `Directory` app within its `stopGrace`.
    fn extend_termination(&mut self, subject: Subject<'_>) {
        let spec = &subject.service.spec;
        if spec.app.state.kind == StateType::Directory {
            let grace = (spec.app.state.stop_grace.as_ref())
                .and_then(DurationText::duration)
                .unwrap_or(StateDirectory::default().stop_grace);
            let needed = STOP_SECONDS + grace.as_secs() + u64::from(grace.subsec_nanos() > 0);
            let seconds = &mut self.template["spec"]["terminationGracePeriodSeconds"];
            *seconds = json!(seconds.as_u64().max(Some(needed)));
        }
    }

    /// Lets the sidecar of a `Durable` app see how full the app's volume is. Sidecars of earlier
    /// releases ignore the mount and the variable.
    fn watching_volume_of(mut self, app: &Application) -> Self {
        if app.state.kind == StateType::Durable {
            let sidecar = containers::named_mut(&mut self.template["spec"], SIDECAR);
            let mount = json!(specs::read_only_mount("app", APP_VOLUME));
            append(&mut sidecar["volumeMounts"], mount);
            let variable = json!(specs::variable("BYZANTINE_APP_VOLUME", APP_VOLUME));
            append(&mut sidecar["env"], variable);
        }
        self
    }

    /// Keeps the pod off one node.
    pub(crate) fn avoiding(mut self, node: &str) -> Self {
        placement::avoid(&mut self.template["spec"], node);
        self
    }

    /// The name of its ledger claim.
    pub(crate) fn ledger(&self) -> Option<&str> {
        mounted_ledger(&self.template)
    }

    /// Its name among the revisions of its replica.
    pub fn digest(&self) -> String {
        digest::short(&json!([self.template, self.config]))
    }

    /// The label of its app's version.
    pub(crate) fn label(&self) -> &str {
        self.version.as_deref().unwrap_or(INITIAL_VERSION)
    }

    /// The image of its sidecar.
    pub(crate) fn sidecar_image(&self) -> &Value {
        &containers::named(&self.template["spec"], SIDECAR)["image"]
    }

    /// The pod template, with the annotation that names this revision.
    pub(crate) fn marked_template(&self) -> Value {
        let mut template = self.template.clone();
        template["metadata"]["annotations"][names::REVISION_ANNOTATION] = json!(self.digest());
        template
    }

    /// The object that keeps it. Of a replica's revisions the one with the highest number is the
    /// assigned one; `failed` says why it must not be tried again.
    pub fn keep(
        &self,
        subject: Subject<'_>,
        ordinal: u32,
        number: i64,
        failed: Option<&str>,
    ) -> Object {
        let mut metadata = subject.replica_metadata(ordinal);
        metadata.annotations = failed.map(|reason| specs::entry(names::FAILED_ANNOTATION, reason));
        let revision = ControllerRevision {
            metadata,
            revision: Some(number),
            data: RawExtension(json!(self)),
        };
        let replica = names::replica(&subject.name(), ordinal);
        Object::of(format!("{replica}-{}", self.digest()), &revision)
    }

    /// What an object keeps, if it can be read.
    pub fn kept(existing: &Existing) -> Option<Self> {
        serde_json::from_value(existing.body.get("data")?.clone()).ok()
    }
}

/// What decides request identities and leaves; which pages may call, and which paths
/// only read, do not.
pub(crate) fn agreed(http: &Http) -> Http {
    Http {
        cors: Cors::default(),
        behavior: None,
        read_paths: Vec::new(),
        ..http.clone()
    }
}
