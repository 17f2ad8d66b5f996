//! Reads a replica's pod: whether it is ready, and if not, why.

mod app;
mod output;
mod timeline;

use std::net::SocketAddr;

use byzantine_status::Cause;
use serde_json::Value;

use crate::shared::containers::{self, APP, SIDECAR};
use crate::shared::names;
use crate::shared::object::Existing;
use crate::shared::quotation::quoted;

pub(crate) use app::is_automatic;
pub(crate) use timeline::Timeline;

/// Seconds after a pod's grace period in which a working kubelet has removed it.
const REMOVAL: i64 = 30;

/// The next step if the sidecars lack a behavior version.
pub(crate) const UPGRADE_SIDECAR: &str = "upgrade the sidecar image to the operator's release: remove \
    spec.sidecar.image, and any sidecar.image.tag or digest in the operator's chart values";

/// A replica's pod.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct PodView {
    /// Its name.
    pub name: String,
    /// Its UID.
    pub uid: String,
    /// Its address, once it has one.
    pub address: Option<String>,
    /// Its node, once it has one.
    pub node: Option<String>,
    /// The template revision that it was made from.
    pub revision: String,
    /// Whether the pod is terminating.
    pub going: bool,
    /// Whether the pod is ready and not terminating.
    pub ready: bool,
    /// Whether its containers run, healthy or not.
    pub running: bool,
    /// The ID of the image that the app's container runs.
    pub app_image_id: Option<String>,
    /// What keeps it from being ready.
    pub trouble: Option<Trouble>,
    /// When its status last changed.
    pub timeline: Timeline,
    /// The latest exit of an app that has crashed repeatedly without becoming ready.
    pub last_crash: Option<Trouble>,
    /// Whether containers other than the sidecar, the app and its readers are running.
    pub has_other_containers: bool,
}

/// What keeps a pod from being ready.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Trouble {
    /// An image cannot be pulled.
    #[error("the image {image} of container {container} cannot be pulled ({detail})")]
    ImagePull {
        /// The container's name.
        container: String,
        /// The image.
        image: String,
        /// What the kubelet says.
        detail: String,
    },
    /// The scheduler finds no node for the pod.
    #[error("the pod cannot be scheduled ({detail})")]
    Unschedulable {
        /// What the scheduler says.
        detail: String,
    },
    /// A container keeps exiting, or cannot be created.
    #[error("container {container} keeps failing ({detail})")]
    Crashing {
        /// The container's name.
        container: String,
        /// What the kubelet says.
        detail: String,
    },
    /// The launcher cannot start the app.
    #[error("the launcher cannot start the app ({detail})")]
    Launcher {
        /// The launcher's last line of output, with the cause.
        detail: String,
    },
    /// The app runs and does not answer its health path.
    #[error("the app is running but fails its health check (spec.app.healthPath)")]
    AppUnhealthy,
    /// The app does not answer its health path, and the sidecar knows why.
    #[error("the app is not healthy ({detail})")]
    AppFailing {
        /// What the sidecar says.
        detail: String,
    },
    /// The app runs, and nothing accepts connections on its port.
    #[error("nothing listens on {address}{}", listening_instead(.others))]
    NotListening {
        /// Where the sidecar connects.
        address: SocketAddr,
        /// Where the app listens instead.
        others: Vec<SocketAddr>,
    },
    /// The sidecar runs, and the app's container does not yet.
    #[error("the app's container has not started yet")]
    AppNotStarted,
    /// No container runs, and the pod's status gives no cause.
    #[error("the pod's containers have not started")]
    PodNotStarted,
    /// It cannot be scheduled until its volume claims are bound.
    #[error("the pod is waiting for its volumes ({detail})")]
    VolumePending {
        /// What the scheduler says.
        detail: String,
    },
    /// The app is being rebuilt from the ledger.
    #[error("the app is replaying the ledger, {percent}% done")]
    Replaying {
        /// How much of the replay is done, in steps of ten.
        percent: u64,
    },
    /// A replayed write gave another response than the certified one.
    #[error("the app did not reproduce a certified response during replay ({detail})")]
    ReplayMismatch {
        /// The request and the difference, as the sidecar reports them.
        detail: String,
    },
}

