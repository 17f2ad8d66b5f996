//! A recovery on Kubernetes, as the pod of one replica carries it out for `byz recover`.
//!
//! Every member continues on a new volume. The old one gains only a copy of the app's files, until
//! its keys are erased.

use std::fs;
use std::io::BufRead;
use std::path::{Path, PathBuf};

use byzantine_base::error::SidecarError;
use byzantine_config::Config;
use byzantine_proof::{Digest, Membership, ReplicaId};
use byzantine_status::{RecoveryPlan, RecoveryRequest};
use byzantine_store::archive;
use byzantine_store::configurations::Configurations;
use byzantine_store::keystore::{KEYS, Keystore, NEXT_KEYS};

use super::error::{failed, refused};
use super::{MAX_REPORT_BYTES, Plan, Report, Result, Service, Site, Survivor};
use super::{agreement, files, install};

/// On the new volume: the request that it was prepared for, until it is complete.
const PREPARED_FOR: &str = "recovery-request";

const MEMBERSHIP: &str = "membership";

/// What a `Directory` app's snapshots start from, if the app was adopted.
const SEED: &str = "seed";

/// The longest first line of a request.
const MAX_LINE_BYTES: u64 = 4 << 20;

/// The directories of a pod.
pub struct Pod {
    /// The replica's volume, an unpacked backup, or an empty directory.
    pub old: PathBuf,
    /// The new volume, on which the member continues.
    pub new: PathBuf,
    /// Lasts as long as the pod. `survivor-I` in it is a copy of replica I's data directory.
    pub scratch: PathBuf,
}

/// A request with the reports that follow it.
struct Case {
    request: RecoveryRequest,
    reports: Vec<Report>,
}

impl Pod {
    /// Generates the member's keys on the new volume, and returns its report.
    pub fn inspect(&self, input: impl BufRead) -> Result<Vec<u8>> {
        let case = Case::read(input)?;
        let (earlier, site) = (case.site(&self.old), case.site(&self.new));
        for keys in [earlier.keys.clone(), earlier.keys.join(NEXT_KEYS)] {
            // It fails if they are gone, and the report then says so.
            let _ = Keystore::withhold_from_group(&keys);
        }
        let copy = self.scratch.join("opened");
        let mut found = Survivor::open(&self.service(&case)?, &earlier.data, &copy)?;
        if let Ok(survivor) = &mut found {
            survivor.keep_files(&self.config(&case)?)?;
        }
        Ok(Report::inspect_moving(&earlier, &site, &found)?.encode())
    }

    /// Reads the case from `input`, and returns a summary of the recovery that would follow.
    pub fn plan(&self, input: impl BufRead) -> Result<RecoveryPlan> {
        let plan = self.decide(&Case::read(input)?)?;
        let (mut summary, next) = (RecoveryPlan::default(), plan.chain().current());
        summary.text = plan.to_string();
        summary.digest = plan.digest().to_string();
        summary.may_lose = plan.may_lose();
        summary.renews_randomness = plan.renews_randomness();
        summary.sources = plan.sources.iter().map(|(id, _)| id.0).collect();
        summary.members = next.membership().n();
        summary.configuration = next.number();
        Ok(summary)
    }

    /// Builds the member's data on the new volume, from the survivors that the plan names.
    pub fn prepare(&self, input: impl BufRead, digest: Digest) -> Result<()> {
        let case = Case::read(input)?;
        let (plan, site) = (self.accepted(&case, digest)?, case.site(&self.new));
        if plan.member(site.replica).is_ok() {
            let survivors = self.survivors(&case, &plan)?;
            install::prepare(&plan, &site, &survivors.iter().collect::<Vec<_>>())?;
            self.copy_seed()?;
        }
        let path = self.new.join(PREPARED_FOR);
        byzantine_files::write_atomically(&path, &case.encode()).map_err(failed(&path))?;
        files::sync_all(&self.new)
    }

    /// Rule 73: erases the old keys, and makes the new volume that of a member. It can be repeated.
    pub fn complete(&self, digest: Digest) -> Result<()> {
        let path = self.new.join(PREPARED_FOR);
        let accepted = Configurations::new(&self.new.join("keys")).accepted()?;
        if !path.exists() && accepted.contains(&digest) {
            return Ok(());
        }
        let stored = fs::File::open(&path).map_err(failed(&path))?;
        let case = Case::read(std::io::BufReader::new(stored))?;
        let plan = self.accepted(&case, digest)?;
        let (earlier, site) = (case.site(&self.old), case.site(&self.new));
        let _stopped = files::lock_out_sidecar(&earlier.data)?;
        if plan.member(site.replica).is_err() {
            // A replica that was joining stays on its volume, and follows the recovered log.
            files::create(&earlier.keys)?;
            return Ok(Configurations::new(&earlier.keys).accept(&[digest])?);
        }
        for name in KEYS.into_iter().chain([NEXT_KEYS]) {
            files::remove(&earlier.keys.join(name))?;
        }
        files::sync_all(&self.old)?;
        // It fails before the first completion, which then has no need of it.
        let _ = Keystore::withhold_from_group(&site.keys);
        install::complete(&plan, &site)?;
        // A new volume had nothing to set aside.
        files::remove(&site.data.join(plan.aside()))?;
        files::write(&self.new.join(MEMBERSHIP), &case.request.membership)?;
        files::remove(&path)?;
        files::sync_all(&self.new)
    }

