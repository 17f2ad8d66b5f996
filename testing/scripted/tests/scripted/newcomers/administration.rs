//! What `byz reconfigure`, `byz online-backup` and `byz recover` do to the files of a service.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use byzantine_harness::{Client, backups};
use byzantine_maintenance::backup::{Identities, unpack};
use byzantine_maintenance::recover::{self, Plan, Report, Site, Survivor};
use byzantine_proof::{Change, Configuration, Membership, Policy, ReplicaId};
use byzantine_scripted::Service;
use byzantine_status::{BackupMessage, BackupReport, BackupRequest, Status};
use byzantine_store::behavior_record;
use byzantine_store::configurations::Configurations;
use byzantine_store::keystore::Keystore;
use tokio::time::sleep;

use crate::restart_points::reports;

pub(super) struct Backup {
    pub(super) report: BackupReport,
    bytes: Vec<u8>,
}

fn client_of(service: &Service, members: &Membership) -> Client {
    let gateways = service.replicas().map(|replica| service.gateway(replica));
    Client::new(gateways.collect(), Policy::of(members))
}

/// Replaces a replica by one without data. Returns a client of the new epoch, once that has begun.
pub(super) async fn replace(service: &mut Service, replica: u8) -> Client {
    service.kill_replicas([replica]).await;
    fs::remove_dir_all(service.replica_directory(replica)).unwrap();
    let (config, old) = (service.config(replica), service.membership().clone());
    let mut members = old.members().to_vec();
    let keys = Keystore::generate(&config.keys).unwrap();
    members[usize::from(replica)] = keys.member(ReplicaId(replica));
    let members = Membership::new(old.service().clone(), 1, 1, 3, members).unwrap();
    let behavior = behavior_record::read(&service.data()).unwrap().unwrap();
    let first = Configuration::initial(old, behavior.http_settings(&config.http));
    let mut seats = first.seats().to_vec();
    seats[usize::from(replica)].incarnation += 1;
    let next = first.successor(Change::Members(members.clone(), seats));
    let next = next.unwrap();
    for member in service.replicas().filter(|member| *member != replica) {
        let configurations = Configurations::new(&service.config(member).keys);
        configurations.approve(&next).unwrap();
    }
    service.spawn();
    let has_joined = |status: &Status| {
        let own = status.configuration.as_ref();
        status.ready && own.is_some_and(|own| own.epoch == 1 && own.member)
    };
    for member in service.replicas() {
        reports(service, member, has_joined).await;
    }
    client_of(service, &members)
}

pub(super) async fn back_up(service: &Service, replica: u8) -> Backup {
    let mut stream = UnixStream::connect(service.config(replica).data.join("backup.sock")).unwrap();
    let request = BackupRequest {
        recipients: vec![backups::recipient()],
        ..BackupRequest::default()
    };
    writeln!(stream, "{}", serde_json::to_string(&request).unwrap()).unwrap();
    // The sidecar serves the connection on a thread, which waits for the executor in real time.
    let reading = std::thread::spawn(|| receive(stream));
    while !reading.is_finished() {
        std::thread::sleep(Duration::from_millis(1));
        sleep(Duration::from_millis(10)).await;
    }
    reading.join().unwrap()
}

fn receive(stream: UnixStream) -> Backup {
    let (mut response, mut bytes) = (BufReader::new(stream), Vec::new());
    loop {
        let mut line = String::new();
        response.read_line(&mut line).unwrap();
        match serde_json::from_str(&line).unwrap() {
            BackupMessage::Data(length) => {
                let mut data = (&mut response).take(length);
                data.read_to_end(&mut bytes).unwrap();
            }
            BackupMessage::Progress(..) => {}
            BackupMessage::Done(report) => return Backup { report, bytes },
            BackupMessage::Failed(why) => panic!("{why}"),
        }
    }
}

/// Destroys all replicas, and starts them from a backup. Returns a client of the new epoch.
pub(super) async fn restore(service: &mut Service, backup: &Backup) -> Client {
    service.kill_everything().await;
    let identity = fs::read_to_string(backups::identity()).unwrap();
    let (identities, plain) = (
        Identities::parse(&identity).unwrap(),
        service.data().join("plain"),
    );
    let unpacked = unpack(&backup.bytes[..], &identities, &service.policy(), &plain).unwrap();
    assert_eq!(unpacked.uncertified, backup.report.uncertified);
    for replica in service.replicas() {
        fs::remove_dir_all(service.replica_directory(replica)).unwrap();
        fs::create_dir(service.replica_directory(replica)).unwrap();
    }
    let own = service.config(unpacked.replica.0);
    fs::rename(plain.join("keys"), own.keys).unwrap();
    fs::rename(plain.join("data"), own.data).unwrap();
    recover_all(service)
}

/// Destroys these replicas, and starts all from the others' data. Returns a client of the new epoch.
pub(super) async fn recover_without(service: &mut Service, lost: &[u8]) -> Client {
    service.kill_everything().await;
    for replica in lost {
        fs::remove_dir_all(service.replica_directory(*replica)).unwrap();
    }
    recover_all(service)
}

fn recover_all(service: &mut Service) -> Client {
    let known = recover::Service::configured(&service.config(0), service.membership().clone());
    let (known, mut sites) = (known.unwrap(), Vec::new());
    let (mut survivors, mut reports) = (Vec::new(), Vec::new());
    for replica in service.replicas() {
        let config = service.config(replica);
        let scratch = service.data().join(format!("copy-{replica}"));
        let mut found = Survivor::open(&known, &config.data, &scratch).unwrap();
        if let Ok(survivor) = &mut found {
            survivor.keep_files(&config).unwrap();
        }
        let site = Site::new(ReplicaId(replica), config.keys, config.data);
        reports.push(Report::inspect(&site, &found).unwrap());
        survivors.extend(found);
        sites.push(site);
    }
    let plan = Plan::decide(&known, reports).unwrap();
    for site in &sites {
        recover::prepare(&plan, site, &survivors.iter().collect::<Vec<_>>()).unwrap();
    }
    for site in &sites {
        recover::complete(&plan, site).unwrap();
    }
    drop(survivors);
    service.spawn();
    client_of(service, plan.chain().current().membership())
}
