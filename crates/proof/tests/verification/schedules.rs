//! Schedules: what an expression means, which tick is due, and their lines in a configuration.

use std::collections::BTreeSet;

use byzantine_proof::{
    Change, Client, Configuration, Cron, Epochs, Handover, IdempotencyKey, MAX_SCHEDULES, Policy,
    Schedule, ScheduleError, Schedules, SuccessionError, Switch, Tick, key_hash,
};
use chrono::{DateTime, Datelike, Timelike};
use fastrand::Rng;

use crate::history::{History, http, members};

const MINUTE: u64 = 60_000;
const HOUR: u64 = 60 * MINUTE;

/// 2027-01-01T03:00:00Z.
const THREE: u64 = 1_798_772_400_000;

fn job(name: &str, cron: &str, path: &str) -> Result<Schedule, ScheduleError> {
    Schedule::new(name, Cron::parse(cron)?, path)
}

fn invoices() -> Schedule {
    job("invoices", "0 3 * * *", "/jobs/invoices").unwrap()
}

fn two() -> Schedules {
    let sweep = job("sweep", "*/5  * * * mon-fri", "/sweep/").unwrap();
    let sweep = sweep.with_method("DELETE").unwrap();
    Schedules::new(vec![sweep.with_deadline_ms(MINUTE).unwrap(), invoices()]).unwrap()
}

fn initial() -> Configuration {
    Configuration::initial(members(0, 4, 1, 3), http())
}

fn scheduled() -> Configuration {
    initial().successor(Change::Schedules(two())).unwrap()
}

#[test]
fn expressions_mean_what_the_vectors_say() {
    let lines = include_str!("../../vectors/cron.txt").lines();
    let vectors: Vec<_> = lines.filter(|it| !it.starts_with('#')).collect();
    assert!(vectors.len() >= 25);
    for line in vectors {
        let parts: Vec<_> = line.split(" | ").collect();
        let cron = Cron::parse(parts[0]).unwrap();
        let [time, latest, next] = [1, 2, 3].map(|at| parts[at].parse().unwrap());
        let found = (cron.latest(time), cron.next(time));
        assert_eq!(found, (Some(latest), Some(next)), "{line}");
    }
}

/// A random field, and its values.
fn field(random: &mut Rng, low: u32, high: u32) -> (String, BTreeSet<u32>) {
    if random.u8(..3) == 0 {
        return ("*".to_owned(), (low..=high).collect());
    }
    let (mut items, mut values) = (Vec::new(), BTreeSet::new());
    for _ in 0..random.u8(1..3) {
        let (first, step) = (random.u32(low..=high), random.usize(1..7));
        let last = random.u32(first..=high);
        let (item, range, step) = match random.u8(..4) {
            0 => (format!("{first}"), first..=first, 1),
            1 => (format!("{first}-{last}"), first..=last, 1),
            2 => (format!("{first}-{last}/{step}"), first..=last, step),
            _ => (format!("*/{step}"), low..=high, step),
        };
        items.push(item);
        values.extend(range.step_by(step));
    }
    (items.join(","), values)
}

#[test]
fn random_expressions_agree_with_a_search_minute_by_minute() {
    let mut due = 0;
    for seed in 0..300 {
        let mut random = Rng::with_seed(seed);
        let bounds = [(0, 59), (0, 23), (1, 31), (1, 12), (0, 7)];
        let fields = bounds.map(|(low, high)| field(&mut random, low, high));
        let text = fields.each_ref().map(|it| &*it.0).join(" ");
        let matches = |time: &u64| {
            let at = DateTime::from_timestamp_millis(time.cast_signed()).unwrap();
            let has = |place: usize, value| fields[place].1.contains(&value);
            let weekday = at.weekday().number_from_monday();
            let days = [has(2, at.day()), has(4, weekday) || has(4, weekday % 7)];
            let needed = 1 + usize::from(fields[2].0 == "*" || fields[4].0 == "*");
            let day = days.into_iter().filter(|it| *it).count() >= needed;
            has(0, at.minute()) && has(1, at.hour()) && has(3, at.month()) && day
        };
        let cron = Cron::parse(&text).unwrap();
        let time = THREE + random.u64(..40_000 * HOUR);
        let mut minutes = (0..1440).map(|back| (time / MINUTE - back) * MINUTE);
        let (searched, latest) = (minutes.find(matches), cron.latest(time).unwrap());
        let recent = Some(latest).filter(|it| time - it < 24 * HOUR);
        assert_eq!(recent, searched, "{text} at {time}");
        let next = cron.next(time).unwrap();
        assert!(matches(&latest) && matches(&next) && next > time, "{text}");
        assert_eq!(cron.next(latest), Some(next), "{text} at {time}");
        due += usize::from(searched.is_some());
    }
    assert!(due > 50, "{due}");
}

