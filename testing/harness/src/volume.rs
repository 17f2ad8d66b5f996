//! A small volume: a real file system in memory. Mount it in [`crate::namespace::MOUNTS`].

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

use nix::mount::{MntFlags, MsFlags, mount, umount2};

/// Dropping it leaves its files in an ordinary directory.
pub struct Volume(PathBuf);

/// Copies what is in one directory into another.
pub fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let status = Command::new("cp")
        .arg("-a")
        .arg(from.join("."))
        .arg(to)
        .status()?;
    let failed = || io::Error::other(format!("cannot copy {}", from.display()));
    status.success().then_some(()).ok_or_else(failed)
}

impl Volume {
    /// Moves the files of a directory that is not in use to a volume at the same path.
    pub fn mount(directory: &Path, megabytes: u32) -> io::Result<Self> {
        let aside = directory.with_extension("aside");
        fs::rename(directory, &aside)?;
        fs::create_dir(directory)?;
        let volume = Self(directory.to_owned());
        volume.set(MsFlags::empty(), megabytes)?;
        copy(&aside, directory)?;
        fs::remove_dir_all(aside)?;
        Ok(volume)
    }

    /// The bytes that its files take.
    pub fn used(&self) -> io::Result<u64> {
        let about = nix::sys::statvfs::statvfs(&self.0)?;
        Ok((about.blocks() - about.blocks_free()) * about.fragment_size())
    }

    pub fn resize(&self, megabytes: u32) -> io::Result<()> {
        self.set(MsFlags::MS_REMOUNT, megabytes)
    }

    /// Shrinks it to what it holds, rounded up, and so many megabytes more.
    pub fn leave_free(&self, megabytes: u32) -> io::Result<()> {
        let options = format!("size={}", self.used()? + u64::from(megabytes) * 1_000_000);
        self.mount_with(MsFlags::MS_REMOUNT, &options)
    }

    fn set(&self, flags: MsFlags, megabytes: u32) -> io::Result<()> {
        self.mount_with(flags, &format!("size={megabytes}m"))
    }

    fn mount_with(&self, flags: MsFlags, options: &str) -> io::Result<()> {
        Ok(mount(
            Some("tmpfs"),
            &self.0,
            Some("tmpfs"),
            flags,
            Some(options),
        )?)
    }

    fn unmount(&self) -> io::Result<()> {
        let aside = self.0.with_extension("aside");
        copy(&self.0, &aside)?;
        umount2(&self.0, MntFlags::MNT_DETACH)?;
        fs::rename(aside, &self.0)
    }
}

impl Drop for Volume {
    fn drop(&mut self) {
        if let Err(error) = self.unmount() {
            eprintln!("cannot save the volume {}: {error}", self.0.display());
        }
    }
}
