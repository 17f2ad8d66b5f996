//! What an unmodified program sees: a small one in C, which the C compiler makes here.

mod program;

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use byzantine_determinism::{Behavior, Page, Secret, Start};
use byzantine_test_support::{PATIENCE, eventually};
use program::{Program, once};
use tempfile::TempDir;

const STANDS: Duration = PATIENCE;

/// 2033, when all tests will still be in the past.
const TIME: u64 = 2_000_000_000_000;

fn secret() -> Secret {
    Secret::new([1; 32])
}

fn agreed() -> Start {
    Start::Agreed {
        time: TIME,
        key: secret().start_key(),
    }
}

/// Sends the request with that number as a sidecar does.
fn ask(page: &mut Page, program: &mut Program, number: u8) -> String {
    let time = TIME + u64::from(number) * 1000;
    let begun = page.begin(time, &secret().key(&[number; 32]));
    begun.expect("the page can be written");
    program.ask("GET / HTTP/1.1\r\nByzantine-Time: 2033\r\n\r\n")
}

/// All that a program says about three requests.
fn transcript(directory: &TempDir) -> Vec<String> {
    transcript_of_version(directory, Behavior::LATEST)
}

fn transcript_of_version(directory: &TempDir, behavior: Behavior) -> Vec<String> {
    let path = directory.path().join("page");
    let mut page = Page::open(&path, &agreed(), STANDS, behavior).expect("a page");
    let (mut program, first) = Program::start(&path);
    let answers = (1..=3).map(|number| ask(&mut page, &mut program, number));
    std::iter::once(first).chain(answers).collect()
}

/// Old data: a replay needs the whole milliseconds that the earlier library showed.
#[test]
fn the_clock_has_microseconds_from_version_9_on() {
    for (behavior, beyond) in [(Behavior::V8, 0), (Behavior::LATEST, 999_000)] {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("page");
        let mut page = Page::open(&path, &agreed(), STANDS, behavior).unwrap();
        let (mut program, _) = Program::start(&path);
        let time = Duration::from_millis(TIME) + Duration::from_micros(999);
        page.begin_at(time, &secret().key(&[1; 32])).unwrap();
        program.ask("GET / HTTP/1.1\r\nByzantine-Time: 2033\r\n\r\n");
        assert_eq!(program.ask("n"), (TIME * 1_000_000 + beyond).to_string());
    }
}

#[test]
fn equal_requests_find_equal_moments() {
    let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [one, other] = directories.each_ref().map(transcript);
    assert_eq!(one, other);
    let times: Vec<_> = one.iter().map(|said| &said[..13]).collect();
    assert_eq!(
        times,
        [
            "2000000000000",
            "2000000001000",
            "2000000002000",
            "2000000003000"
        ]
    );
    let mut drawn: Vec<_> = one
        .iter()
        .flat_map(|said| said.split(' ').skip(1))
        .collect();
    drawn.sort_unstable();
    drawn.dedup();
    assert_eq!(drawn.len(), 20, "nothing random came twice: {one:?}");
    // It is killed, started again, and fed its history.
    assert_eq!(transcript(&directories[0]), one);
}

/// Computed with another implementation of HMAC and `ChaCha20`.
/// Old data: the one stream of version 1. Later versions have one for each length of a draw.
#[test]
fn random_bytes_are_those_of_chacha20() {
    let directory = tempfile::tempdir().unwrap();
    let said = transcript_of_version(&directory, Behavior::V1);
    // What streams read is buffered, and so takes more.
    let said = said[1].rsplit_once(' ').expect("five numbers").0;
    assert_eq!(
        said,
        "2000000001000 3913e53c398fb696 64ca246632404bfe 4ee7ecc42bdeb1ea edc368241d61b6af"
    );
}

#[test]
fn what_follows_an_answer_belongs_to_its_request() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("page");
    let mut page = Page::open(&path, &agreed(), STANDS, Behavior::LATEST).unwrap();
    let (mut program, _) = Program::start(&path);
    ask(&mut page, &mut program, 1);
    page.begin(TIME + 9000, &secret().key(&[9; 32])).unwrap();
    let after = program.ask("something else");
    assert!(after.starts_with("2000000001000 "), "{after}");
}

