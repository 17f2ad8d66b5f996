//! Finds the survivors' volumes, and checks that a recovery can use them.

use std::collections::BTreeMap;

use byzantine_cli_base::output;
use byzantine_resource::names;
use serde_json::Value;

use super::Task;
use super::pods::Layout;
use crate::error::CliError;
use crate::kubernetes::kubectl::{
    REPLICA_LABEL, SERVICE_LABEL, STOPPED, admitted_incarnation, failure, has_condition, items,
    mounts, name_of,
};
use crate::kubernetes::volumes::copy_pods::COPY_LABEL;
use crate::kubernetes::volumes::objects::{has_ended, is_being_deleted};
use crate::kubernetes::volumes::replica_setup::{AppVolume, ReplicaSetup, wanted_incarnation};
use crate::kubernetes::volumes::{placement, secrets};

/// Chooses the old claims to read and the new ones to create. The replicas in `without` count as
/// lost.
pub(super) async fn layout(
    task: Task<'_>,
    resource: &Value,
    setup: &ReplicaSetup,
    without: &[usize],
) -> Result<Layout, CliError> {
    let (kubectl, name) = (task.kubectl, task.name);
    check_resource(resource)?;
    let all = kubectl.get(&["persistentvolumeclaims"]).await?;
    let all: Vec<_> = items(&all["items"]).cloned().collect();
    let mut claims = all.clone();
    claims.retain(|it| it["metadata"]["labels"][SERVICE_LABEL] == name);
    let members = resource["status"]["replicas"].as_u64().unwrap_or_default();
    let members = usize::try_from(members).unwrap_or(usize::MAX);
    // The members may have admitted a replica that the status does not count yet.
    let known = members.max(setup.templates().len());
    let last = (members..known).rfind(|it| !ledgers(name, &claims, *it).is_empty());
    let count = last.map_or(members, |it| it + 1);
    if let Some(unknown) = without.iter().find(|it| **it >= count) {
        let next = format!("give a number from 0 to {}", count.saturating_sub(1));
        return Err(failure(format!("{name} has no replica {unknown}"), next));
    }
    let mut layout = Layout::default();
    for ordinal in 0..count {
        let own = ledgers(name, &claims, ordinal);
        let admitted = admitted_incarnation(resource, ordinal).max(1);
        let used = [admitted, wanted_incarnation(resource, ordinal)];
        // The claims of earlier attempts still exist, so their names cannot be used again.
        let named = ledgers(name, &all, ordinal).into_iter().map(|it| it.0);
        let used = used.into_iter().chain(named);
        let highest = used.fold(setup.record().incarnation(ordinal), u64::max);
        layout.incarnations.push(highest + 1);
        if let Some(claim) = survivor(&own, admitted).filter(|_| !without.contains(&ordinal)) {
            check_claim(claim, ordinal)?;
            layout.survivors.insert(ordinal, name_of(claim).to_owned());
        }
    }
    if layout.survivors.is_empty() {
        return Err(failure(
            format_args!("no ledger volume of {name} is left"),
            "bind one again, or restore an online backup into an empty namespace with --backup",
        ));
    }
    setup.check(count)?;
    check_secrets(task, resource).await?;
    let obstacles = mount_obstacles(task, setup, layout.survivors.clone()).await?;
    refuse_unmountable(&obstacles)?;
    if resource["spec"]["app"]["state"]["type"] == "Directory" {
        layout.apps = app_volumes(task, setup, &layout, &claims).await?;
    }
    Ok(layout)
}

/// Returns the survivors' app volumes that a pod can mount. A survivor's ledger is used even if its
/// app volume is lost.
async fn app_volumes(
    task: Task<'_>,
    setup: &ReplicaSetup,
    layout: &Layout,
    claims: &[Value],
) -> Result<BTreeMap<usize, AppVolume>, CliError> {
    let is_bound = |name: &str| {
        let mut named = claims.iter().filter(|it| name_of(it) == name);
        named.any(|it| it["status"]["phase"] == "Bound" && !is_being_deleted(it))
    };
    let volume = |(ordinal, ledger): (&usize, &String)| {
        let app = setup.templates()[*ordinal].app.clone()?;
        (app.ledger == *ledger && is_bound(&app.claim)).then_some((*ordinal, app))
    };
    let mut apps: BTreeMap<_, _> = layout.survivors.iter().filter_map(volume).collect();
    let names = apps.iter().map(|(it, app)| (*it, app.claim.clone()));
    let obstacles = mount_obstacles(task, setup, names.collect()).await?;
    apps.retain(|it, _| !obstacles.contains_key(it));
    for ordinal in layout.survivors.keys().filter(|it| !apps.contains_key(it)) {
        output::warn(format_args!(
            "the app's volume of replica {ordinal} cannot be read, so its files are not carried forward"
        ));
    }
    Ok(apps)
}

