//! The scripts that stage an image's files, with stand-ins for the tools that they call.

use std::fs::{self, File};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;
use std::process::{Command, Output};
use std::time::UNIX_EPOCH;

use crate::command::root;
use crate::scratch::Scratch;

/// Runs a script of `xtask/` in `directory`, where each of `tools` is a shell command.
fn run(directory: &Path, words: &[&str], tools: &[(&str, &str)]) -> Output {
    let bin = directory.join("bin");
    fs::create_dir_all(&bin).unwrap();
    for (name, text) in tools {
        fs::write(bin.join(name), format!("#!/bin/sh\n{text}\n")).unwrap();
        fs::set_permissions(bin.join(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
    let path = format!("{}:{}", bin.display(), std::env::var("PATH").unwrap());
    let mut bash = Command::new("bash");
    bash.arg(root().join("xtask").join(words[0]));
    bash.args(&words[1..]).env("PATH", path);
    bash.current_dir(directory).output().unwrap()
}

/// Stages a program whose `ldd` is this script, and returns where the libraries of `here` end up.
fn stage(here: &Path, ldd: &str) -> std::path::PathBuf {
    let tools = [("ldd", ldd), ("strip", "touch \"$3\"")];
    let ran = run(here, &["stage-program", "program", "staged"], &tools);
    assert!(ran.status.success(), "{ran:?}");
    let original = here.canonicalize().unwrap();
    let staged = here.join("staged/libraries");
    staged.join(original.strip_prefix("/").unwrap())
}

#[test]
fn a_library_from_another_directory_is_staged_beside_the_c_library_too() {
    let scratch = Scratch::new("stage-elsewhere").unwrap();
    let here = scratch.path();
    fs::create_dir(here.join("gcc")).unwrap();
    for name in ["libc.so.6", "gcc/libgcc_s.so.1"] {
        fs::write(here.join(name), name).unwrap();
    }
    let ldd = "echo \"\tlibgcc_s.so.1 => $PWD/gcc/libgcc_s.so.1 (0x7f01)\"
        echo \"\tlibc.so.6 => $PWD/libc.so.6 (0x7f02)\"";
    let staged = stage(here, ldd);
    let found = fs::read_to_string(staged.join("libgcc_s.so.1")).unwrap();
    assert_eq!(found, "gcc/libgcc_s.so.1");
}

#[test]
fn libraries_are_staged_under_the_names_that_the_program_asks_for() {
    let scratch = Scratch::new("stage-program").unwrap();
    let (here, libraries) = (scratch.path(), ["libm.so.6", "ld-arch.so", "ld-debian.so"]);
    for name in libraries {
        fs::write(here.join(name), name).unwrap();
    }
    let ldd = "echo \"\tlinux-vdso.so.1 (0x7ffd)\"
        echo \"\tlibm.so.6 => $PWD/libm.so.6 (0x7f01)\"
        echo \"\t$PWD/ld-arch.so => $PWD/resolved.so (0x7f02)\"
        echo \"\t$PWD/ld-debian.so (0x7f03)\"";
    let staged = stage(here, ldd);
    for name in libraries {
        assert_eq!(fs::read_to_string(staged.join(name)).unwrap(), name);
    }
}

#[test]
fn a_checkout_is_compiled_only_with_its_links_and_as_newer_than_any_earlier_build() {
    let scratch = Scratch::new("compile-programs").unwrap();
    let here = scratch.path();
    let (source, page) = (
        here.join("main.rs"),
        here.join("crates/gateway/assets/index.html"),
    );
    File::create(&source)
        .unwrap()
        .set_modified(UNIX_EPOCH)
        .unwrap();
    fs::create_dir_all(page.parent().unwrap()).unwrap();
    let compile = || {
        let cargo = ("cargo", "stat -c %Y main.rs; exit 7");
        run(here, &["compile-programs", "dev", "cache", "out"], &[cargo])
    };

    fs::write(&page, "../../main.rs").unwrap();
    let ran = compile();
    let errors = String::from_utf8_lossy(&ran.stderr);
    assert!(errors.contains("core.symlinks=true"), "{ran:?}");

    fs::remove_file(&page).unwrap();
    symlink("../../main.rs", &page).unwrap();
    let ran = compile();
    assert_eq!(ran.status.code(), Some(7), "{ran:?}");
    assert_ne!(ran.stdout, b"0\n", "Cargo saw the old time");
}
