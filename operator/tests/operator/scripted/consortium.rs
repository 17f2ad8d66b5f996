//! Two clusters with one operator each, whose sidecars form one service. A successor is ordered
//! once the operators of a quorum of running members approve the same text.

use std::collections::{BTreeMap, BTreeSet};

use byzantine_operator::action::Action;
use byzantine_operator::crd::Status;
use byzantine_operator::observe::observed::Observed;
use byzantine_operator::plan::plan;
use byzantine_operator::shared::names;
use byzantine_operator::shared::object::{Existing, Kind};
use byzantine_proof::{
    Configuration, Digest, HttpSettings, Member, Membership, ReplicaId, SecretKey,
};
use byzantine_resource::{Http, MAX_REPLICAS, Spec};
use byzantine_status::{
    AppVersionStatus, ConfigurationStatus, EnrolmentStatus, PeerStatus, Status as Report,
    VersionPhase,
};
use serde_json::{Value, json};

use super::kubelet::NAME;
use super::kubelet::number;
use super::story::Story;
use super::{sealing, switch};

/// One cluster.
pub(crate) struct Site {
    pub(crate) observed: Observed,
    /// The content of its randomness Secret.
    pub(crate) secret: Option<String>,
    /// Whether its replicas are cut off from the other cluster.
    pub(crate) isolated: bool,
    /// The pods that its operator deleted.
    pub(crate) deleted_pods: Vec<String>,
    /// The keys on each ledger volume, and the next ones.
    keys: BTreeMap<u32, (Member, Option<Member>)>,
    made: u64,
}

pub(crate) struct Consortium {
    pub(crate) sites: [Site; 2],
    pub(crate) current: Option<Configuration>,
}

impl Consortium {
    /// Two resources as they are first applied: each lists these ordinals, without keys.
    pub(crate) fn new(remote: [&[u32]; 2]) -> Self {
        let sites = [Site::new("east", remote[0]), Site::new("west", remote[1])];
        let mut consortium = Self {
            sites,
            current: None,
        };
        consortium.settle();
        consortium
    }

    /// A running service.
    pub(crate) fn started(remote: [&[u32]; 2]) -> Self {
        let mut consortium = Self::new(remote);
        let secret = consortium.sites[0].secret.clone();
        consortium.sites[1].secret = secret;
        consortium.settle();
        consortium.exchange();
        consortium
    }

    /// Copies the other cluster's `status.localMembers` into `spec.members`.
    pub(crate) fn copy_to(&mut self, site: usize) {
        let entries = json!(self.sites[1 - site].status().local_members);
        self.sites[site].spec().members = serde_json::from_value(entries).unwrap();
        self.settle();
    }

    pub(crate) fn exchange(&mut self) {
        self.copy_to(0);
        self.copy_to(1);
    }

    pub(crate) fn edit(&mut self, site: usize, edit: impl FnOnce(&mut Spec)) {
        edit(self.sites[site].spec());
        self.settle();
    }

    pub(crate) fn number(&self) -> u64 {
        self.current.as_ref().unwrap().number()
    }

    /// Runs until several rounds in a row change nothing.
    pub(crate) fn settle(&mut self) {
        let mut quiet = 0;
        for _ in 0..500 {
            self.order();
            let voting = self.sites.each_ref().map(|it| self.voting(it));
            let isolated = self.sites.iter().any(|it| it.isolated);
            quiet += 1;
            for (place, site) in self.sites.iter_mut().enumerate() {
                let mut linked = voting[place].clone();
                linked.extend(voting[1 - place].iter().filter(|_| !isolated));
                site.run(self.current.as_ref(), &linked);
                quiet = if site.reconcile() { 0 } else { quiet };
            }
            if quiet == 4 {
                return;
            }
        }
        let statuses = self.sites.each_ref().map(Site::status);
        panic!("it does not settle: {statuses:#?}");
    }

    fn voting(&self, site: &Site) -> BTreeSet<u32> {
        let current = self.current.as_ref().filter(|_| site.genesis().is_some());
        let running = site.running().into_iter();
        running.filter(|it| site.is_member(*it, current)).collect()
    }

