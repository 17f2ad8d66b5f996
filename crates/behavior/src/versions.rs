//! What each behavior version is called on disk, on links and in the page that an app shares.

/// The version of new services.
pub const LATEST: u32 = Version::ALL[Version::ALL.len() - 1].number;

/// A behavior version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Version {
    /// The number in manifests, records and `/status`.
    pub number: u32,
    /// The N of `byzantine-data/N` in a new service. It keeps earlier releases from opening a
    /// history that they would replay differently.
    pub data_format: u32,
    /// A peer has this version if its link is named `byzantine/N` with this N or a higher one.
    pub link: u32,
    /// What the preloaded library and the launcher are told.
    pub library: LibraryVersion,
}

impl Version {
    /// Oldest first. A version is frozen once a release has it.
    pub const ALL: &[Self] = &[
        Self::new(1, 4, 1, LibraryVersion::V1),
        Self::new(2, 5, 2, LibraryVersion::V2),
        Self::new(3, 7, 3, LibraryVersion::V3),
        Self::new(4, 9, 5, LibraryVersion::V3),
        Self::new(5, 10, 6, LibraryVersion::V3),
        Self::new(6, 11, 7, LibraryVersion::V6),
        Self::new(7, 12, 8, LibraryVersion::V7),
        Self::new(8, 13, 9, LibraryVersion::V8),
        Self::new(9, 14, 10, LibraryVersion::V9),
    ];

    /// The version with this number.
    ///
    /// # Panics
    /// If this release does not know it.
    pub const fn of(number: u32) -> Self {
        Self::ALL[number as usize - 1]
    }

    const fn new(number: u32, data_format: u32, link: u32, library: LibraryVersion) -> Self {
        Self {
            number,
            data_format,
            link,
            library,
        }
    }
}

/// Whether this release has a version with this number.
pub fn is_known(number: u32) -> bool {
    (1..=LATEST).contains(&number)
}

/// The version of a service that has `current` and asks for `wanted`. It never falls.
pub fn adopted(current: u32, wanted: Option<u32>) -> u32 {
    current.max(wanted.unwrap_or(current))
}

/// The versions that changed the preloaded library or the launcher. A version of the app keeps the one
/// that it began with, because a replay must find what the first run found.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LibraryVersion {
    /// That of behavior version 1.
    V1,
    /// That of behavior version 2.
    V2,
    /// That of behavior versions 3 to 5.
    V3,
    /// That of behavior version 6.
    V6,
    /// That of behavior version 7.
    V7,
    /// That of behavior version 8.
    V8,
    /// That of behavior version 9.
    V9,
}

impl LibraryVersion {
    /// That of new services.
    pub const LATEST: Self = Version::of(LATEST).library;

    /// The first behavior version that has it.
    pub fn number(self) -> u32 {
        let first = Version::ALL.iter().find(|it| it.library == self);
        first.expect("each one is in the table").number
    }

    /// Whether it has a feature of [`Scope::Library`](crate::Scope::Library).
    pub fn has(self, feature: crate::Feature) -> bool {
        feature.is_in(self.number())
    }
}
