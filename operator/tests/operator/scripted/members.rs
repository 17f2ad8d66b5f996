//! A cluster whose sidecars reconfigure: pods start at once, enrol the keys that are awaited, and
//! order the approved successor. The operator is killed after a few writes in most reconciles.

use std::collections::{BTreeMap, BTreeSet};

use byzantine_behavior::{LATEST, LibraryVersion};
use byzantine_config::library_of;
use byzantine_operator::action::Action;
use byzantine_operator::crd::Status;
use byzantine_operator::observe::observed::Observed;
use byzantine_operator::plan::plan;
use byzantine_operator::shared::names;
use byzantine_operator::shared::object::{Existing, Kind};
use byzantine_proof::{
    Change, Configuration, Digest, HttpSettings, Member, Membership, Policy, ReplicaId, SecretKey,
    ServiceName,
};
use byzantine_resource::{Http, Spec};
use byzantine_status::{
    AdoptionDelay, BehaviorAdoption, ConfigurationStatus, DirectoryStatus, Divergence, HeldData,
    Observation, PeerStatus, Status as Report, SuccessorStatus,
};
use serde_json::{Value, json};

use super::kubelet::{self, NAME, REPLICAS, number};
use super::random::Random;
use super::story::Story;

/// The sidecar image that cannot link with those of this release.
pub(crate) const OLD: &str = "sidecar:0.3.0";

/// A sidecar image that can link with both.
pub(crate) const CURRENT: &str = "sidecar:0.4.0";

/// An image of the app that responds differently from all others.
pub(crate) const OUTVOTED: &str = "v:outvoted";

/// An image of the app with a page that differs between any two replicas.
pub(crate) const TOSSING: &str = "v:tossing";

/// The change to the current behavior version.
pub(crate) fn adoption(current: &Configuration) -> Change {
    Change::Http(HttpSettings {
        behavior: LATEST,
        ..current.http().clone()
    })
}

pub(crate) struct World {
    pub(crate) observed: Observed,
    /// All configurations so far.
    pub(crate) ordered: Vec<Configuration>,
    /// Each value of `status.change`.
    pub(crate) changes: Vec<String>,
    /// The names of the pods that the operator deleted.
    pub(crate) deleted_pods: Vec<String>,
    /// The UIDs of pods whose node has died. They end only when they are deleted by force.
    stranded: BTreeSet<String>,
    /// Whether the members admit a replica that has enrolled.
    pub(crate) admits: bool,
    /// The library that the service was created with.
    pub(crate) created_library: LibraryVersion,
    /// What the sidecars say about their apps' connections, unless it is nothing.
    pub(crate) outbound: BTreeMap<u32, byzantine_status::OutboundStatus>,
    /// What the sidecars say about purges, unless it is nothing.
    pub(crate) held_data: BTreeMap<u32, HeldData>,
    /// What keeps the sidecars from adopting the current behavior version.
    pub(crate) delay: Option<AdoptionDelay>,
    /// A replica whose app does not start beside a sidecar of this release.
    pub(crate) incompatible: Option<u32>,
    random: Random,
    made: u64,
}

impl World {
    /// A service that has served, with an edited spec.
    pub(crate) fn new(edit: impl FnOnce(&mut Spec)) -> Self {
        Self::of_version(LATEST, edit)
    }

    /// Like `new`, for a service of that behavior version. It keeps it while there is a `delay`.
    pub(crate) fn of_version(behavior: u32, edit: impl FnOnce(&mut Spec)) -> Self {
        let story = Story::new(1);
        story.change(|inner| inner.edit(|service| edit(&mut service.spec.0)));
        Self::served(story, behavior)
    }

    /// The service of a story, once it has served.
    pub(crate) fn after(story: Story) -> Self {
        Self::served(story, LATEST)
    }

    fn served(mut story: Story, behavior: u32) -> Self {
        story.until("ready", |inner| {
            (0..REPLICAS).all(|ordinal| kubelet::is_well(inner, ordinal))
        });
        let observed = story.observe(false);
        let map = observed.object(Kind::ConfigMap, &names::epoch_config_map(NAME, 0));
        let text = map.unwrap().body["data"]["membership"].as_str().unwrap();
        let membership = Membership::parse(text).unwrap();
        let mut world = Self::of(observed, membership, behavior);
        world.settle();
        world
    }

