//! `cargo xtask e2e`: the stories of `e2e/` on a real cluster.

use std::path::PathBuf;
use std::process::Command;
use std::sync::Mutex;
use std::{fs, thread};

use crate::checksum::files_below;
use crate::cluster::Cluster;
use crate::command::{command, output, target, timed, timed_beside};
use crate::release::Release;
use crate::scratch::Scratch;
use crate::{Done, images};

/// As for all other tests: another selection of crates would compile what they share anew.
const TEST: &str = "cargo test --locked --workspace --test stories --";

/// The word that selects the README's commands.
const README: &str = "readme";

/// Includes the long tests, and sets their number of requests.
const REQUESTS: &str = "BYZANTINE_REQUESTS";

/// Tests that run two at a time, longest first. Each stays in namespaces of its own, leaves the
/// operator and the CRD alone, and asserts no speed. Only one of them may use the node's pod.
const SHARING: &[&str] = &[
    "s16_a_deployment_of_pypiserver_is_adopted_and_released",
    "s13_a_lost_replica_is_replaced_and_keys_rotate",
    "s11_json_server_from_npm_answers_alike",
    "s12_go_and_pypiserver_survive_kills",
    "s7_prometheus_scrapes_by_annotations_alone",
    "s2_helm_waits_for_a_good_service_and_fails_for_bad_ones",
    "s5_ownership_drift_deletion_and_neighbours",
    "s10_a_refused_write_stops_nothing_else",
    "s8_changes_that_cannot_be_are_refused",
    "s2_conditions_name_cause_and_next_step",
    "s9_helm_test_asks_a_quorum_and_checks_the_proof",
    "s22_three_banks_settle_an_order",
    "s21_a_single_provider_serves",
];

/// Images that only some tests need, and parts of those tests' names. All other images of the
/// project are always loaded.
const NEEDED_BY: &[(&str, &[&str])] = &[
    ("bank", &["bank"]),
    ("byz", &["helm_test"]),
    ("wallet-v2", &["s14_long_"]),
    ("index", &[]),
    ("json-server", &["json_server", "s15_long_re"]),
    ("httpbin", &["httpbin"]),
    ("pypiserver", &["pypiserver"]),
    ("orders", &["s12_go_", "launcher_that_gives_up"]),
    ("django", &["django"]),
];

/// A test's name, its line in the summary, and whether it passed.
type Outcome<'a> = (&'a str, String, bool);

/// Tells the stories, or those whose name has a word in it.
pub(crate) fn run(arguments: &[String]) -> Done {
    images::require_linux("e2e")?;
    let (context, arguments) = crate::options::take(arguments, "--context")?;
    let cluster = Cluster::find(context.as_deref())?;
    images::compile("dev", &["--test=stories"])?;
    let readme = arguments.is_empty() || arguments == [README];
    let listed = output(command(TEST).args(&arguments).arg("--list"))?;
    let names = listed
        .lines()
        .filter_map(|line| line.strip_suffix(": test"));
    let long = std::env::var_os(REQUESTS).is_some_and(|count| !count.is_empty());
    let names: Vec<_> = names
        .filter(|name| long || !name.contains("_long_"))
        .collect();
    if names.is_empty() && !readme {
        return Err(format!(
            "no e2e test has that in its name; see `e2e/tests/stories`. The long tests need {REQUESTS}."
        ));
    }
    let told = prepare(&cluster, &names).and_then(|()| {
        let readme = if readme { run_readme(&cluster) } else { Ok(()) };
        tell(&cluster, &names).and(readme)
    });
    told.and(cluster.release())
}

/// The project's images and the third-party images that these tests need.
fn needed(tests: &[&str]) -> (Vec<&'static str>, Vec<&'static str>) {
    let selected = |part: &&str| tests.iter().any(|test| test.contains(part));
    let always = images::names().filter(|name| NEEDED_BY.iter().all(|(image, _)| image != name));
    let asked = NEEDED_BY.iter().filter(|(_, by)| by.iter().any(selected));
    let all = always.chain(asked.map(|(image, _)| *image));
    all.partition(|image| images::names().any(|own| own == *image))
}

/// Builds the images that changed, and loads all that the tests need: another checkout may have
/// loaded its own under the same names. Downloads take longest, so the rest is done meanwhile.
fn prepare(cluster: &Cluster, tests: &[&str]) -> Done {
    let (own, third_party) = needed(tests);
    let third_party = thread::spawn(move || images::third_party::archives(&third_party));
    let load = |name: &&str| cluster.load(&images::own(name, &target().join("debug"))?);
    let own = cluster.start().and_then(|()| own.iter().try_for_each(load));
    let third_party = third_party.join();
    own?;
    let archives = third_party.map_err(|_| "building the third-party images panicked")??;
    for archive in archives {
        cluster.load(&archive)?;
    }
    // An operator from an earlier run would keep running its old image.
    let mut restart = command(
        "kubectl delete pod --namespace byzantine-system --timeout=2m \
         --selector app.kubernetes.io/component=operator",
    );
    output(cluster.environment(&mut restart)).map(drop)
}