impl Trouble {
    /// The general next step. The status gives a more specific one if the pod or its sidecar tells
    /// more.
    pub(crate) fn next_step(&self) -> &'static str {
        match self {
            Self::ImagePull { .. } => {
                "correct the image, load it into the cluster, or add imagePullSecrets to \
                 spec.template"
            }
            Self::Unschedulable { .. } if self.is_tied_to_node() => {
                "uncordon or bring back the node that has its volumes, or move the replica with \
                 kubectl byz replace"
            }
            Self::Unschedulable { .. } => {
                "add a node, request fewer resources, or change nodeSelector, affinity and \
                 tolerations in spec.template"
            }
            Self::Crashing { .. } if self.lacks_behavior() => UPGRADE_SIDECAR,
            Self::Crashing { .. } if self.container_to_read().is_none() => {
                "by default the app runs as user 65532 with a read-only root file system; list the \
                 directories that it writes in spec.app.writablePaths, and \
                 set spec.app.securityContext.runAsUser to the image's user, which may be 0"
            }
            Self::Crashing { .. } => "read its log with kubectl logs POD -c CONTAINER --previous",
            Self::Launcher { .. } => {
                "check spec.app.command, and see LauncherFailed in the runbook"
            }
            Self::AppUnhealthy | Self::AppFailing { .. } => {
                "read the app's log, and check spec.app.port and spec.app.healthPath"
            }
            Self::NotListening { .. } => {
                "if this persists, read the app's log, and set spec.app.port to its port"
            }
            Self::AppNotStarted => "if this persists, run kubectl describe pod",
            Self::PodNotStarted => {
                "run kubectl describe pod; a volume may not attach, or a mounted ConfigMap or \
                 Secret, such as NAME-randomness, may be missing"
            }
            Self::VolumePending { .. } => {
                "if this persists, run kubectl describe pvc, and check the storage class"
            }
            Self::Replaying { .. } => {
                "wait; snapshots shorten replays (Directory state, or spec.app.state.snapshotPath)"
            }
            Self::ReplayMismatch { .. } => {
                "restore the app version that gave the response, then delete the pod and, for a \
                 Durable app, its app volume claim; or accept the difference with \
                 spec.app.state.replay: Report"
            }
        }
    }

    /// The crashing container whose log the user should read, unless its quoted output already
    /// tells the cause.
    pub(crate) fn container_to_read(&self) -> Option<&str> {
        let Self::Crashing { container, detail } = self else {
            return None;
        };
        let is_explained = container == APP && output::mentions_refused_access(detail);
        (!is_explained && !self.lacks_behavior()).then_some(container.as_str())
    }

    /// Whether the sidecar exits because it does not know the service's behavior version.
    fn lacks_behavior(&self) -> bool {
        matches!(self, Self::Crashing { container, detail }
            if container == SIDECAR && detail.contains("this release knows versions 1 to"))
    }

    /// Whether the pod's volumes are tied to nodes that cannot run it. The scheduler's wording
    /// depends on its version.
    pub(crate) fn is_tied_to_node(&self) -> bool {
        let words = [
            "volume node affinity conflict",
            "PersistentVolume's node affinity",
        ];
        matches!(self, Self::Unschedulable { detail } if words.iter().any(|it| detail.contains(it)))
    }

    /// Whether a healthy pod can have this trouble while it starts.
    pub(crate) fn is_part_of_start(&self) -> bool {
        !self.is_kubelet_error()
            && !matches!(
                self,
                Self::Unschedulable { .. } | Self::ReplayMismatch { .. }
            )
    }

    /// Whether the kubelet has tried to run a container, and failed.
    pub(crate) fn is_kubelet_error(&self) -> bool {
        matches!(
            self,
            Self::ImagePull { .. } | Self::Crashing { .. } | Self::Launcher { .. }
        )
    }

    /// Whether the app seems to be up, with another port or health path than the spec has.
    pub(crate) fn suggests_wrong_spec(&self, causes: &[Cause]) -> bool {
        match self {
            Self::NotListening { others, .. } => !others.is_empty(),
            Self::AppFailing { .. } => causes.contains(&Cause::PathNotFound),
            _ => false,
        }
    }
}

/// The placement constraints that the operator may have added to a pod. The scheduler's message
/// does not name them.
pub(crate) struct Placement<'a> {
    architecture: Option<&'a str>,
    avoids_node: bool,
}

impl<'a> Placement<'a> {
    pub(crate) fn of(spec: &'a Value) -> Self {
        let affinity = &spec["affinity"]["nodeAffinity"];
        let terms =
            &affinity["requiredDuringSchedulingIgnoredDuringExecution"]["nodeSelectorTerms"];
        Self {
            architecture: spec["nodeSelector"][names::ARCHITECTURE_LABEL].as_str(),
            avoids_node: terms[0]["matchFields"].is_array(),
        }
    }