    /// A single provider that has enrolled its keys, with an edited spec.
    pub(crate) fn single(edit: impl FnOnce(&mut Spec)) -> Self {
        let mut observed = Story::new(1).observe(false);
        observed.service.spec.0.fault_tolerance = 0;
        edit(&mut observed.service.spec.0);
        let [vote, cosigner, link] =
            [1, 2, 3].map(|seed| SecretKey::from_seed(&[seed; 32]).public_key());
        let members = vec![Member {
            id: ReplicaId(0),
            vote,
            cosigner,
            link,
        }];
        let service = ServiceName::new(NAME, "default", "cluster.local").unwrap();
        let membership = Membership::new(service, 0, 0, 1, members).unwrap();
        let mut world = Self::of(observed, membership.clone(), LATEST);
        while world.observed.pods().is_empty() {
            world.run_pods();
            world.reconcile();
        }
        let owners = json!([{"controller": true, "uid": "the-service"}]);
        let (text, policy) = (membership.to_text(), Policy::of(&membership).to_string());
        let body = json!({
            "metadata": {"labels": names::labels(NAME), "ownerReferences": owners},
            "data": {"membership": text, "policy": policy},
        });
        world.put(Kind::ConfigMap, &names::epoch_config_map(NAME, 0), body);
        world.settle();
        world
    }

    fn of(observed: Observed, membership: Membership, behavior: u32) -> Self {
        let http = HttpSettings {
            behavior,
            max_body_bytes: Http::DEFAULT_MAX_BODY_BYTES,
            key_retention_ms: 3_600_000,
            drop_request_headers: Vec::new(),
            drop_response_headers: Vec::new(),
            hosts: Vec::new(),
            client_signatures: false,
        };
        Self {
            ordered: vec![Configuration::initial(membership, http)],
            observed,
            changes: Vec::new(),
            deleted_pods: Vec::new(),
            stranded: BTreeSet::new(),
            admits: true,
            created_library: LibraryVersion::LATEST,
            outbound: BTreeMap::new(),
            held_data: BTreeMap::new(),
            delay: Some(AdoptionDelay::AppNotServing),
            incompatible: None,
            random: Random::new(7),
            made: 0,
        }
    }

    pub(crate) fn spec(&mut self) -> &mut Spec {
        let metadata = &mut self.observed.service.metadata;
        metadata.generation = metadata.generation.map(|it| it + 1);
        &mut self.observed.service.spec.0
    }

    pub(crate) fn current(&self) -> &Configuration {
        self.ordered.last().unwrap()
    }

    pub(crate) fn status(&self) -> Status {
        self.observed.status()
    }

    /// The reason and message of the condition Progressing.
    pub(crate) fn progress(&self) -> (String, String) {
        let mut conditions = self.status().conditions.into_iter();
        let found = conditions.find(|it| it.type_ == "Progressing").unwrap();
        (found.reason, found.message)
    }

    pub(crate) fn has(&self, kind: Kind, name: &str) -> bool {
        self.observed.object(kind, name).is_some()
    }

    pub(crate) fn remove(&mut self, kind: Kind, name: &str) {
        self.observed.objects.remove(&(kind, name.to_owned()));
    }

    pub(crate) fn lose_volume(&mut self, ordinal: u32) {
        let plain = || names::ledger_claim(NAME, ordinal);
        let claim = self.mounted_ledger(ordinal).unwrap_or_else(plain);
        self.remove(Kind::PersistentVolumeClaim, &claim);
        self.remove(Kind::Pod, &names::pod(NAME, ordinal));
    }

    /// Stops the node of a replica's pod, which the node controller then marks as not ready.
    pub(crate) fn kill_node(&mut self, ordinal: u32) {
        let key = (Kind::Pod, names::pod(NAME, ordinal));
        let pod = self.observed.objects.get_mut(&key).unwrap();
        pod.body["spec"]["nodeName"] = json!(format!("node-{ordinal}"));
        pod.body["status"]["conditions"] = json!([
            {"type": "Ready", "status": "False"},
            {"type": "ContainersReady", "status": "True"},
        ]);
        self.stranded.insert(pod.uid().to_owned());
    }