    fn order(&mut self) {
        let Some(current) = &self.current else {
            let genesis = self.sites.iter().find_map(Site::genesis);
            self.current = genesis.map(|it| Configuration::initial(it, default_http()));
            return;
        };
        if let Some(switch) = current.switch() {
            let reports = self
                .sites
                .iter()
                .flat_map(|it| it.observed.reports.values());
            let versions = reports.filter_map(|it| it.app_version.as_ref());
            let loaded = versions.filter(|it| it.label == switch.version);
            if loaded.count() >= current.membership().order_quorum() {
                self.current = current.successor(switch::resumption(switch)).ok();
            }
            return;
        }
        let mut approvals: BTreeMap<String, usize> = BTreeMap::new();
        for site in &self.sites {
            if let Some(successor) = site.status().successor().filter(|it| it.approved) {
                *approvals.entry(successor.text.clone()).or_default() += self.voting(site).len();
            }
        }
        approvals.retain(|_, count| *count >= current.membership().order_quorum());
        let approved = approvals.keys().map(|it| Configuration::parse(it).unwrap());
        if let Some(next) = approved.rev().find(|it| current.change_to(it).is_ok()) {
            self.current = Some(next);
        }
    }
}

fn default_http() -> HttpSettings {
    HttpSettings {
        behavior: HttpSettings::LATEST_BEHAVIOR,
        max_body_bytes: Http::DEFAULT_MAX_BODY_BYTES,
        key_retention_ms: 3_600_000,
        drop_request_headers: Vec::new(),
        drop_response_headers: Vec::new(),
        hosts: Vec::new(),
        client_signatures: false,
    }
}

impl Site {
    fn new(namespace: &str, remote: &[u32]) -> Self {
        let mut observed = Story::new(1).observe(false);
        observed.service.metadata.namespace = Some(namespace.to_owned());
        let other = if namespace == "east" { "west" } else { "east" };
        let address = |it: &u32| format!("{NAME}-{it}-peer.{other}.svc:15081");
        let entry = |it: &u32| json!({"ordinal": it, "address": address(it)});
        let spec = &mut observed.service.spec.0;
        spec.members = serde_json::from_value(remote.iter().map(entry).collect()).unwrap();
        spec.proofs.namespace = Some("consortium".to_owned());
        Self {
            observed,
            secret: None,
            isolated: false,
            deleted_pods: Vec::new(),
            keys: BTreeMap::new(),
            made: 0,
        }
    }

    pub(crate) fn spec(&mut self) -> &mut Spec {
        let metadata = &mut self.observed.service.metadata;
        metadata.generation = Some(metadata.generation.unwrap_or_default() + 1);
        &mut self.observed.service.spec.0
    }

    pub(crate) fn status(&self) -> Status {
        self.observed.status()
    }

    /// `REASON: MESSAGE` of a condition.
    pub(crate) fn says(&self, kind: &str) -> String {
        let mut conditions = self.status().conditions.into_iter();
        let found = conditions.find(|it| it.type_ == kind);
        found.map_or_else(String::new, |it| format!("{}: {}", it.reason, it.message))
    }

    pub(crate) fn spec_of(&self, kind: Kind, name: &str) -> &Value {
        &self.observed.object(kind, name).unwrap().body["spec"]
    }

    pub(crate) fn names(&self, kind: Kind) -> Vec<&str> {
        self.observed.all(kind).map(Existing::name).collect()
    }

    pub(crate) fn genesis(&self) -> Option<Membership> {
        let name = names::epoch_config_map(NAME, 0);
        let map = self.observed.object(Kind::ConfigMap, &name)?;
        Membership::parse(map.body["data"]["membership"].as_str()?).ok()
    }

    pub(crate) fn lose_volume(&mut self, ordinal: u32) {
        let name = names::ledger_claim(NAME, ordinal);
        let claim = (Kind::PersistentVolumeClaim, name);
        self.observed.objects.remove(&claim);
        self.keys.remove(&ordinal);
    }

