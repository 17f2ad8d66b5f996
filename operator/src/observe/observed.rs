//! The result of the observe stage, and the only input of the plan stage.

use std::collections::{BTreeMap, BTreeSet};

use byzantine_proof::INITIAL_VERSION;
use byzantine_resource::MAX_REPLICAS;
use byzantine_status::{Cause, GroupSize, HeldData, Remedy, Reports, Status as Report};
use kube::ResourceExt as _;

use super::facts::Facts;
use super::pod::PodView;
use crate::crd::{ByzantineService, Status};
use crate::render::Subject;
use crate::shared::claim_names::ClaimNames;
use crate::shared::names;
use crate::shared::object::{Existing, Kind};
use crate::shared::settings::Settings;

/// Objects by kind and name.
pub type Objects = BTreeMap<(Kind, String), Existing>;

/// What the nodes' labels say about their architectures.
#[derive(Clone, Debug, Default)]
pub struct Architectures {
    /// The architecture of each node that runs a replica, where known.
    pub nodes: BTreeMap<String, String>,
    /// The architecture with the most nodes. It is set only until a replica has a node.
    pub commonest: Option<String>,
}

/// A service, its objects and its sidecars' reports at one time.
#[derive(Clone, Debug)]
pub struct Observed {
    /// The resource.
    pub service: ByzantineService,
    /// Seconds since 1970.
    pub now: i64,
    /// The objects that bear the service's label, those that have the names of its objects, and the
    /// network policies of its namespace. Of a Secret, only its existence is known.
    pub objects: Objects,
    /// Why the API server would not say whether the Secret of a new service exists.
    pub secret_refusal: Option<String>,
    /// What the sidecars say, by ordinal; absent where none answered.
    pub reports: BTreeMap<u32, Report>,
    /// The zones of nodes, as far as known.
    pub zones: BTreeMap<String, String>,
    /// The architectures of the nodes, or `None` if they cannot be known, as when the operator may
    /// not read nodes.
    pub architectures: Option<Architectures>,
    /// The operator's settings.
    pub settings: Settings,
}

impl Observed {
    /// What keeps a replica from serving, by its own report.
    pub(crate) fn causes(&self, ordinal: u32) -> &[Cause] {
        self.reports.get(&ordinal).map_or_default(Report::causes)
    }

    /// The first replica that reports this cause.
    pub(crate) fn reporter_of(&self, cause: &Cause) -> Option<u32> {
        let mut ordinals = self.reports.keys().copied();
        ordinals.find(|it| self.causes(*it).contains(cause))
    }

    /// What a replica says about purges.
    pub(crate) fn held_data(&self, ordinal: u32) -> Option<HeldData> {
        self.reports.get(&ordinal)?.held.clone()
    }

    /// Whether the resource or one of its claims has the annotation `byzantine.dev/stopped`, so
    /// that no pod may run.
    pub(crate) fn is_stopped(&self) -> bool {
        let annotations = self.service.annotations();
        annotations.contains_key(names::STOPPED_ANNOTATION) || self.retired_claim().is_some()
    }

    /// Whether nothing of the service exists yet, here or with another operator, and no backup of it
    /// is being restored.
    pub(crate) fn is_new(&self) -> bool {
        let name = self.service.name_any();
        let mut objects = self.objects.values();
        !objects.any(|it| it.label(names::SERVICE_LABEL) == Some(&name))
            && self.status().membership.is_none()
            && !self.service.spec.is_distributed()
            && !self.is_stopped()
    }

    /// A claim that `byz restore` has marked, because a copy of the service runs elsewhere.
    pub(crate) fn retired_claim(&self) -> Option<&Existing> {
        let name = self.service.name_any();
        self.all(Kind::PersistentVolumeClaim).find(|it| {
            it.label(names::SERVICE_LABEL) == Some(&name)
                && it.annotation(names::STOPPED_ANNOTATION).is_some()
        })
    }