/// Removes from the layout of an interrupted recovery the volumes that have been lost since. Every
/// new volume has the whole log.
pub(super) async fn remaining(
    task: Task<'_>,
    setup: &ReplicaSetup,
    mut layout: Layout,
    without: &[usize],
) -> Result<Layout, CliError> {
    setup.check(layout.incarnations.len())?;
    let all = task.kubectl.get(&["persistentvolumeclaims"]).await?;
    let exists = |name: &str| {
        let mut named = items(&all["items"]).filter(|it| name_of(it) == name);
        named.any(|it| it["status"]["phase"] == "Bound" && !is_being_deleted(it))
    };
    let new = layout.new_claims(task.name).into_iter().enumerate();
    let (new, gone): (BTreeMap<_, _>, _) = new.partition(|(_, it)| exists(it));
    let mut obstacles = mount_obstacles(task, setup, new).await?;
    layout.absent.extend(gone.keys());
    (layout.absent).extend(without.iter().filter(|it| obstacles.remove(it).is_some()));
    layout.survivors.retain(|ordinal, claim| {
        let stays = exists(claim) && !without.contains(ordinal) && !layout.absent.contains(ordinal);
        if !stays {
            output::warn(format_args!(
                "the old keys of replica {ordinal} may not be erased, so it must never start again"
            ));
        }
        stays
    });
    for ordinal in &layout.absent {
        output::warn(format_args!(
            "replica {ordinal} has lost its new volume; replace it once the service is ready"
        ));
    }
    obstacles.extend(mount_obstacles(task, setup, layout.survivors.clone()).await?);
    refuse_unmountable(&obstacles).map(|()| layout)
}

/// The pods of the replicas, with their ordinals.
pub(super) async fn replica_pods(task: Task<'_>) -> Result<Vec<(usize, Value)>, CliError> {
    let selector = format!(
        "{SERVICE_LABEL}={},{REPLICA_LABEL},!{COPY_LABEL}",
        task.name
    );
    let pods = task.kubectl.list("pods", &selector).await?.into_iter();
    let running = pods.filter(|it| !has_ended(it));
    Ok(running
        .filter_map(|it| Some((ordinal_of(&it)?, it)))
        .collect())
}

pub(super) fn ordinal_of(object: &Value) -> Option<usize> {
    let label = object["metadata"]["labels"][REPLICA_LABEL].as_str();
    label?.parse().ok()
}

fn check_resource(resource: &Value) -> Result<(), CliError> {
    let (name, status) = (name_of(resource), &resource["status"]);
    let (why, next) = if items(&resource["spec"]["members"]).next().is_some() {
        (
            "has members elsewhere",
            "this command recovers only a service whose replicas are all in one namespace",
        )
    } else if status["membership"].is_null() {
        (
            "has no membership",
            "see its condition Ready; without volumes, restore an online backup with --backup",
        )
    } else if has_condition(resource, "QuorumAvailable") {
        (
            "is serving, so the quorum is not lost",
            "replace lost replicas with `byz replace`",
        )
    } else {
        return Ok(());
    };
    Err(failure(format_args!("{name} {why}"), next))
}

/// A replica's ledger claims, with their incarnations.
fn ledgers<'a>(service: &str, claims: &'a [Value], ordinal: usize) -> Vec<(u64, &'a Value)> {
    let first = names::ledger_claim(service, ordinal);
    let numbered = |claim: &'a Value| {
        let number = match name_of(claim).strip_prefix(&first)? {
            // Earlier releases gave the name of the first incarnation to all.
            "" => (claim["metadata"]["annotations"][names::INCARNATION_ANNOTATION].as_str())
                .unwrap_or("1"),
            suffix => suffix.strip_prefix(".i")?,
        };
        Some((number.parse().ok()?, claim))
    };
    claims.iter().filter_map(numbered).collect()
}