    /// The next step for an unschedulable pod with these constraints, or `None` if the general one
    /// applies.
    pub(crate) fn next_step(&self) -> Option<&'static str> {
        let any_node = "add a node; Karpenter adds none for such a pod, so there repeat the \
            replacement with --any-node";
        let other_node = "add such a node, request fewer resources, or change nodeSelector, affinity \
            and tolerations in spec.template; kubernetes.io/arch in nodeSelector chooses another \
            architecture";
        self.avoids_node
            .then_some(any_node)
            .or(self.architecture.and(Some(other_node)))
    }

    /// Describes the constraints, as a suffix for the scheduler's message.
    fn remarks(&self) -> String {
        let needs = self
            .architecture
            .map(|it| format!("; it needs the architecture {it}"));
        needs.unwrap_or_default()
            + if self.avoids_node {
                "; it must avoid a node"
            } else {
                ""
            }
    }
}

/// Reasons for which a container waits because of its image.
const PULL_REASONS: [&str; 5] = [
    "ErrImagePull",
    "ImagePullBackOff",
    "InvalidImageName",
    "ErrImageNeverPull",
    "RegistryUnavailable",
];

/// Reasons for which a container waits because it crashes or cannot start.
const CRASH_REASONS: [&str; 5] = [
    "CrashLoopBackOff",
    "CreateContainerConfigError",
    "CreateContainerError",
    "RunContainerError",
    "StartError",
];

impl PodView {
    /// Reads a pod.
    pub fn of(pod: &Existing) -> Self {
        let status = pod.body.get("status").unwrap_or(&Value::Null);
        let containers: Vec<_> = containers::statuses(status).collect();
        let running = |container: &&Value| container.pointer("/state/running").is_some();
        let [app, sidecar] = [APP, SIDECAR].map(|it| containers::status_of(status, it));
        let owned = |value: Option<&str>| value.map(str::to_owned);
        let ready = condition(status, "Ready").is_some_and(is_true) && !pod.is_going();
        let timeline = Timeline::of(&pod.body);
        let mut lasting = containers.iter().filter(|it| !has_completed(it));
        Self {
            name: pod.name().to_owned(),
            uid: pod.uid().to_owned(),
            address: owned(text(status, "/podIP")),
            node: owned(text(&pod.body, "/spec/nodeName")),
            revision: pod
                .annotation(names::REVISION_ANNOTATION)
                .unwrap_or_default()
                .to_owned(),
            going: pod.is_going(),
            ready,
            running: running(&app) && running(&sidecar) && lasting.clone().all(running),
            app_image_id: owned(text(app, "/imageID")),
            trouble: if ready {
                None
            } else {
                trouble(&pod.body["spec"], status, &containers)
            },
            timeline,
            last_crash: repeated_crash(app, timeline),
            has_other_containers: lasting.any(|it| !is_ours(it) && !is_reader(it)),
        }
    }
}

/// Whether a pod's node has stopped reporting. The control plane then marks the pod as not ready but
/// not its containers, and nothing completes its deletion.
pub(crate) fn is_on_lost_node(pod: &Existing, now: i64) -> bool {
    let is = |kind| condition(&pod.body["status"], kind).map(is_true);
    let is_marked = is("Ready") == Some(false)
        && is("ContainersReady") == Some(true)
        && pod.body["spec"]["readinessGates"].is_null();
    let deadline = Timeline::of(&pod.body).deadline;
    is_marked || deadline.is_some_and(|it| now.saturating_sub(it) >= REMOVAL)
}

fn trouble(spec: &Value, status: &Value, containers: &[&Value]) -> Option<Trouble> {
    let scheduled = condition(status, "PodScheduled");
    if let Some(scheduled) = scheduled.filter(|scheduled| !is_true(scheduled)) {
        let detail = text(scheduled, "/message").unwrap_or("the scheduler gave no reason");
        let (words, detail) = (detail.to_lowercase(), quoted(detail));
        if words.contains("persistentvolumeclaim") || words.contains("volumebinding") {
            return Some(Trouble::VolumePending { detail });
        }
        let detail = detail + &Placement::of(spec).remarks();
        return Some(Trouble::Unschedulable { detail });
    }
    let mut containers = containers.iter();
    containers.find_map(|container| launcher_failure(container).or_else(|| waiting(container)))
}

fn is_ours(container: &Value) -> bool {
    matches!(text(container, "/name"), Some(APP | SIDECAR))
}

fn is_reader(container: &Value) -> bool {
    text(container, "/name").is_some_and(names::is_reader)
}

/// An init container that has done its work.
fn has_completed(container: &Value) -> bool {
    !is_ours(container) && container["state"]["terminated"]["exitCode"] == 0
}

/// Detects a crash loop from the restart count, because between two back-offs the kubelet shows the
/// container as running or terminated.
fn repeated_crash(container: &Value, timeline: Timeline) -> Option<Trouble> {
    let started = timeline::time(container, "/lastState/terminated/startedAt")?;
    if container["restartCount"].as_u64()? < 2 || started < timeline.changed? {
        return None;
    }
    Some(Trouble::Crashing {
        container: text(container, "/name")?.to_owned(),
        detail: last_exit(container)?,
    })
}