#[test]
fn extensions_and_impossible_expressions_are_refused() {
    let long = format!("{}1 * * * *", "1,".repeat(64));
    let refused = "|@daily|* * * *|* * * * * *|60 * * * *|* 24 * * *|* * 0 * *|* * * 13 *|\
        * * * * 8|0 0 L * *|0 0 15W * *|0 0 ? * *|0 0 * * 5#2|0 0 * * FRIL|0 0 1 * +MON|\
        0 0 *,1 * MON|5/10 * * * *|*/0 * * * *|5-1 * * * *|1, * * * *|MON * * * *|0 0 * MON *|\
        0 0 * * XYZ|0 0 30 2 *|0 0 31 4,6 *|０ * * * *|TZ=UTC 0 3 * *";
    for text in refused.split('|').chain([long.as_str()]) {
        let error = Cron::parse(text).unwrap_err().to_string();
        assert!(error.contains("as in \"0 3 * * MON-FRI\""), "{text}");
    }
}

#[test]
fn a_tick_is_due_from_a_second_after_its_time_until_its_deadline_or_its_successor() {
    let due = |schedule: &Schedule, time| schedule.due(time).map(|it| it.at_ms());
    let times = [999, 1000, HOUR, HOUR + 1].map(|it| due(&invoices(), THREE + it));
    assert_eq!(times, [None, Some(THREE), Some(THREE), None]);
    let often = job("often", "* * * * *", "/often").unwrap();
    let times = [999, 1000].map(|it| due(&often, THREE + MINUTE + it));
    assert_eq!(times, [Some(THREE), Some(THREE + MINUTE)]);
    assert_eq!([0, u64::MAX].map(|it| due(&often, it)), [None, None]);
    assert_eq!(
        [1, MINUTE].map(|it| invoices().tick(THREE + it)),
        [None, None]
    );
}

#[test]
fn a_tick_has_one_name_and_a_key_that_no_client_has() {
    let tick = invoices().tick(THREE).unwrap();
    assert_eq!(tick.to_string(), "invoices;at=1798772400000");
    assert_eq!(Tick::parse(&tick.to_string()).as_ref(), Some(&tick));
    for text in ["a;at=01", "A;at=1", ";at=1", "a;at=", "a; at=1", "a;at=1;b"] {
        assert_eq!(Tick::parse(text), None, "{text}");
    }
    let pinned = "/E4KkoprzqfeYeMKnojhqb9TP3/gTRiBI9bEpOWEfQE=";
    assert_eq!(tick.key_hash().to_base64(), pinned);
    let key = IdempotencyKey::new(&tick.to_string()).unwrap();
    assert_ne!(tick.key_hash(), key_hash(&Client::Anonymous, &key));
}

#[test]
fn every_part_of_a_schedule_is_checked() {
    for name in ["", "A", "1a", "a b", "a;at=1", &"a".repeat(64)] {
        let refused = job(name, "* * * * *", "/a");
        assert!(matches!(refused, Err(ScheduleError::Name(_))), "{name}");
    }
    let long = "/a".repeat(101);
    let paths = "|/|a|//a|/a//|/a/../b|/a?b|/a b|/%61|/.well-known|/.well-known/byzantine/a";
    for path in paths.split('|').chain([long.as_str()]) {
        let refused = job("a", "* * * * *", path);
        assert!(matches!(refused, Err(ScheduleError::Path { .. })), "{path}");
    }
    for method in ["GET", "HEAD", "TRACE", "post"] {
        assert!(invoices().with_method(method).is_err(), "{method}");
    }
    let deadlines = [MINUTE - 1, MINUTE, 24 * HOUR, 24 * HOUR + 1];
    let valid = deadlines.map(|it| invoices().with_deadline_ms(it).is_ok());
    assert_eq!(valid, [false, true, true, false]);
    let twice = Schedules::new(vec![invoices(), invoices()]);
    assert_eq!(twice, Err(ScheduleError::Duplicate("invoices".into())));
}

