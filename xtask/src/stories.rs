//! `cargo xtask e2e`: the stories of `e2e/` on a real cluster, one after the other.

use std::{fs, thread};

use crate::cluster::Cluster;
use crate::command::{command, output, root, timed};
use crate::{Done, images};

/// As for all other tests: another selection of crates would compile what they share anew.
const TEST: &str = "cargo test --locked --workspace --test stories --";

/// Includes the long tests, and sets their number of requests.
const REQUESTS: &str = "BYZANTINE_REQUESTS";

/// Tells the stories, or those whose name has a word in it.
pub(crate) fn run(arguments: &[String]) -> Done {
    let cluster = Cluster::find()?;
    let listed = output(command(TEST).args(arguments).arg("--list"))?;
    let names = listed
        .lines()
        .filter_map(|line| line.strip_suffix(": test"));
    let long = std::env::var_os(REQUESTS).is_some_and(|count| !count.is_empty());
    let names: Vec<_> = names
        .filter(|name| long || !name.contains("_long_"))
        .collect();
    if names.is_empty() {
        return Err(format!(
            "no e2e test has that in its name; see `e2e/tests/stories`. The long tests need {REQUESTS}."
        ));
    }
    let told = prepare(&cluster).and_then(|()| {
        let readme = if arguments.is_empty() {
            run_readme(&cluster)
        } else {
            Ok(())
        };
        tell(&cluster, &names).and(readme)
    });
    told.and(cluster.release())
}

/// Downloads take longest, so everything else is done meanwhile.
fn prepare(cluster: &Cluster) -> Done {
    let third_party = thread::spawn(images::third_party);
    let own = images::run(&[]).and_then(|()| {
        cluster.start()?;
        images::archives().try_for_each(|archive| cluster.load(&archive))
    });
    let third_party = third_party.join();
    own?;
    let archives = third_party.map_err(|_| "building the third-party images panicked")??;
    archives
        .iter()
        .try_for_each(|archive| cluster.load(archive))
}

/// Runs the README's Kubernetes commands as they are written, and removes their service.
fn run_readme(cluster: &Cluster) -> Done {
    let [commands, removed] = [
        "python3 -B testing/manual/run.py --kubernetes target/installed/bin target/debug",
        "kubectl delete byzantineservice wallet --ignore-not-found --cascade=foreground --timeout=2m",
    ]
    .map(|line| {
        let mut step = command(line);
        cluster.environment(&mut step);
        crate::command::run(&mut step)
    });
    commands.and(removed)
}

fn tell(cluster: &Cluster, names: &[&str]) -> Done {
    let (mut summary, mut failed) = (Vec::new(), Vec::new());
    // The chart is installed once, and again after a failure, which may have left it changed.
    let (marker, mut intact) = (root().join("target/images/chart-installed"), false);
    for name in names {
        if !intact {
            let _ = fs::remove_file(&marker);
        }
        let mut story = command(TEST);
        story.env("BYZANTINE_CHART_MARKER", &marker);
        story.args(["--exact", "--include-ignored", "--nocapture", *name]);
        let (told, done) = timed(name, cluster.environment(&mut story));
        summary.push(told);
        intact = done;
        failed.extend((!done).then_some(*name));
    }
    println!("\n{}", summary.join("\n"));
    if failed.is_empty() {
        return Ok(());
    }
    Err(format!(
        "failed: {}\nTheir namespaces are left to look at.",
        failed.join(", ")
    ))
}