    pub(crate) fn revive_nodes(&mut self) {
        self.stranded.clear();
    }

    fn is_stranded(&self, pod: &str) -> bool {
        let pod = self.observed.object(Kind::Pod, pod);
        pod.is_some_and(|it| self.stranded.contains(it.uid()))
    }

    /// The ledger claim that the replica's pod names.
    pub(crate) fn mounted_ledger(&self, ordinal: u32) -> Option<String> {
        let pod = self
            .observed
            .object(Kind::Pod, &names::pod(NAME, ordinal))?;
        kubelet::ledger_of(&pod.body)
    }

    /// Runs until several reconciles in a row change nothing.
    pub(crate) fn settle(&mut self) {
        let mut quiet = 0;
        for _ in 0..2000 {
            quiet = if self.step() { 0 } else { quiet + 1 };
            if quiet == 3 {
                return;
            }
        }
        panic!("it does not settle: {:#?}", self.status());
    }

    /// Runs for one second. Returns whether the operator had anything to write.
    pub(crate) fn step(&mut self) -> bool {
        self.observed.now += 1;
        self.run_pods();
        self.run_sidecars();
        self.reconcile()
    }

    /// Whether there was anything to write.
    fn reconcile(&mut self) -> bool {
        let plan = plan(&self.observed);
        let status = plan.statement.as_ref().unwrap().status.clone();
        let busy = !plan.actions.is_empty() || status != self.status();
        let writes = self.random.below(2 * plan.actions.len() + 2);
        if plan.makes_volumes() || writes > plan.actions.len() {
            if self.changes.last() != Some(&status.change) {
                self.changes.push(status.change.clone());
            }
            self.observed.service.status = Some(status);
        }
        for action in plan.actions.into_iter().take(writes) {
            match action {
                Action::Apply { object, .. } | Action::Conceal(object) => {
                    self.put(object.kind, &object.name, object.body);
                }
                Action::Delete { kind, name, .. } => {
                    let is_stranded = kind == Kind::Pod && self.is_stranded(&name);
                    let object = self.observed.objects.get_mut(&(kind, name.clone()));
                    if let Some(pod) = object.filter(|it| is_stranded && !it.is_going()) {
                        pod.body["metadata"]["deletionTimestamp"] = json!("2999-01-01T00:00:00Z");
                        continue;
                    }
                    self.remove(kind, &name);
                    self.deleted_pods
                        .extend((kind == Kind::Pod).then_some(name));
                }
            }
        }
        busy
    }

    pub(crate) fn put(&mut self, kind: Kind, name: &str, mut body: Value) {
        self.made += 1;
        let old = self
            .observed
            .object(kind, name)
            .map(|it| it.uid().to_owned());
        body["metadata"]["uid"] = json!(old.unwrap_or(format!("made-{}", self.made)));
        body["metadata"]["name"] = json!(name);
        let key = (kind, name.to_owned());
        self.observed.objects.insert(key, Existing { body });
    }

    fn ledger(&self, ordinal: u32) -> Option<&Existing> {
        let name = self.mounted_ledger(ordinal)?;
        let claim = self.observed.object(Kind::PersistentVolumeClaim, &name);
        claim.filter(|_| !self.is_stranded(&names::pod(NAME, ordinal)))
    }

    fn run_pods(&mut self) {
        for ordinal in 0..byzantine_resource::MAX_REPLICAS {
            let (name, set) = (names::pod(NAME, ordinal), names::replica(NAME, ordinal));
            let Some(set) = self.observed.object(Kind::StatefulSet, &set) else {
                self.remove(Kind::Pod, &name);
                continue;
            };
            if self.is_stranded(&name) {
                continue;
            }
            let pod = self.observed.object(Kind::Pod, &name);
            let mut body = pod
                .map_or(&set.body["spec"]["template"], |it| &it.body)
                .clone();
            body["metadata"]["ownerReferences"] = json!([{"controller": true, "uid": set.uid()}]);
            if super::architectures::has_nodes(&self.observed) {
                super::architectures::schedule(&mut body, ordinal);
            }
            self.put(Kind::Pod, &name, body.clone());
            let fails = self.incompatible == Some(ordinal) && self.has_latest(ordinal);
            let ready = if self.votes(ordinal) && !fails {
                "True"
            } else {
                "False"
            };
            let running =
                ["sidecar", "app"].map(|it| json!({"name": it, "state": {"running": {}}}));
            body["status"] = json!({
                "conditions": [{"type": "Ready", "status": ready}],
                "containerStatuses": self.ledger(ordinal).map(|_| running),
            });
            self.put(Kind::Pod, &name, body);
        }
    }

