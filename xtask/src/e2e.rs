//! `cargo xtask e2e`: the tests of `e2e/` on a real cluster.

use std::path::{Path, PathBuf};
use std::thread;

use crate::checksum::files_below;
use crate::cluster::Cluster;
use crate::command::{command, output};
use crate::programs::{self, Programs};
use crate::release::Release;
use crate::scratch::Scratch;
use crate::share::Share;
use crate::{Done, images, options, releases, suite};

const SUITE: &str = "e2e";

/// The programs of the images, besides those that all suites start.
const TOOLS: [&str; 2] = ["byzantine-operator", "byzantine-e2e-tool"];

/// The word that selects the README's commands.
const README: &str = "readme";

/// Selects only the long tests, which have `#[ignore = "long"]`.
const LONG_ONLY: &str = "--ignored";

/// Includes the long tests, and sets their number of requests.
const REQUESTS: &str = "BYZANTINE_REQUESTS";

/// The module of the tests that need four nodes. They run only with `--nodes`.
const ON_NODES: &str = "nodes::";

/// The module of the tests that need an earlier operator.
const OPERATOR_UPGRADE: &str = "operator_upgrade::";

/// Part of the names of those that also need an earlier sidecar.
const SIDECAR_UPGRADE: &str = "_the_earlier_sidecar_";

/// Images that the tests on four nodes do without.
const NOT_ON_NODES: [&str; 2] = ["sidecar-test", "e2e"];

/// Images that only some tests need, and parts of those tests' names. All other images of the
/// project are always loaded.
const NEEDED_BY: &[(&str, &[&str])] = &[
    ("bank", &["bank"]),
    ("byz", &["helm_test", "dead_node", "outcalls::"]),
    ("wallet-v2", &["switch::", "dead_node_after_a_switch"]),
    ("index", &[]),
    (
        "json-server",
        &["json_server", "recovery::", "app_faults::"],
    ),
    ("httpbin", &["httpbin"]),
    ("pypiserver", &["pypiserver", "recovery::replays::"]),
    ("orders", &["launcher::go_", "launcher_that_gives_up"]),
    ("django", &["django", "differences::", "outcalls::"]),
    ("nginx", &["nginx"]),
    ("spring-boot", &["spring_boot"]),
];

/// Runs the tests, or those whose name contains one of the given words.
pub(crate) fn run(arguments: &[String]) -> Done {
    images::require_linux("e2e")?;
    let (context, arguments) = options::take(arguments, "--context")?;
    let (earlier, arguments) = options::take(&arguments, "--earlier-operator")?;
    let (earlier_sidecar, arguments) = options::take(&arguments, "--earlier-sidecar")?;
    let (nodes, arguments) = options::flag(&arguments, "--nodes");
    let (programs, arguments) = Programs::take(&arguments)?;
    let (share, arguments) = Share::take(&arguments)?;
    let mut cluster = match (nodes, context) {
        (true, Some(_)) => return Err("--nodes always uses kind, so it takes no --context".into()),
        (true, None) => Cluster::with_four_nodes()?,
        (false, context) => Cluster::find(context.as_deref())?,
    };
    let programs = &programs.build(&TOOLS)?;
    let readme = !nodes && (arguments.is_empty() || arguments == [README]);
    let long = suite::ignored(SUITE)?;
    let mut names = suite::list(SUITE, &arguments)?;
    let with_long = nodes
        || arguments.iter().any(|it| it == LONG_ONLY)
        || std::env::var_os(REQUESTS).is_some_and(|count| !count.is_empty());
    names.retain(|name| name.starts_with(ON_NODES) == nodes && (with_long || !long.contains(name)));
    if let Some(share) = share {
        names = share.select(SUITE, names)?;
    }
    let names: Vec<_> = names.iter().map(String::as_str).collect();
    if names.is_empty() && !readme {
        return Err(format!(
            "no e2e test has that in its name; see `e2e/tests/e2e`. The long tests need \
             {LONG_ONLY} or {REQUESTS}, and those for four nodes need --nodes."
        ));
    }
    let only_long = names.iter().all(|name| long.iter().any(|it| it == name));
    let tested = prepare(&mut cluster, programs, &names).and_then(|()| {
        if names.iter().any(|it| it.starts_with(OPERATOR_UPGRADE)) {
            load_earlier(&cluster, "operator", earlier, releases::last_operator)?;
        }
        if names.iter().any(|it| it.contains(SIDECAR_UPGRADE)) {
            load_earlier(&cluster, "sidecar", earlier_sidecar, releases::last_sidecar)?;
        }
        let readme = if readme {
            run_readme(&cluster, programs)
        } else {
            Ok(())
        };
        run_tests(&cluster, programs, &names, only_long).and(readme)
    });
    tested.and(cluster.release())
}