#[test]
fn a_sidecar_that_starts_again_goes_on() {
    let directory = tempfile::tempdir().unwrap();
    let expected = transcript(&tempfile::tempdir().unwrap());
    let path = directory.path().join("page");
    let mut page = Page::open(&path, &agreed(), STANDS, Behavior::LATEST).unwrap();
    let (mut program, _) = Program::start(&path);
    assert_eq!(ask(&mut page, &mut program, 1), expected[1]);
    let mut page = Page::open(&path, &agreed(), STANDS, Behavior::LATEST).unwrap();
    assert_eq!(ask(&mut page, &mut program, 2), expected[2]);
}

#[test]
fn a_child_goes_on_where_its_parent_is() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("page");
    let mut page = Page::open(&path, &agreed(), STANDS, Behavior::LATEST).unwrap();
    let (mut program, first) = Program::start(&path);
    let own = ask(&mut page, &mut program, 1);
    let child = program.ask("child");
    assert!(child.starts_with(&own[..13]), "{child}");
    assert!(child != own && child[13..] != first[13..], "{child}");
}

/// One that keeps its data must not make the same identifiers at each start.
#[test]
fn a_fresh_start_is_like_no_other() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("page");
    let mut page = Page::open(&path, &Start::Fresh, STANDS, Behavior::LATEST).unwrap();
    let other = Program::start(&path).1;
    let (mut program, one) = Program::start(&path);
    assert_ne!(one[13..], other[13..]);
    let shown = Duration::from_millis(one[..13].parse().unwrap());
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    assert!(now.abs_diff(shown) < STANDS, "{one}");
    let answer = ask(&mut page, &mut program, 1);
    assert!(answer.starts_with("2000000001000 "), "{answer}");
}

#[test]
fn the_clock_runs_on_after_a_while() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("page");
    let _page = Page::open(&path, &agreed(), Duration::from_millis(1), Behavior::LATEST).unwrap();
    let (mut program, _) = Program::start(&path);
    let shows = |said: &str| said[..13].parse::<u64>().unwrap();
    let mut last = shows(&program.ask("what time is it?"));
    while last == TIME {
        last = shows(&program.ask("what time is it?"));
    }
    assert!(last > TIME);
}

/// Old data: a replay needs what the earlier library did.
#[test]
fn a_start_that_outlasts_the_request_timeout_sees_one_time() {
    let timeout = Duration::from_millis(50);
    for (behavior, stands_still) in [(Behavior::V1, false), (Behavior::LATEST, true)] {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("page");
        let _page = Page::open(&path, &agreed(), timeout, behavior).unwrap();
        let (mut program, _) = Program::start(&path);
        std::thread::sleep(4 * timeout);
        let said = program.ask("GET /health HTTP/1.1\r\n\r\n");
        let unchanged = said.starts_with(&TIME.to_string());
        assert_eq!(unchanged, stands_still, "{behavior:?}: {said}");
    }
}

#[test]
fn waiting_until_a_time_takes_as_long_as_ever() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("page");
    let _page = Page::open(&path, &agreed(), STANDS, Behavior::LATEST).unwrap();
    // A busy machine can lengthen a wait, but not shorten it.
    eventually("a wait that ends on time", || {
        let waited: u64 = once(Some(&path), "wait").parse().unwrap();
        assert!(waited >= 200, "{waited} ms");
        waited < 2000
    });
}

#[test]
fn a_program_without_its_page_ends_and_says_why() {
    let ended = program::command(Some("/nowhere".as_ref()), "")
        .output()
        .unwrap();
    assert_eq!(ended.status.code(), Some(78));
    let said = String::from_utf8(ended.stderr).unwrap();
    assert!(said.contains("BYZANTINE_PAGE"), "{said}");
}

/// The best of ten pairs, since others use this machine too.
#[test]
#[ignore = "a benchmark, which `cargo xtask nightly clock` runs"]
fn a_look_at_the_clock_takes_at_most_twice_as_long() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("page");
    let _page = Page::open(&path, &agreed(), STANDS, Behavior::LATEST).unwrap();
    let measure = |page| once(page, "measure").parse::<f64>().unwrap();
    let pairs: Vec<_> = (0..10)
        .map(|_| (measure(None), measure(Some(&path))))
        .collect();
    let best = |all: &mut dyn Iterator<Item = f64>| all.fold(f64::INFINITY, f64::min);
    let native = best(&mut pairs.iter().map(|pair| pair.0));
    let agreed = best(&mut pairs.iter().map(|pair| pair.1));
    println!("{native} ns natively, {agreed} ns with the agreed time");
    assert!(agreed <= 2.0 * native, "{native} ns natively, {agreed} ns");
}
