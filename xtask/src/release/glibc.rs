//! The oldest glibc on which a program starts.

use std::fmt;
use std::path::Path;

use crate::Done;
use crate::command::{command, output};

/// A release of glibc, such as 2.34.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Glibc(u32, u32);

impl Glibc {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let mut numbers = text.split('.').map(|number| number.parse().ok());
        Some(Self(numbers.next()??, numbers.next()??))
    }

    /// The highest symbol version that a program needs. The loader demands those of weak symbols too.
    pub(super) fn needed_by(program: &Path) -> Result<Self, String> {
        let mut readelf = command("readelf --version-info --wide");
        let listing = output(readelf.env("LC_ALL", "C").arg(program))?;
        highest(&listing).ok_or_else(|| format!("{} is not linked with glibc", program.display()))
    }

    /// Fails if a program does not start on this glibc.
    pub(super) fn must_run(self, program: &Path) -> Done {
        let needed = Self::needed_by(program)?;
        if needed <= self {
            return Ok(());
        }
        Err(format!(
            "{} needs glibc {needed}, but must run on {self}\nCompile it on a system with glibc \
             {self}, and pass its directory with --programs.",
            program.display()
        ))
    }
}

impl fmt::Display for Glibc {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.0, self.1)
    }
}

fn highest(listing: &str) -> Option<Glibc> {
    let names = listing.split("Name: GLIBC_").skip(1);
    let names = names.filter_map(|rest| rest.split_whitespace().next());
    let version = |name| match name {
        "ABI_DT_RELR" => Some(Glibc(2, 36)),
        _ => Glibc::parse(name),
    };
    names.filter_map(version).max()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_as_numbers() {
        let listing = "Name: GCC_4.2.0  Flags: none\nName: GLIBC_2.9  Flags: none\n\
                       Name: GLIBC_2.34  Flags: WEAK\nName: GLIBC_2.2.5  Flags: none";
        assert_eq!(highest(listing), Some(Glibc(2, 34)));
        let packed = format!("{listing}\nName: GLIBC_ABI_DT_RELR  Flags: none");
        assert_eq!(highest(&packed), Some(Glibc(2, 36)));
        for wrong in ["", "2", "2.", "two.34"] {
            assert_eq!(Glibc::parse(wrong), None);
        }
    }

    #[test]
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    fn a_program_that_needs_a_newer_glibc_is_refused() {
        let program = std::env::current_exe().unwrap();
        let needed = Glibc::needed_by(&program).unwrap();
        assert_eq!(needed.must_run(&program), Ok(()));
        let refusal = Glibc(2, needed.1 - 1).must_run(&program).unwrap_err();
        assert!(refusal.contains(&format!("needs glibc {needed}")));
    }
}