    /// Whether the replica's volume is the one that its seat was given for.
    fn votes(&self, ordinal: u32) -> bool {
        let seat = self.current().seats().get(ordinal as usize);
        seat.is_some_and(|it| self.made_for(ordinal) == Some(it.incarnation.max(1)))
    }

    fn made_for(&self, ordinal: u32) -> Option<u64> {
        let claim = self.ledger(ordinal)?;
        let incarnation = claim.annotation(names::INCARNATION_ANNOTATION);
        incarnation?.parse().ok()
    }

    fn run_sidecars(&mut self) {
        let asked = self.status().configuration.unwrap_or_default();
        for (kind, ordinals) in [
            ("joining", asked.awaited_keys),
            ("next", asked.awaited_next_keys),
        ] {
            for ordinal in ordinals {
                let wanted = self.observed.service.spec.incarnation_of(ordinal);
                let is_current = self.made_for(ordinal) == Some(wanted);
                if is_current && self.votes(ordinal) == (kind == "next") {
                    self.enrol(kind, ordinal);
                }
            }
        }
        if let Some(successor) = asked.successor.filter(|it| it.approved && self.admits) {
            let next = Configuration::parse(&successor.text).unwrap();
            if next.number() > self.current().number() {
                self.current().change_to(&next).unwrap();
                self.ordered.push(next);
            }
        }
        self.ordered.extend(super::switch::outcome(self));
        let pods = self.observed.pods().into_keys();
        let running: BTreeSet<u32> = pods.filter(|it| self.ledger(*it).is_some()).collect();
        let is_given = self.status().successor().is_some_and(|it| {
            Configuration::parse(&it.text).unwrap().number() > self.current().number()
        });
        let mut members = 0..self.status().replicas;
        let all_have_it = members.all(|it| running.contains(&it) && self.has_latest(it));
        if self.delay.is_none() && all_have_it && !is_given {
            self.adopt();
        }
        let reports = running.iter().map(|it| (*it, self.report(*it, &running)));
        self.observed.reports = reports.collect();
    }

    /// Whether the replica's sidecar knows the current behavior version.
    fn has_latest(&self, ordinal: u32) -> bool {
        let image = &self.pod(ordinal)["initContainers"][0]["image"];
        image != OLD && image != CURRENT
    }

    /// Lets the members adopt the current behavior version, unless they have it or are paused.
    pub(crate) fn adopt(&mut self) {
        let next = self.current().successor(adoption(self.current()));
        self.ordered.extend(next);
    }

    fn enrol(&mut self, kind: &str, ordinal: u32) {
        let epoch = self.status().membership.unwrap().epoch;
        let key = |purpose: &str| {
            let made_for = self.made_for(ordinal);
            let seed = format!("{kind} {ordinal} {epoch} {purpose} {made_for:?}");
            let seed = Digest::of(seed.as_bytes());
            SecretKey::from_seed(seed.as_bytes())
                .public_key()
                .to_base64()
        };
        let pin = json!({
            "incarnation": self.observed.service.spec.incarnation_of(ordinal),
            "epoch": epoch,
            "votePublicKey": key("vote"),
            "cosignerPublicKey": key("cosigner"),
            "linkPublicKey": key("link"),
        });
        self.pin(&format!("{kind}-{ordinal}"), &pin);
    }

    /// Pins the keys of epoch 0, as the enrolment server did.
    pub(crate) fn pin_genesis(&mut self) {
        let members: Vec<Member> = self.ordered[0].membership().members().to_vec();
        for member in members {
            let pin = json!({
                "incarnation": 1,
                "votePublicKey": member.vote.to_base64(),
                "cosignerPublicKey": member.cosigner.to_base64(),
                "linkPublicKey": member.link.to_base64(),
            });
            self.pin(&format!("replica-{}", member.id), &pin);
        }
    }

