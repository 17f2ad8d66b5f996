use std::collections::BTreeMap;

use bytes::Bytes;
use byzantine_base::config::limits::DEFERRED_KEYS;
use byzantine_consensus::Answer;
use redb::ReadableTable as _;
use redb::backends::InMemoryBackend;
use redb::{ReadableDatabase as _, ReadableTableMetadata as _};

use super::*;

const FOREVER: UnixMillis = UnixMillis(u64::MAX);

/// An index with what a ledger keeps around it.
struct Host {
    index: Index,
    file: Database,
    /// The responses of each sequence.
    entries: Vec<Vec<SettledAnswer>>,
    /// How many of them the file has.
    stored: usize,
    now: UnixMillis,
}

impl Host {
    fn new() -> Self {
        let file = Database::builder().create_with_backend(InMemoryBackend::new());
        let mut host = Self {
            index: Index::default(),
            file: file.unwrap(),
            entries: Vec::new(),
            stored: 0,
            now: UnixMillis(0),
        };
        host.index.defer(Schedule::complete(Sequence(0)));
        host.commit();
        host
    }

    fn last(&self) -> Sequence {
        Sequence(self.entries.len() as u64)
    }

    fn append(&mut self, answers: Vec<SettledAnswer>) {
        self.index.add(self.last().next(), &answers);
        self.entries.push(answers);
    }

    fn write(&mut self) -> (WriteTransaction, Written) {
        let (write, last) = (self.file.begin_write().unwrap(), self.last());
        let from = Digest::of(&last.0.to_be_bytes());
        let written = self.index.write(&write, last, self.now, from).unwrap();
        (write, written)
    }

    fn commit(&mut self) {
        let (write, written) = self.write();
        write.commit().unwrap();
        self.index.committed(written);
        self.stored = self.entries.len();
    }

    /// Loses what was not committed. Returns how many rows had to be read.
    fn crash(&mut self) -> usize {
        self.entries.truncate(self.stored);
        let facts = self.file.begin_read().unwrap().open_table(FACTS).unwrap();
        let bytes = facts.get(INDEXED).unwrap().unwrap();
        let schedule = Schedule::decode(bytes.value(), self.last()).unwrap();
        let first = schedule.first_deferred();
        self.index = Index::default();
        self.index.defer(schedule);
        let entries = (1..).map(Sequence).zip(&self.entries);
        let deferred = entries.filter(|(sequence, _)| *sequence >= first);
        let add = |(sequence, answers): (_, &Vec<_>)| {
            self.index.add(sequence, answers);
            answers.len()
        };
        deferred.map(add).sum()
    }

    fn rows_in_file(&self) -> u64 {
        let calls = self.file.begin_read().unwrap().open_table(CALLS).unwrap();
        calls.len().unwrap()
    }

    fn assert_finds_the_newest_of_each_name(&mut self, names: &[Digest]) {
        let mut model = BTreeMap::new();
        for (sequence, answers) in (1..).map(Sequence).zip(&self.entries) {
            for (index, it) in (0..).zip(answers) {
                model.insert((it.call.is_some(), it.key_hash), (sequence, index));
            }
        }
        let place = |it: Option<Remembered>| it.map(|it| (it.sequence, it.index));
        for name in names {
            let call = self.index.call(&self.file, name).unwrap();
            assert_eq!(place(call).as_ref(), model.get(&(true, *name)));
            let refusal = self.index.refusal(&self.file, RequestId(*name)).unwrap();
            assert_eq!(place(refusal).as_ref(), model.get(&(false, *name)));
        }
    }
}

fn answer(name: Digest, is_call: bool, until: UnixMillis) -> SettledAnswer {
    SettledAnswer {
        request_id: RequestId(name),
        key_hash: name,
        call: is_call.then_some(1),
        until,
        answer: Answer {
            leaf: Bytes::new(),
            fields: Bytes::new(),
            content: Bytes::new(),
        },
    }
}

fn name(number: usize) -> Digest {
    Digest::of(&number.to_be_bytes())
}

#[test]
fn the_newest_row_is_found_across_writes_failed_writes_and_crashes() {
    let names: Vec<_> = (0..3000).map(name).collect();
    let (mut host, mut random) = (Host::new(), fastrand::Rng::with_seed(1));
    host.assert_finds_the_newest_of_each_name(&names);
    for step in 1..=2000 {
        let count = random.usize(..256);
        let mut any = || answer(names[random.usize(..3000)], random.u8(..) > 50, FOREVER);
        host.append((0..count).map(|_| any()).collect());
        match random.u8(..100) {
            0 => drop(host.crash()),
            1..5 => drop(host.write()),
            5..30 => host.commit(),
            _ => {}
        }
        if step < 10 || step % 500 == 0 {
            host.assert_finds_the_newest_of_each_name(&names);
        }
    }
    assert_eq!(host.rows_in_file(), 3000);
}

#[test]
fn keys_of_one_bucket_do_not_raise_the_memory_or_the_work_of_a_start() {
    let mut host = Host::new();
    let in_last_bucket = |number| {
        let mut bytes = *name(number).as_bytes();
        bytes[0] = u8::MAX;
        answer(Digest::from_bytes(bytes), true, FOREVER)
    };
    let mut most = 0;
    for first in (0..DEFERRED_KEYS + 8192).step_by(256) {
        host.append((first..first + 256).map(in_last_bucket).collect());
        host.commit();
        most = most.max(host.index.calls.in_memory());
    }
    assert!(
        (DEFERRED_KEYS / 2..=DEFERRED_KEYS).contains(&most),
        "{most}"
    );
    assert!(host.crash() <= DEFERRED_KEYS);
    assert_eq!(host.index.calls.in_memory(), 8192);
}

#[test]
fn buckets_get_their_turns_although_each_start_appends_little() {
    let mut host = Host::new();
    for first in (0..2000).step_by(100) {
        let answers = (first..first + 100).map(|it| answer(name(it), true, FOREVER));
        host.append(answers.collect());
        host.commit();
        host.crash();
    }
    assert!(host.rows_in_file() > 0);
}

#[test]
fn expired_rows_leave_the_file() {
    let mut host = Host::new();
    let answers = (0..1000).map(|it| answer(name(it), true, UnixMillis(5)));
    host.append(answers.collect());
    (0..DEFERRED_KEYS).for_each(|_| host.append(Vec::new()));
    host.commit();
    assert_eq!(host.rows_in_file(), 1000);
    host.now = UnixMillis(6);
    let answers = (1000..1300).map(|it| answer(name(it), true, FOREVER));
    host.append(answers.collect());
    (0..DEFERRED_KEYS).for_each(|_| host.append(Vec::new()));
    host.commit();
    assert_eq!(host.rows_in_file(), 300);
}

#[test]
fn a_schedule_beyond_the_ledger_or_of_another_length_is_invalid() {
    let bytes = Schedule::complete(Sequence(7)).encode();
    let decoded = Schedule::decode(&bytes, Sequence(7));
    assert_eq!(decoded, Some(Schedule::complete(Sequence(7))));
    assert_eq!(Schedule::decode(&bytes, Sequence(6)), None);
    assert_eq!(Schedule::decode(&bytes[8..], Sequence(7)), None);
}
