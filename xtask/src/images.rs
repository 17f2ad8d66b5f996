//! `cargo xtask images`: builds the container images, and writes an archive of each.
//!
//! An image contains one program and the C library that it was linked with. On Linux the programs
//! are compiled on the host, and an image is built only if the cache has no archive for the same
//! inputs. Elsewhere they are compiled in the Dockerfile's first stage.

mod builder;
mod cache;
#[cfg(test)]
#[cfg(target_os = "linux")]
mod script_tests;
pub(crate) mod third_party;

use std::fs;
use std::path::{Path, PathBuf};

use crate::Done;
use crate::command::{command, output, root, run as run_command, target};
use builder::Build;
pub(crate) use builder::LOCAL;

/// Each image, and the program in it.
const IMAGES: [(&str, &str); 9] = [
    ("sidecar", "byzantine-sidecar"),
    ("operator", "byzantine-operator"),
    ("sidecar-test", "byzantine-sidecar-test"),
    ("wallet", "wallet"),
    ("wallet-v2", "wallet"),
    ("bank", "bank"),
    ("index", "index"),
    ("byz", "byz"),
    ("e2e", "byzantine-e2e-tool"),
];

/// The names of the project's own images.
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    IMAGES.iter().map(|(name, _)| *name)
}

/// Builds all of the project's images, and returns their archives.
pub(crate) fn run(arguments: &[String]) -> Result<Vec<PathBuf>, String> {
    let flags = ["--release", "--in-container"];
    let [release, in_container] = flags.map(|flag| arguments.iter().any(|given| given == flag));
    let options = arguments.iter().map(String::as_str);
    let options: Vec<_> = options.filter(|given| !flags.contains(given)).collect();
    let profile = if release { "dist" } else { "dev" };
    let archives: Result<Vec<_>, _> = if in_container || !cfg!(target_os = "linux") {
        if let Some(option) = options.first() {
            return Err(format!(
                "{option} cannot be passed to a build in a container"
            ));
        }
        self::in_container(&names().collect::<Vec<_>>(), profile)
    } else {
        let programs = compile(&names().collect::<Vec<_>>(), profile, &options)?;
        names().map(|name| own(name, &programs)).collect()
    };
    archives.inspect(|_| println!("archives: {}", target().join("images").display()))
}

/// Compiles the programs of the named images on the host, and returns their directory.
pub(crate) fn compile(names: &[&str], profile: &str, options: &[&str]) -> Result<PathBuf, String> {
    let mut build = command("cargo build --locked --workspace --profile");
    build.arg(profile).args(options);
    let images = IMAGES.iter().filter(|(name, _)| names.contains(name));
    build.args(images.flat_map(|(_, program)| ["--bin", program]));
    run_command(&mut build)?;
    Ok(target().join(if profile == "dev" { "debug" } else { profile }))
}

/// Builds the named images through the compile stage, and returns their archives.
pub(crate) fn in_container(names: &[&str], profile: &str) -> Result<Vec<PathBuf>, String> {
    names.iter().map(|name| compiled(name, profile)).collect()
}

/// Fails unless programs that are compiled on this host can run in a pod.
pub(crate) fn require_linux(task: &str) -> Done {
    if cfg!(target_os = "linux") {
        return Ok(());
    }
    Err(format!(
        "`cargo xtask {task}` needs Linux\nTo try Byzantine on this host, run `cargo xtask demo kind`, \
         which compiles in a container."
    ))
}

/// Returns the archive of an image with the tag `dev`, whose program is in `programs`.
pub(crate) fn own(name: &str, programs: &Path) -> Result<PathBuf, String> {
    prebuilt(name, programs, None)?.copy_to(&directory()?)
}

/// Writes the archive of an image that is named `reference` into a directory.
pub(crate) fn named(name: &str, programs: &Path, reference: &str, into: &Path) -> Done {
    prebuilt(name, programs, Some(reference))?
        .copy_to(into)
        .map(drop)
}

fn prebuilt(name: &str, programs: &Path, reference: Option<&str>) -> Result<cache::Entry, String> {
    let found = IMAGES.iter().find(|(image, _)| *image == name);
    let (_, program) = found.ok_or_else(|| format!("there is no image named {name}"))?;
    let (program, context) = (programs.join(program), directory()?.join("context"));
    let _ = fs::remove_dir_all(&context);
    output(
        command("bash xtask/stage-program")
            .arg(&program)
            .arg(&context),
    )?;
    let build = Build::new("Dockerfile", name, &context).named(reference);
    // Some builders resolve the base images of stages that they skip.
    let build = build.with("PROGRAMS=prebuilt").with("RUST_IMAGE=scratch");
    let inputs = [root().join("Dockerfile"), context.clone()];
    let entry = cache::Entry::new(name, &build.settings(), &inputs)?;
    entry.fill(|archive| build.write(archive))?;
    Ok(entry)
}

/// Builds an image through the compile stage. The builder's own cache makes this incremental.
fn compiled(name: &str, profile: &str) -> Result<PathBuf, String> {
    println!("image {name}: compiling in a container");
    let archive = directory()?.join(format!("{name}.tar"));
    let build = Build::new("Dockerfile", name, root()).with("PROGRAMS=compiled");
    let mut build = build.with(&format!("PROFILE={profile}"));
    // The build context has no Git history. Without Git on the host, the programs name no commit.
    if profile != "dev"
        && root().join(".git").exists()
        && let Ok(commit) = output(&mut command("git rev-parse HEAD"))
    {
        build = build.with(&format!("BYZANTINE_COMMIT={commit}"));
    }
    if let Ok(image) = std::env::var("BYZANTINE_RUST_IMAGE") {
        build = build.with(&format!("RUST_IMAGE={image}"));
    }
    build.compiling().write(&archive)?;
    Ok(archive)
}

/// The directory of the archives.
fn directory() -> Result<PathBuf, String> {
    let path = target().join("images");
    fs::create_dir_all(&path).map_err(|error| format!("{}: {error}", path.display()))?;
    Ok(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::read;

    #[test]
    fn the_compile_stage_has_every_program_and_the_pinned_toolchain() {
        let script = read("xtask/compile-programs").unwrap();
        let line = script.lines().find(|line| line.starts_with("programs=("));
        let compiled: Vec<_> = line.unwrap().split(['(', ' ', ')']).collect();
        for (_, program) in IMAGES {
            assert!(compiled.contains(&program), "{program}");
        }
        let toolchain = read("rust-toolchain.toml").unwrap();
        let channel = toolchain.split('"').nth(1).unwrap();
        let dockerfile = read("Dockerfile").unwrap();
        assert!(dockerfile.contains(&format!("/rust:{channel}-")));
    }
}