    /// With the paths of the replica's own pod. This one has only the app's volume at the same path.
    fn config(&self, case: &Case) -> Result<Config> {
        let settings = files::Scratch::new(&self.scratch.join("configuration"))?;
        let file = settings.path().join("sidecar.yaml");
        files::write(&file, &case.request.config)?;
        let config = Config::load_for(&file, Some(case.request.replica));
        Ok(config.map_err(SidecarError::from)?)
    }

    /// The volume of a lost replica has no pins, so those of the reports stand in for them.
    fn service(&self, case: &Case) -> Result<Service> {
        let (request, place) = (&case.request, self.scratch.join("settings"));
        let (_settings, mut config) = (files::Scratch::new(&place)?, self.config(case)?);
        for (name, text) in agreement::pins(&case.reports, &[])? {
            files::write(&place.join(name), &text)?;
        }
        (config.keys, config.data) = (place.clone(), place);
        let first = Membership::parse(&request.membership).map_err(|_| malformed())?;
        let accepted = request.accepted.iter().map(|it| Digest::from_hex(it));
        let accepted = accepted.collect::<Option<Vec<_>>>().ok_or_else(malformed)?;
        Ok(Service {
            incarnations: request.incarnations.clone(),
            ..Service::configured(&config, first)?.accepting(accepted)
        })
    }

    fn decide(&self, case: &Case) -> Result<Plan> {
        Plan::decide(&self.service(case)?, case.reports.clone())
    }

    fn accepted(&self, case: &Case, digest: Digest) -> Result<Plan> {
        let plan = self.decide(case)?;
        (plan.digest() == digest).then_some(plan).ok_or_else(|| {
            let why = format!("replica {} arrives at another plan", case.request.replica);
            refused(why, "wait until all replicas have the same HTTP settings")
        })
    }

    fn survivors(&self, case: &Case, plan: &Plan) -> Result<Vec<Survivor>> {
        let service = self.service(case)?;
        let open = |(id, name): &(ReplicaId, String)| {
            let copy = self.scratch.join(format!("opened-{id}"));
            let found = if id.0 == case.request.replica {
                Survivor::open(&service, &case.site(&self.old).data, &copy)
            } else {
                let data = self.scratch.join(format!("survivor-{id}"));
                Survivor::consume(&service, &data, &copy)
            };
            found?.map_err(|why| refused(format!("cannot use {name}: {why}"), "try again"))
        };
        let (own, mut sources) = (ReplicaId(case.request.replica), plan.sources.clone());
        let has_own_files = plan.copies.of(own).is_some_and(|(donor, _)| donor == own);
        if has_own_files && sources.iter().all(|(id, _)| *id != own) {
            sources.push((own, format!("replica {own}")));
        }
        sources.iter().map(open).collect()
    }

    /// The other members fetch it from those that have it.
    fn copy_seed(&self) -> Result<()> {
        let [from, to] = [&self.old, &self.new].map(|it| it.join(SEED));
        if !from.is_dir() {
            return Ok(());
        }
        files::remove(&to)?;
        files::create(&to)?;
        archive::copy(&from, &to).map_err(failed(&from))
    }
}

impl Case {
    fn read(mut input: impl BufRead) -> Result<Self> {
        let mut line = Vec::new();
        let read = std::io::Read::take(&mut input, MAX_LINE_BYTES).read_until(b'\n', &mut line);
        let request = read.ok().and_then(|_| serde_json::from_slice(&line).ok());
        let request: RecoveryRequest = request.ok_or_else(malformed)?;
        let report = |length: &u64| {
            let length = usize::try_from(*length.min(&MAX_REPORT_BYTES));
            let mut bytes = vec![0; length.map_err(|_| malformed())?];
            input.read_exact(&mut bytes).map_err(|_| malformed())?;
            Report::decode(&bytes)
        };
        let reports = request.reports.iter().map(report).collect::<Result<_>>()?;
        Ok(Self { request, reports })
    }

    fn encode(&self) -> Vec<u8> {
        let mut bytes = format!("{}\n", serde_json::json!(self.request)).into_bytes();
        bytes.extend(self.reports.iter().flat_map(Report::encode));
        bytes
    }

    /// As the operator configures them.
    fn site(&self, volume: &Path) -> Site {
        let replica = ReplicaId(self.request.replica);
        Site::new(replica, volume.join("keys"), volume.join("data"))
    }
}

fn malformed() -> super::RecoveryError {
    let next = "use the byz of the sidecar's release";
    refused("the request is malformed or incomplete", next)
}
