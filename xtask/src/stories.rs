//! `cargo xtask e2e`: the stories of `e2e/` on a real cluster, one after the other.
//!
//! A cluster has timeouts of its own, and this machine may be busy: a story that fails is told once
//! more. Both results are printed, and one that fails twice fails the run.

use crate::cluster::Cluster;
use crate::command::{command, output, timed};
use crate::{Done, images};

/// As for all other tests: another selection of crates would compile what they share anew.
const TEST: &str = "cargo test --locked --workspace --test stories --";

/// Tells the stories, or those whose name has a word in it.
pub(crate) fn run(arguments: &[String]) -> Done {
    let cluster = Cluster::find()?;
    let listed = output(command(TEST).args(arguments).arg("--list"))?;
    let names = listed
        .lines()
        .filter_map(|line| line.strip_suffix(": test"));
    let names: Vec<_> = names.collect();
    if names.is_empty() {
        return Err("no e2e test has that in its name; see `e2e/tests/stories`".to_owned());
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

fn prepare(cluster: &Cluster) -> Done {
    images::run(&[])?;
    let mut archives = images::archives().chain(images::third_party()?);
    cluster.start()?;
    archives.try_for_each(|archive| cluster.load(&archive))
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
    for name in names {
        for again in [false, true] {
            let mut story = command(TEST);
            cluster.environment(story.args(["--exact", "--nocapture", *name]));
            let (told, done) = timed(name, &mut story);
            summary.push(told);
            if done {
                break;
            }
            failed.extend(again.then_some(*name));
        }
    }
    println!("\n{}", summary.join("\n"));
    if failed.is_empty() {
        return Ok(());
    }
    Err(format!(
        "failed twice: {}\nTheir namespaces are left to look at.",
        failed.join(", ")
    ))
}