#[test]
fn the_spellings_of_a_path_are_reserved_and_its_neighbors_are_not() {
    let reserved = "/jobs/invoices /JOBS/Invoices/ /jobs//invoices /jobs/%69nvoices /jobs%2Finvoices \
        /jobs/invoices/1 /jobs/invoices.json /jobs/invoices;a /jobs;a/invoices /jobs\\invoices \
        /a/..%2fjobs/invoices /a/..;/jobs/invoices /jobs/invoices%2f..%2fa /jobs/invoices%20";
    for path in reserved.split(' ') {
        assert!(invoices().reserves(path), "{path}");
    }
    let free = "/ /jobs /jobs/invoices2 /jobs/invoices-old /a/jobs/invoices /jobs/% /jobs/%zz";
    for path in free.split(' ') {
        assert!(!invoices().reserves(path), "{path}");
    }
    assert!(two().get("sweep").unwrap().reserves("/sweep"));
}

#[test]
fn schedules_are_lines_before_the_members_and_only_while_there_are_any() {
    let (on, change) = (scheduled(), Change::Schedules(two()));
    let lines = "\nschedule invoices POST /jobs/invoices 3600000 0 3 * * *\n\
        schedule sweep DELETE /sweep/ 60000 */5 * * * MON-FRI\nmember 0 ";
    assert!(on.to_text().contains(lines), "{}", on.to_text());
    assert_eq!(initial().change_to(&on), Ok(change.clone()));
    assert_eq!(on.successor(change), Err(SuccessionError::Unchanged));
    let off = on.successor(Change::Schedules(Schedules::default()));
    assert!(!off.unwrap().to_text().contains("schedule"));
}

#[test]
fn other_changes_keep_the_schedules_and_cannot_be_mixed_with_them() {
    let pause = Change::Pause(Switch {
        version: "v2".into(),
        handover: Handover::Replay,
        max_pause_ms: 1,
    });
    let paused = scheduled().successor(pause).unwrap();
    let none = Change::Schedules(Schedules::default());
    assert_eq!(paused.successor(none), Err(SuccessionError::Paused));
    let resumed = paused.successor(Change::Resume(None)).unwrap();
    assert_eq!(resumed.schedules(), &two());
    let edited = |it: &Configuration| Configuration::parse(&it.to_text().replace("0 3 *", "0 4 *"));
    let mixed = scheduled().change_to(&edited(&paused).unwrap());
    assert_eq!(mixed, Err(SuccessionError::Mixed));
    assert!(paused.change_to(&edited(&resumed).unwrap()).is_err());
}

#[test]
fn a_client_follows_an_epoch_without_reading_its_schedules() {
    let mut history = History::new(members(0, 4, 1, 3));
    let mut epochs = Epochs::new(Policy::of(&history.log.membership));
    history.change(Change::Schedules(two()));
    let proof = history.resize(4, 1, &[2]);
    assert!(proof.text().contains("\nschedule invoices "));
    epochs.extend(&proof.to_text()).unwrap();
    assert_eq!(epochs.current(), &Policy::of(&history.log.membership));
}

#[test]
fn the_most_and_longest_schedules_fit_a_configuration() {
    let (cron, path) = (format!("{}11 * * * *", "1,".repeat(59)), "/a".repeat(100));
    let longest = |number| job(&format!("a{number:062}"), &cron, &path).unwrap();
    let all = |count| Schedules::new((0..count).map(longest).collect());
    let full = initial().successor(Change::Schedules(all(MAX_SCHEDULES).unwrap()));
    let more = format!("schedule {}\nmember 0 ", longest(99));
    assert!(Configuration::parse(&full.unwrap().to_text().replace("member 0 ", &more)).is_err());
    assert!(all(MAX_SCHEDULES + 1).is_err());
}

#[test]
fn an_edited_line_is_refused_or_written_back_unchanged() {
    let text = scheduled().to_text();
    for (old, new) in [
        ("sweep D", "a D"),
        ("sweep D", "invoices D"),
        ("MON", "mon"),
    ] {
        assert!(
            Configuration::parse(&text.replace(old, new)).is_err(),
            "{new}"
        );
    }
    let lines = text.find("schedule ").unwrap()..text.find("member 0").unwrap();
    let (mut random, mut accepted) = (Rng::with_seed(7), 0);
    for _ in 0..1500 {
        let (mut edited, at) = (text.clone(), random.usize(lines.clone()));
        let new = random.choice(["", " ", "\t", "\n", "0", "7", "*", "/", ",", "-", "a", "L"]);
        edited.replace_range(at..at + random.usize(..2), new.unwrap());
        if let Ok(read) = Configuration::parse(&edited) {
            assert_eq!(read.to_text(), edited);
            accepted += 1;
        }
    }
    assert!((100..1000).contains(&accepted), "{accepted}");
}