    fn pin(&mut self, key: &str, pin: &Value) {
        let name = names::enrolment_config_map(NAME);
        let owners = json!([{
            "apiVersion": "v1", "kind": "ByzantineService", "name": NAME,
            "controller": true, "uid": self.observed.service.metadata.uid,
        }]);
        let map = self.observed.object(Kind::ConfigMap, &name);
        let mut body = map.map_or(json!({}), |it| it.body.clone());
        body["metadata"]["ownerReferences"] = owners;
        body["data"][key] = json!(pin.to_string());
        self.put(Kind::ConfigMap, &name, body);
    }

    pub(crate) fn pod(&self, ordinal: u32) -> &Value {
        let pod = self.observed.object(Kind::Pod, &names::pod(NAME, ordinal));
        &pod.unwrap().body["spec"]
    }

    /// The app version in the file that the replica's sidecar was started with.
    pub(crate) fn label(&self, ordinal: u32) -> String {
        let file = super::sealing::config(&self.observed, ordinal);
        file["app"]["version"]
            .as_str()
            .unwrap_or("initial")
            .to_owned()
    }

    /// What a sidecar says about a conversion, which only a replica with paths to compare can be.
    fn conversion(&self, replica: u32) -> Option<DirectoryStatus> {
        if self.observed.service.spec.rollout.compare_paths.is_empty() {
            return None;
        }
        let file = super::sealing::config(&self.observed, replica);
        let label = &file["app"]["version"];
        let is_open = file.get("directory")?["confirmedConversion"] != *label;
        serde_json::from_value(json!({"unconfirmedConversion": is_open.then_some(label)})).ok()
    }

    fn report(&self, replica: u32, running: &BTreeSet<u32>) -> Report {
        let is_old = self.pod(replica)["initContainers"][0]["image"] == OLD;
        let adopts = self.has_latest(replica) && self.current().http().behavior != LATEST;
        let peers = running.iter().filter(|it| self.votes(**it));
        let peer = |replica: &u32| PeerStatus {
            replica: number(*replica),
            connected: true,
            executed_sequence: 100,
            view: 0,
        };
        let runs = |image: &'static str| {
            let all = running.iter();
            all.filter(move |it| self.pod(**it)["containers"][0]["image"] == image)
        };
        let charge = |replica: &u32| -> Observation {
            serde_json::from_value(json!({"kind": "wrong-answer", "replica": replica})).unwrap()
        };
        let divergence = |replica: &u32| Divergence {
            replica: number(*replica),
            sequence: 100,
            settled: true,
            ..Divergence::default()
        };
        Report {
            replica: number(replica),
            executed_sequence: 100,
            peers: peers.map(peer).collect(),
            behavior: self.current().http().behavior,
            library: library_of(&self.label(replica), self.created_library).number(),
            behavior_adoption: adopts.then(|| BehaviorAdoption {
                target: LATEST,
                delay: self.delay.unwrap_or(AdoptionDelay::CatchingUp),
            }),
            divergences: runs(OUTVOTED)
                .chain(runs(TOSSING))
                .map(divergence)
                .collect(),
            observations: runs(OUTVOTED).map(charge).collect(),
            configuration: Some(ConfigurationStatus {
                number: self.current().number(),
                start: 90,
                member: self.votes(replica),
                successor: self.status().successor().map(|it| SuccessorStatus {
                    digest: Digest::of(it.text.as_bytes()).to_string(),
                    ..SuccessorStatus::default()
                }),
                text: self.current().to_text(),
                ..ConfigurationStatus::default()
            }),
            app_version: Some(super::switch::report(self, replica)),
            held: (!is_old).then(|| self.held_data.get(&replica).cloned().unwrap_or_default()),
            fingerprint: super::sealing::fingerprint(&self.observed, replica),
            directory: self.conversion(replica),
            outbound: self.outbound.get(&replica).cloned(),
            ..Report::default()
        }
    }
}
