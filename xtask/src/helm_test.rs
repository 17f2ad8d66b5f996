//! `cargo xtask helm-test`: runs the chart's test with images as users build or download them.
//!
//! It uses a cluster of its own, so that no image of another build can make the test pass.

use std::fs;
use std::path::{Path, PathBuf};

use crate::checksum::files_below;
use crate::kind::Nodes;
use crate::kind::session::{CHART, Session};
use crate::scratch::Scratch;
use crate::{Done, images, release, tools};

const CLUSTER: &str = "byzantine-helm-test";

pub(crate) fn run(arguments: &[String]) -> Done {
    let words: Vec<_> = arguments.iter().map(String::as_str).collect();
    let ready = || tools::require(&tools::for_kind());
    match words[..] {
        ["--in-container"] => {
            ready()?;
            let archives = images::in_container(&release::IMAGES, "dev")?;
            test(Path::new(CHART), &archives)
        }
        ["--release"] => {
            ready()?;
            let scratch = Scratch::new("release")?;
            release::run(&[format!("--output={}", scratch.path().display())])?;
            test_release(scratch.path())
        }
        ["--release", folder] => ready().and_then(|()| test_release(Path::new(folder))),
        _ => Err("usage: cargo xtask helm-test --in-container | --release [FOLDER]".to_owned()),
    }
}

fn test_release(folder: &Path) -> Done {
    let failure = |why: String| {
        let folder = folder.display();
        format!("{folder} is not a release folder: {why}\n`cargo xtask release` writes one.")
    };
    let folder = std::path::absolute(folder).map_err(|error| failure(error.to_string()))?;
    let entries = fs::read_dir(&folder).map_err(|error| failure(error.to_string()))?;
    let mut paths = entries.flatten().map(|entry| entry.path());
    let chart = paths.find(|path| path.extension().is_some_and(|it| it == "tgz"));
    let chart = chart.ok_or_else(|| failure("it has no chart".to_owned()))?;
    let archives = files_below(&folder.join("images")).map_err(failure)?;
    test(&chart, &archives)
}

fn test(chart: &Path, archives: &[PathBuf]) -> Done {
    let session = Session::start(CLUSTER, Nodes::One)?;
    let done = session.load(archives).and_then(|()| {
        session.install(chart)?;
        session.run("helm test byzantine-operator --namespace byzantine-system")
    });
    session.end(done, false)
}