/// The project's images and the third-party images that these tests need.
fn needed(tests: &[&str]) -> (Vec<&'static str>, Vec<&'static str>) {
    let selected = |part: &&str| tests.iter().any(|test| test.contains(part));
    let always = images::names().filter(|name| NEEDED_BY.iter().all(|(image, _)| image != name));
    let on_nodes = selected(&ON_NODES);
    let always = always.filter(move |name| !(on_nodes && NOT_ON_NODES.contains(name)));
    let asked = NEEDED_BY.iter().filter(|(_, by)| by.iter().any(selected));
    let all = always.chain(asked.map(|(image, _)| *image));
    all.partition(|image| images::names().any(|own| own == *image))
}

/// Builds the images that changed, and loads all that the tests need: another checkout may have
/// loaded its own under the same names. Downloads take longest, so the rest is done meanwhile.
fn prepare(cluster: &mut Cluster, programs: &Path, tests: &[&str]) -> Done {
    let (own, third_party) = needed(tests);
    let third_party = thread::spawn(move || images::third_party::archives(&third_party));
    let started = cluster.start();
    let load = |name: &&str| cluster.load(&images::own(name, programs)?);
    let own = started.and_then(|()| own.iter().try_for_each(load));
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

/// Loads the given program, or the last release's, as this image with the tag `earlier`.
fn load_earlier(
    cluster: &Cluster,
    image: &str,
    program: Option<String>,
    of_last_release: fn() -> Result<PathBuf, String>,
) -> Done {
    let program = program.map_or_else(of_last_release, |it| Ok(PathBuf::from(it)))?;
    let scratch = Scratch::new(&format!("earlier-{image}"))?;
    let directory = scratch.path();
    std::fs::copy(&program, directory.join(format!("byzantine-{image}"))).map_err(|error| {
        format!(
            "cannot copy {}: {error}\nLeave out --earlier-{image} to build the last release here.",
            program.display()
        )
    })?;
    let reference = format!("{}/{image}:earlier", images::LOCAL);
    images::named(image, directory, &reference, directory)?;
    cluster.load(&directory.join(format!("{image}.tar")))
}

/// Writes a release outside the checkout, and runs the README's Kubernetes commands in it.
fn run_readme(cluster: &Cluster, programs: &Path) -> Done {
    let scratch = Scratch::new("readme")?;
    let folder = scratch.path().join("a release");
    let mut helm = command("helm");
    cluster.environment(&mut helm);
    Release {
        programs,
        registry: images::LOCAL,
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

fn run_tests(cluster: &Cluster, programs: &Path, names: &[&str], only_long: bool) -> Done {
    if names.is_empty() {
        return Ok(());
    }
    // The long tests print their measurements.
    let options = ["--exact", "--include-ignored"].into_iter();
    let options = options.chain(only_long.then_some("--nocapture"));
    let options: Vec<_> = options.map(String::from).collect();
    let (mut tests, scratch) = (suite::tests(SUITE, &options), Scratch::new("chart")?);
    tests.env("BYZANTINE_CHART_MARKER", scratch.path().join("installed"));
    tests.env(programs::VARIABLE, programs);
    let done = crate::command::run(cluster.environment(tests.args(names)));
    done.map_err(|error| format!("{error} The namespaces of failed tests were not deleted."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_images_of_the_selected_tests_are_needed() {
        let (own, third_party) = needed(&["installation::from_nothing"]);
        assert!(own.contains(&"operator") && !own.contains(&"byz"));
        assert!(third_party.is_empty());
        let (own, third_party) = needed(&["launcher::go_and_pypiserver", "chart::helm_test"]);
        assert!(own.contains(&"byz"));
        assert_eq!(third_party, ["pypiserver", "orders"]);
    }
}
