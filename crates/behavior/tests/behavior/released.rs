//! The released versions are frozen: each has what release 0.4.0 gave it.

use byzantine_behavior::{Feature, LATEST, Scope, Version, adopted};

/// The latest version of the last release. The next one may change until it is released.
const RELEASED: u32 = 8;

/// The number that release 0.4.0 wrote into the shared page for each version.
const PAGE: [u32; 8] = [1, 2, 3, 3, 3, 6, 7, 8];

/// The condition under which a release had a feature, as its code stated it. For the library
/// and the launcher, that code compared the number in the page.
#[expect(clippy::nonminimal_bool, reason = "the conditions are quoted")]
fn in_release(feature: Feature, version: u32) -> bool {
    use Feature as F;
    let page = PAGE[version as usize - 1];
    match feature {
        F::ClientHost | F::LengthWithoutBody | F::CertifiedDrops | F::RefusedStreams => {
            version >= 2
        }
        F::WideLimits | F::HiddenRetryCounters | F::VerdictByCause | F::ListeningProbe => {
            !(version == 1)
        }
        F::ProjectCopy | F::RaisableBodyLimit | F::GroupedIndex => version != 1,
        F::DirectoryState => !(version < 2),
        F::HiddenDeadlines => !matches!(version, 1 | 2),
        F::LongUnreadBodies | F::CleanStops | F::IdlePoints | F::PackedBodies => version >= 3,
        F::ConnectionPerCall | F::RefusedLookalikes | F::RepairedResponses => version >= 4,
        F::TrueRefusals | F::DigestIdentity => !(version < 4),
        F::RequestedPoints => version >= 5,
        F::RebuildFromOrigin => !(version < 5),
        F::GitFetchFraming => version >= 6,
        F::OneArchitecture => version >= 7,
        F::QuorumResponses
        | F::SeparateReaders
        | F::CutResponses
        | F::Outcalls
        | F::GitPushFraming
        | F::TrueDigests
        | F::UnbufferedPython => version >= 8,

        F::ClockWaits | F::AgreedFiles | F::AllReads | F::PythonAddresses | F::AgreedTiming => {
            page >= 2
        }
        F::SecondaryThreads | F::Launcher => !(page < 2),
        F::AgreedMachine | F::RuntimeGenerators | F::TimerThreads | F::EarlyGo => page >= 3,
        F::RandomPerLength => !(page < 3),
        F::GoTimes | F::SteadyClock | F::AgreedMonotonic | F::TemporaryNames | F::AllDevices => {
            page >= 6
        }
        F::DriftCauses => !(page < 6),
        F::Arm64Launcher => !(page < 7),
        F::GoFips => page >= 7,
        F::HashSeeds | F::AllOpenssl => page >= 8,
        // A later feature belongs to the open version.
        _ => false,
    }
}

#[test]
fn each_feature_is_in_the_versions_that_had_it_in_the_release() {
    for (feature, ..) in Feature::TABLE {
        for version in 1..=RELEASED {
            let expected = in_release(*feature, version);
            assert_eq!(feature.is_in(version), expected, "{feature:?} in {version}");
        }
    }
}

#[test]
fn the_page_tells_the_library_each_of_its_features() {
    let all = Feature::TABLE.iter().filter(|it| it.2 == Scope::Library);
    for (feature, ..) in all {
        for it in Version::ALL {
            let expected = feature.is_in(it.number);
            assert_eq!(it.library.has(*feature), expected, "{feature:?} in {it:?}");
        }
    }
}

#[test]
fn each_version_keeps_its_data_format_its_link_and_its_page() {
    let released = (1..=RELEASED).map(Version::of);
    let (formats, links): (Vec<_>, Vec<_>) =
        released.clone().map(|it| (it.data_format, it.link)).unzip();
    assert_eq!(formats, [4, 5, 7, 9, 10, 11, 12, 13]);
    assert_eq!(links, [1, 2, 3, 5, 6, 7, 8, 9]);
    let pages: Vec<_> = released.map(|it| it.library.number()).collect();
    assert_eq!(pages, PAGE);
}

#[test]
fn at_most_one_version_is_open_and_it_has_a_new_format_and_link() {
    assert!(Version::ALL.len() <= RELEASED as usize + 1);
    for (number, it) in (1..).zip(Version::ALL) {
        assert_eq!(it.number, number);
    }
    for pair in Version::ALL.windows(2) {
        assert!(pair[0].data_format < pair[1].data_format && pair[0].link < pair[1].link);
    }
    assert!(Feature::TABLE.iter().all(|it| it.0.is_in(LATEST)));
}

#[test]
fn a_version_never_falls() {
    let wanted = [None, Some(2), Some(4), Some(6)];
    assert_eq!(wanted.map(|it| adopted(4, it)), [4, 4, 4, 6]);
}