/// Writes a release outside the checkout, and runs the README's Kubernetes commands in it.
fn run_readme(cluster: &Cluster) -> Done {
    let scratch = Scratch::new("readme")?;
    let folder = scratch.path().join("a release");
    let mut helm = command("helm");
    cluster.environment(&mut helm);
    let (programs, registry) = (&target().join("debug"), images::LOCAL);
    Release {
        programs,
        registry,
        helm,
    }
    .write(&folder)?;
    for archive in files_below(&folder.join("images"))? {
        cluster.load(&archive)?;
    }
    let mut commands = command("python3 -B testing/manual/run.py --kubernetes");
    let followed = crate::command::run(cluster.environment(commands.arg(&folder)));
    let removed = [
        "byzantineservice wallet --cascade=foreground",
        "pvc,secret --selector=byzantine.dev/service=wallet",
    ]
    .map(|what| {
        let options = "--namespace=default --ignore-not-found --timeout=2m";
        let mut delete = command(&format!("kubectl delete {what} {options}"));
        crate::command::run(cluster.environment(&mut delete))
    });
    removed.into_iter().fold(followed, Result::and)
}

fn tell(cluster: &Cluster, names: &[&str]) -> Done {
    let place = |name: &&str| SHARING.iter().position(|it| name.ends_with(it));
    let (mut sharing, mut alone): (Vec<_>, Vec<_>) =
        names.iter().partition(|name| place(name).is_some());
    sharing.sort_by_key(place);
    if alone.is_empty() && !sharing.is_empty() {
        // Two tests must not install the chart at once.
        alone.push(sharing.remove(0));
    }
    let mut outcomes = one_at_a_time(cluster, &alone);
    if marker().exists() {
        outcomes.extend(two_at_a_time(cluster, &sharing));
    } else {
        outcomes.extend(one_at_a_time(cluster, &sharing));
    }
    summarize(&outcomes)
}

/// Exists while the chart is installed and no test has failed since, which may have changed it.
fn marker() -> PathBuf {
    target().join("images/chart-installed")
}

fn test(cluster: &Cluster, name: &str) -> Command {
    let mut test = command(TEST);
    test.env("BYZANTINE_CHART_MARKER", marker());
    test.args(["--exact", "--include-ignored", "--nocapture", name]);
    cluster.environment(&mut test);
    test
}

fn one_at_a_time<'a>(cluster: &Cluster, names: &[&'a str]) -> Vec<Outcome<'a>> {
    let _ = fs::remove_file(marker());
    let run = |name: &&'a str| {
        let (line, done) = timed(name, &mut test(cluster, name));
        if !done {
            let _ = fs::remove_file(marker());
        }
        (*name, line, done)
    };
    names.iter().map(run).collect()
}

fn two_at_a_time<'a>(cluster: &Cluster, names: &[&'a str]) -> Vec<Outcome<'a>> {
    let waiting = Mutex::new(names.iter());
    let work = || {
        let next = || waiting.lock().expect("no holder panics").next();
        let run = |name: &&'a str| {
            let (printed, line, done) = timed_beside(name, &mut test(cluster, name));
            println!("{printed}");
            (*name, line, done)
        };
        std::iter::from_fn(next).map(run).collect::<Vec<_>>()
    };
    thread::scope(|scope| {
        let other = scope.spawn(work);
        [work(), other.join().expect("running a test does not panic")].concat()
    })
}

fn summarize(outcomes: &[Outcome<'_>]) -> Done {
    let summary: Vec<_> = outcomes.iter().map(|(_, line, _)| line.as_str()).collect();
    let failed = outcomes.iter().filter(|(.., done)| !done);
    let failed: Vec<_> = failed.map(|(name, ..)| *name).collect();
    println!("\n{}", summary.join("\n"));
    if failed.is_empty() {
        return Ok(());
    }
    Err(format!(
        "failed: {}\nTheir namespaces are left to look at.",
        failed.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_images_of_the_selected_tests_are_needed() {
        let (own, third_party) = needed(&["s1_from_nothing::s1_from_nothing"]);
        assert!(own.contains(&"operator") && !own.contains(&"byz"));
        assert!(third_party.is_empty());
        let (own, third_party) = needed(&["s12_go_and_pypiserver", "s9_helm_test"]);
        assert!(own.contains(&"byz"));
        assert_eq!(third_party, ["pypiserver", "orders"]);
    }
}