    /// The service, for rendering.
    pub(crate) fn subject(&self) -> Subject<'_> {
        Subject {
            service: &self.service,
            settings: &self.settings,
        }
    }

    /// The object of this kind and name, if it was observed.
    pub fn object(&self, kind: Kind, name: &str) -> Option<&Existing> {
        self.objects.get(&(kind, name.to_owned()))
    }

    /// All objects of a kind.
    pub fn all(&self, kind: Kind) -> impl Iterator<Item = &Existing> {
        let objects = self.objects.iter().filter(move |((of, _), _)| *of == kind);
        objects.map(|(_, existing)| existing)
    }

    /// Whether the resource is the object's controller.
    pub fn owns(&self, existing: &Existing) -> bool {
        existing.controller() == self.service.uid().as_deref()
    }

    /// The arguments that select this service in a `byz` command: `NAME -n NAMESPACE`.
    pub(crate) fn words(&self) -> String {
        let service = &self.service;
        format!("{} -n {}", service.name_any(), service.namespace_name())
    }

    /// The command that prints the log of a container.
    pub(crate) fn log_command(&self, pod: &str, container: &str) -> String {
        let namespace = self.service.namespace_name();
        format!("kubectl logs {pod} -n {namespace} -c {container}")
    }

    /// The pods by ordinal, but only those that the replica's own `StatefulSet` made.
    pub fn pods(&self) -> BTreeMap<u32, PodView> {
        let name = self.service.name_any();
        let pod = |ordinal: u32| {
            let set = self.object(Kind::StatefulSet, &names::replica(&name, ordinal))?;
            let pod = self.object(Kind::Pod, &names::pod(&name, ordinal))?;
            let is_own = self.owns(set) && pod.controller() == Some(set.uid());
            is_own.then(|| (ordinal, self.view(ordinal, pod)))
        };
        (0..MAX_REPLICAS).filter_map(pod).collect()
    }

    /// Reads a pod, and adds the app's trouble from its sidecar's report.
    fn view(&self, ordinal: u32, pod: &Existing) -> PodView {
        let mut view = PodView::of(pod);
        // Trouble that the kubelet reports takes precedence.
        if let Some(report) = self
            .reports
            .get(&ordinal)
            .filter(|_| !view.ready && view.trouble.is_none())
        {
            view.trouble = view.app_trouble(report, self.remedy_for(ordinal));
        }
        view
    }

    /// The remedy for a differing replay that most replicas report, if it keeps every write.
    pub(crate) fn remedy(&self) -> Option<Remedy> {
        let remedies: Vec<Remedy> = self.reports.values().filter_map(Report::remedy).collect();
        let (remedy, _) = Remedy::most_reported(&remedies)?;
        (remedy != Remedy::NoCopy).then_some(remedy)
    }

    /// The service's remedy, if this replica reports that it needs one.
    pub(crate) fn remedy_for(&self, ordinal: u32) -> Option<Remedy> {
        self.reports
            .get(&ordinal)?
            .remedy()
            .and_then(|_| self.remedy())
    }

    /// The facts on which enough reports agree.
    pub fn facts(&self) -> Facts<'_> {
        let spec = &self.service.spec;
        let status = self.service.status.as_ref();
        let status = status.filter(|status| status.membership.is_some());
        let faults = status.map_or(spec.fault_tolerance, |status| status.fault_tolerance);
        let replicas = status.map_or(spec.replica_count(), |status| status.replicas);
        let answer = |ordinal: u32| (ordinal as usize, self.reports.get(&ordinal));
        let size = GroupSize::new(replicas as usize, faults as usize);
        let reports = Reports::new(size, spec.local(replicas).map(answer));
        Facts::new(
            reports,
            spec.consensus.checkpoint_interval,
            spec.is_distributed(),
        )
    }

    /// The resource's status as it was read, or an empty one.
    pub fn status(&self) -> Status {
        self.service.status.clone().unwrap_or_default()
    }

    /// The names that the service's objects have, whether or not they exist.
    pub fn names(service: &ByzantineService) -> BTreeSet<(Kind, String)> {
        let name = service.name_any();
        let mut names = BTreeSet::from([
            (Kind::ConfigMap, names::config_map(&name)),
            (Kind::ConfigMap, names::epoch_config_map(&name, 0)),
            (Kind::ConfigMap, names::enrolment_config_map(&name)),
            (Kind::Service, name.clone()),
            (Kind::PodDisruptionBudget, name.clone()),
            (Kind::NetworkPolicy, name.clone()),
        ]);
        for ordinal in service.spec.local(service.spec.replica_count()) {
            if service.spec.is_distributed() {
                names.insert((Kind::Service, names::external_peer(&name, ordinal)));
            }
            if !service.spec.service.gateways.is_empty() {
                names.insert((Kind::Service, names::gateway(&name, ordinal)));
            }
            let replica = names::replica(&name, ordinal);
            names.insert((Kind::Service, replica.clone()));
            names.insert((Kind::StatefulSet, replica));
            let claim = |name| (Kind::PersistentVolumeClaim, name);
            let claims = ClaimNames::new(&name, ordinal, service.spec.incarnation_of(ordinal));
            names.insert(claim(claims.ledger()));
            if service.spec.app.state.kind.has_volume() {
                names.insert(claim(claims.app(INITIAL_VERSION)));
            }
        }
        names
    }
}