    fn has_ledger(&self, ordinal: u32) -> bool {
        let pod = self.observed.object(Kind::Pod, &names::pod(NAME, ordinal));
        let name = pod.and_then(|it| super::kubelet::ledger_of(&it.body));
        name.is_some_and(|it| {
            self.observed
                .object(Kind::PersistentVolumeClaim, &it)
                .is_some()
        })
    }

    fn running(&self) -> Vec<u32> {
        let pods = self.observed.pods().into_keys();
        let runs = |it: &u32| self.secret.is_some() && self.has_ledger(*it);
        pods.filter(runs).collect()
    }

    fn is_member(&self, ordinal: u32, current: Option<&Configuration>) -> bool {
        let pair = self.keys.get(&ordinal).zip(current);
        pair.is_some_and(|((keys, next), current)| {
            let listed = current.membership().member(keys.id);
            listed.is_some_and(|it| it == keys || Some(it) == next.as_ref())
        })
    }

    /// One step of the kubelet and the sidecars.
    fn run(&mut self, current: Option<&Configuration>, linked: &BTreeSet<u32>) {
        self.observed.now += 5;
        let current = current.filter(|_| self.genesis().is_some());
        for ordinal in 0..MAX_REPLICAS {
            self.run_pod(ordinal, linked.contains(&ordinal));
        }
        let running = self.running();
        for ordinal in &running {
            self.enrol(*ordinal, current);
        }
        let report = |it: u32| (it, self.report(it, current, linked));
        self.observed.reports = running.into_iter().map(report).collect();
    }

    fn run_pod(&mut self, ordinal: u32, is_ready: bool) {
        let (name, set) = (names::pod(NAME, ordinal), names::replica(NAME, ordinal));
        let Some(set) = self.observed.object(Kind::StatefulSet, &set) else {
            self.observed.objects.remove(&(Kind::Pod, name));
            return;
        };
        let pod = self.observed.object(Kind::Pod, &name);
        let body = pod.map_or(&set.body["spec"]["template"], |it| &it.body);
        let mut body = body.clone();
        body["metadata"]["ownerReferences"] = json!([{"controller": true, "uid": set.uid()}]);
        let running = ["sidecar", "app"].map(|it| json!({"name": it, "state": {"running": {}}}));
        body["status"] = json!({
            "conditions": [{"type": "Ready", "status": if is_ready { "True" } else { "False" }}],
            "containerStatuses": self.running().contains(&ordinal).then_some(running),
        });
        self.put(Kind::Pod, &name, body);
    }

    fn new_keys(&mut self, ordinal: u32) -> Member {
        self.made += 1;
        let key = |purpose: &str| {
            let seed = format!("{ordinal} {} {purpose}", self.made);
            SecretKey::from_seed(Digest::of(seed.as_bytes()).as_bytes()).public_key()
        };
        Member {
            id: ReplicaId(u8::try_from(ordinal).unwrap()),
            vote: key("vote"),
            cosigner: key("cosigner"),
            link: key("link"),
        }
    }

    fn enrol(&mut self, ordinal: u32, current: Option<&Configuration>) {
        let epoch = current.map(|it| it.membership().epoch());
        let asked = self.status().configuration.unwrap_or_default();
        if !self.keys.contains_key(&ordinal) {
            let keys = self.new_keys(ordinal);
            let kind = epoch.map_or("replica", |_| "joining");
            self.pin(kind, &keys, epoch);
            self.keys.insert(ordinal, (keys, None));
        } else if asked.awaited_next_keys.contains(&ordinal) && self.keys[&ordinal].1.is_none() {
            let next = self.new_keys(ordinal);
            self.pin("next", &next, epoch);
            self.keys.get_mut(&ordinal).unwrap().1 = Some(next);
        }
    }

