//! The version and commit that Byzantine's programs report.

/// What `--version` prints after the program's name: `1.2.3 (0123abcd)`, or `1.2.3` if the build
/// did not record a commit.
///
/// For display only. Replicas of one service run different builds, so this text must never be
/// hashed, certified or compared between them.
pub const VERSION: &str = env!("BYZANTINE_VERSION_TEXT");

// Part of the build script, for which Cargo runs no tests.
#[cfg(test)]
mod stamp;