/// Chooses a replica's surviving claim. During a replacement it has two, and the claim of the
/// admitted incarnation has its votes.
fn survivor<'a>(ledgers: &[(u64, &'a Value)], admitted: u64) -> Option<&'a Value> {
    let bound = ledgers
        .iter()
        .filter(|it| it.1["status"]["phase"] == "Bound");
    let best = bound.max_by_key(|(number, _)| (*number <= admitted, *number));
    best.map(|(_, claim)| *claim)
}

fn check_claim(claim: &Value, ordinal: usize) -> Result<(), CliError> {
    let (name, metadata) = (name_of(claim), &claim["metadata"]);
    if let Some(mark) = metadata["annotations"][STOPPED].as_str() {
        return Err(failure(
            format_args!("claim {name} has the annotation {STOPPED}={mark}"),
            "recover the copy of the service that has run last",
        ));
    }
    if metadata["deletionTimestamp"].is_string() {
        return Err(failure(
            format_args!(
                "claim {name} is being deleted, and stopping its pod would release the volume"
            ),
            format_args!(
                "set the reclaim policy of its PersistentVolume to Retain, delete the pod, and \
                 bind the volume to a new claim with the same name and labels; if the volume is \
                 lost, add --without {ordinal}"
            ),
        ));
    }
    Ok(())
}

async fn check_secrets(task: Task<'_>, resource: &Value) -> Result<(), CliError> {
    let name = names::secret(task.name);
    if task.kubectl.get(&["secret", &name]).await?.is_null() {
        let next = "restore it first: without it, no replica can start";
        return Err(failure(format!("the Secret {name} is missing"), next));
    }
    secrets::later(task.kubectl, resource).await.map(drop)
}

/// Returns, by ordinal, the reason for each of these claims that no pod could mount.
async fn mount_obstacles(
    task: Task<'_>,
    setup: &ReplicaSetup,
    claims: BTreeMap<usize, String>,
) -> Result<BTreeMap<usize, String>, CliError> {
    let kubectl = task.kubectl;
    // The user may lack the right to list nodes and volumes.
    let (nodes, volumes) =
        tokio::join!(kubectl.get(&["nodes"]), kubectl.get(&["persistentvolumes"]));
    let (nodes, volumes) = (nodes.unwrap_or_default(), volumes.unwrap_or_default());
    let (nodes, pods): (Vec<_>, _) = (items(&nodes["items"]).collect(), replica_pods(task).await?);
    let mount_obstacle = |(ordinal, claim): (usize, String)| {
        let mut holders = pods.iter().filter(|(_, pod)| mounts(pod, &claim));
        let down = holders.find_map(|(_, pod)| placement::dead_node(pod, &nodes));
        let down = down.map(|it| format!("its node {it} is not ready"));
        let tolerations = &setup.templates()[ordinal].pod["tolerations"];
        let volume = placement::volume_of(&volumes, kubectl.confirmed_namespace(), &claim);
        let obstacles = volume.and_then(|it| placement::mount_obstacle(it, &nodes, tolerations));
        Some((ordinal, down.or(obstacles)?))
    };
    Ok(claims.into_iter().filter_map(mount_obstacle).collect())
}

/// Fails if any volume cannot be mounted. Only `--without` leaves such a volume out.
fn refuse_unmountable(obstacles: &BTreeMap<usize, String>) -> Result<(), CliError> {
    if obstacles.is_empty() {
        return Ok(());
    }
    let lines = obstacles
        .iter()
        .map(|(it, why)| format!("\n  replica {it}: {why}"));
    let options = obstacles.keys().map(|it| format!(" --without {it}"));
    let (lines, options): (Vec<_>, Vec<_>) = lines.zip(options).unzip();
    Err(failure(
        format_args!("no pod can read some ledger volumes:{}", lines.concat()),
        format_args!(
            "bring the nodes back; if they are lost for good, add{}",
            options.concat()
        ),
    ))
}
