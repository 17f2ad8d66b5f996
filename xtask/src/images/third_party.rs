//! Images of the third-party programs that the e2e tests run.

use std::fs;
use std::path::PathBuf;

use super::builder::Build;
use super::cache::Entry;
use crate::command::{command, output, root};

const SOURCES: &str = "e2e/programs";

/// The one program that the acceptance tests run too, and its sources.
const SPRING_BOOT: (&str, &str) = ("spring-boot", "testing/acceptance/apps/spring-boot");

/// Returns the archives of these targets of `e2e/programs/Dockerfile`.
pub(crate) fn archives(names: &[&str]) -> Result<Vec<PathBuf>, String> {
    let (directory, dockerfile) = (super::directory()?, format!("{SOURCES}/Dockerfile"));
    let context = directory.join("third-party");
    let mut images = Vec::new();
    for name in names {
        let build = Build::new(&dockerfile, name, &context);
        let mut inputs = vec![root().join(SOURCES)];
        inputs.extend((*name == SPRING_BOOT.0).then(|| root().join(SPRING_BOOT.1)));
        let entry = Entry::new(name, &build.settings(), &inputs)?;
        images.push((*name, build, entry));
    }
    let missing = images.iter().filter(|(.., entry)| !entry.exists());
    let missing: Vec<_> = missing.map(|(name, ..)| *name).collect();
    if !missing.is_empty() {
        println!("downloading {}", missing.join(", "));
        let _ = fs::remove_dir_all(&context);
        let mut install = command(&format!("bash {SOURCES}/install"));
        output(install.arg(&context).args(missing))?;
    }
    let archive = |(_, build, entry): &(_, Build<'_>, Entry)| {
        entry.fill(|archive| build.write(archive))?;
        entry.copy_to(&directory)
    };
    images.iter().map(archive).collect()
}