    fn pin(&mut self, kind: &str, keys: &Member, epoch: Option<u64>) {
        let pin = json!({
            "incarnation": self.observed.service.spec.incarnation_of(keys.id.0.into()),
            "epoch": epoch,
            "votePublicKey": keys.vote.to_base64(),
            "cosignerPublicKey": keys.cosigner.to_base64(),
            "linkPublicKey": keys.link.to_base64(),
        });
        let name = names::enrolment_config_map(NAME);
        let map = self.observed.object(Kind::ConfigMap, &name);
        let mut body = map.map_or(json!({}), |it| it.body.clone());
        body["metadata"]["ownerReferences"] = json!([{
            "apiVersion": "v1", "kind": "ByzantineService", "name": NAME,
            "controller": true, "uid": "the-service",
        }]);
        body["data"][format!("{kind}-{}", keys.id)] = json!(pin.to_string());
        self.put(Kind::ConfigMap, &name, body);
    }

    fn report(
        &self,
        replica: u32,
        current: Option<&Configuration>,
        linked: &BTreeSet<u32>,
    ) -> Report {
        let peer = |other: &u32| PeerStatus {
            replica: number(*other),
            connected: true,
            executed_sequence: 100,
            view: 0,
        };
        let secret = self.secret.as_deref().unwrap();
        let mut parts = json!({"secret": secret, "start": "7", "state": "a", "http": "b"});
        let is_rotating = self.observed.service.spec.app.secret_generation > 0;
        let version = is_rotating.then(|| self.version(replica, &mut parts));
        let others = linked.iter().filter(|it| **it != replica);
        Report {
            replica: number(replica),
            behavior: byzantine_behavior::LATEST,
            executed_sequence: 100,
            peers: others.map(peer).collect(),
            enrolment: current.is_none().then(EnrolmentStatus::default),
            configuration: current.map(|it| ConfigurationStatus {
                number: it.number(),
                start: 90,
                member: self.is_member(replica, current),
                successor: None,
                text: it.to_text(),
                ..ConfigurationStatus::default()
            }),
            fingerprint: serde_json::from_value(parts).unwrap(),
            app_version: version,
            held: Some(byzantine_status::HeldData::default()),
            ..Report::default()
        }
    }

    /// The app's version in a rotation, which is always ready for the next step.
    fn version(&self, replica: u32, fingerprint: &mut Value) -> AppVersionStatus {
        let file = sealing::config(&self.observed, replica);
        let label = file["app"]["version"].as_str();
        for (part, value) in sealing::fingerprint(&self.observed, replica) {
            if part != "secret" || label.is_some() {
                fingerprint[part] = json!(value);
            }
        }
        AppVersionStatus {
            label: label.unwrap_or("initial").to_owned(),
            phase: label.map_or(VersionPhase::Paused, |_| VersionPhase::Passed),
            snapshot: Some("ab".to_owned()),
            ..AppVersionStatus::default()
        }
    }

    /// Whether there was anything to write.
    fn reconcile(&mut self) -> bool {
        let plan = plan(&self.observed);
        let status = plan.statement.unwrap().status;
        let mut busy = status != self.status();
        self.observed.service.status = Some(status);
        for action in plan.actions {
            busy |= !matches!(action, Action::Conceal(_));
            match action {
                Action::Apply { object, .. } => self.put(object.kind, &object.name, object.body),
                Action::Conceal(object) if object.name != names::secret(NAME) => {
                    self.put(object.kind, &object.name, object.body);
                }
                Action::Conceal(_) => {
                    let own = self.observed.service.namespace_name();
                    self.secret.get_or_insert(own);
                }
                Action::Delete { kind, name, .. } => {
                    self.observed.objects.remove(&(kind, name.clone()));
                    self.deleted_pods
                        .extend((kind == Kind::Pod).then_some(name));
                }
            }
        }
        busy
    }

    fn put(&mut self, kind: Kind, name: &str, mut body: Value) {
        self.made += 1;
        let old = self.observed.object(kind, name);
        let uid = old.map_or(format!("made-{}", self.made), |it| it.uid().to_owned());
        body["metadata"]["uid"] = json!(uid);
        body["metadata"]["name"] = json!(name);
        let key = (kind, name.to_owned());
        self.observed.objects.insert(key, Existing { body });
    }
}
