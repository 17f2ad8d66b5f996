//! Programs from public registries, installed once and kept with the build.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::programs::{profile_directory, repository};
use crate::{locks, size};

const BUILD_SCRIPT: &str = "install.sh";

/// Where a package is, installed once and kept with the build until something else is `wanted`; none
/// if it may be skipped.
///
/// # Panics
/// When it cannot be installed and may not be skipped.
pub fn installed(
    name: &str,
    wanted: &str,
    install: impl FnOnce(&Path) -> Result<(), String>,
) -> Option<PathBuf> {
    // Tests in other processes may want the same package.
    let lock = locks::open(&format!("install-{name}"));
    lock.lock().expect("a file can be locked");
    let directory = kept().join(name);
    let mark = directory.join("installed");
    if std::fs::read_to_string(&mark).is_ok_and(|there| there == wanted) {
        return Some(directory);
    }
    let _ = std::fs::remove_dir_all(&directory);
    // In a fresh clone not even cargo has made the place yet.
    std::fs::create_dir_all(&directory).expect("the target directory can be written");
    match install(&directory) {
        Ok(()) => std::fs::write(mark, wanted).expect("the directory was just made"),
        Err(why) if size::may_skip_third_parties() => {
            println!("SKIPPED: {name} cannot be installed: {why}");
            return None;
        }
        Err(why) => panic!(
            "{name} cannot be installed: {why}\nSet {}=1 to go on without it.",
            size::SKIP_VARIABLE
        ),
    }
    Some(directory)
}

/// Installs the packages that a directory of `testing/acceptance/apps` lists, as [`installed`] does,
/// and then runs its `install.sh`, if it has one.
pub fn installed_app(name: &str) -> Option<PathBuf> {
    let source = repository().join("testing/acceptance/apps").join(name);
    let is_built = source.join(BUILD_SCRIPT).exists();
    let lists = ["package.json", "requirements.txt"].map(|list| source.join(list));
    let inputs = if is_built {
        sources(&source)
    } else {
        lists.into()
    };
    let wanted = inputs.iter().flat_map(std::fs::read_to_string);
    installed(name, &wanted.collect::<String>(), |directory| {
        copy(&source, directory)?;
        packages(directory)?;
        if is_built {
            run(Command::new("sh").arg(BUILD_SCRIPT).current_dir(directory))?;
        }
        Ok(())
    })
}

/// The files at or below `path`, in a fixed order, without the client and the project's setup.
fn sources(path: &Path) -> Vec<PathBuf> {
    let Ok(entries) = std::fs::read_dir(path) else {
        return vec![path.to_owned()];
    };
    let mut paths: Vec<_> = entries.flatten().map(|entry| entry.path()).collect();
    let others = ["client.py", "project", "setup.sh"];
    paths.retain(|path| !others.iter().any(|name| path.ends_with(name)));
    paths.sort();
    paths.iter().flat_map(|path| sources(path)).collect()
}

pub fn copy(source: &Path, directory: &Path) -> Result<(), String> {
    run(Command::new("cp").arg("-rTL").args([source, directory]))
}

fn packages(directory: &Path) -> Result<(), String> {
    let requirements = directory.join("requirements.txt");
    if requirements.exists() {
        return python_packages(directory, &["-r", &requirements.display().to_string()]);
    }
    if directory.join("package.json").exists() {
        let mut npm = Command::new("npm");
        return run(npm
            .args(["install", "--no-audit", "--no-fund"])
            .current_dir(directory));
    }
    Ok(())
}

pub fn python_packages(directory: &Path, packages: &[&str]) -> Result<(), String> {
    run(Command::new("python3").args(["-m", "venv"]).arg(directory))?;
    let pip = directory.join("bin/pip");
    run(Command::new(pip)
        .args(["install", "--quiet"])
        .args(packages))
}

pub fn run(command: &mut Command) -> Result<(), String> {
    let output = command
        .output()
        .map_err(|error| format!("{command:?}: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    let errors = String::from_utf8_lossy(&output.stderr).into_owned();
    Err(format!(
        "{command:?} ended with {}: {errors}",
        output.status
    ))
}

/// Where cargo lets integration tests keep files: `tmp`, beside the directory of the profile.
fn kept() -> PathBuf {
    profile_directory()
        .expect("this program runs from cargo's target directory")
        .with_file_name("tmp")
}