fn last_exit(container: &Value) -> Option<String> {
    let ended = container.pointer("/lastState/terminated")?;
    let code = ended["exitCode"].as_i64()?;
    let meaning = match (code, text(ended, "/reason")) {
        (_, Some("OOMKilled")) => ": it exceeded its memory limit",
        (_, Some("StartError")) => ": its command cannot be started",
        (127, _) => ": the image lacks a program or a shared library",
        _ => "",
    };
    let error = text(ended, "/message").and_then(output::last_error);
    let error = error.map_or_else(String::new, |it| format!("; it wrote: {it}"));
    Some(format!("exit code {code}{meaning}{error}"))
}

/// The launcher's own error, if that ended the container.
fn launcher_failure(container: &Value) -> Option<Trouble> {
    let ended = match text(container, "/state/waiting/reason") {
        Some("CrashLoopBackOff") => &container["lastState"]["terminated"],
        _ => &container["state"]["terminated"],
    };
    // A reader's launcher also logs errors that are not fatal, so its last line does not explain an
    // OOM kill.
    let message = text(ended, "/message").filter(|_| ended["reason"] != "OOMKilled");
    let last = message?.trim_end().lines().last()?;
    let detail = quoted(last.strip_prefix("byz-launch: ")?);
    Some(Trouble::Launcher { detail })
}

fn waiting(container: &Value) -> Option<Trouble> {
    let reason = text(container, "/state/waiting/reason")?;
    let name = text(container, "/name").unwrap_or_default().to_owned();
    let message = text(container, "/state/waiting/message").unwrap_or_default();
    let detail = format!("{reason}: {message}");
    if PULL_REASONS.contains(&reason) {
        let image = text(container, "/image").unwrap_or_default().to_owned();
        return Some(Trouble::ImagePull {
            container: name,
            image,
            detail,
        });
    }
    let exit = last_exit(container).filter(|_| reason == "CrashLoopBackOff");
    let detail = exit.map_or(detail, |exit| format!("{reason}, {exit}"));
    CRASH_REASONS
        .contains(&reason)
        .then_some(Trouble::Crashing {
            container: name,
            detail,
        })
}

fn condition<'a>(status: &'a Value, kind: &str) -> Option<&'a Value> {
    let conditions = status["conditions"].as_array()?;
    conditions.iter().find(|it| it["type"] == kind)
}

fn is_true(condition: &Value) -> bool {
    text(condition, "/status") == Some("True")
}

fn text<'a>(value: &'a Value, pointer: &str) -> Option<&'a str> {
    value.pointer(pointer)?.as_str()
}

fn listening_instead(others: &[SocketAddr]) -> String {
    if others.is_empty() {
        return String::new();
    }
    let others: Vec<String> = others.iter().map(ToString::to_string).collect();
    format!(", but the app listens on {}", others.join(", "))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn view(status: &Value) -> PodView {
        let body = json!({"metadata": {"name": "a-0-0", "uid": "u"}, "status": status});
        PodView::of(&Existing { body })
    }

    #[test]
    fn what_keeps_a_pod_from_being_ready_is_named() {
        let pull = json!({"containerStatuses": [{"name": "app", "image": "x:1",
            "state": {"waiting": {"reason": "ImagePullBackOff", "message": "no such image"}}}]});
        let Some(Trouble::ImagePull { image, detail, .. }) = view(&pull).trouble else {
            panic!("no pull trouble");
        };
        assert_eq!(
            (image.as_str(), detail.as_str()),
            ("x:1", "ImagePullBackOff: no such image")
        );
        let place = json!({"conditions": [{"type": "PodScheduled", "status": "False",
            "reason": "Unschedulable", "message": "0/3 nodes"}]});
        assert!(matches!(
            view(&place).trouble,
            Some(Trouble::Unschedulable { .. })
        ));
        let well = json!({"conditions": [{"type": "Ready", "status": "True"}]});
        assert!(view(&well).ready);
    }

    #[test]
    fn injected_containers_do_not_stand_in_for_the_sidecar_and_the_app() {
        let running = |names: [&str; 2]| {
            let all = names.map(|name| json!({"name": name, "state": {"running": {}}}));
            view(&json!({"containerStatuses": all})).running
        };
        assert!(running([SIDECAR, APP]));
        assert!(!running(["proxy", "export"]));
    }

    #[test]
    fn only_a_placement_that_the_operator_has_narrowed_has_its_own_step() {
        assert_eq!(Placement::of(&json!({})).next_step(), None);
        let spec = json!({"nodeSelector": {names::ARCHITECTURE_LABEL: "arm64"}});
        let step = Placement::of(&spec).next_step().unwrap();
        assert!(step.contains("another architecture"), "{step}");
    }
}
