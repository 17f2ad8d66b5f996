//! The vectors in `vectors/mutations.jsonl`: seeded edits of saved responses, epochs files and
//! recovery records, each with this crate's verdict. The other verifiers' tests repeat the edits.
//!
//! Making them also checks that no edit of certified content is accepted.

use std::collections::BTreeSet;
use std::ops::Range;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use byzantine_proof::{Epochs, Policy, SavedFile, SavedResponse};
use fastrand::Rng;
use serde_json::{Value, json};

use crate::catalogue::{answered, get, gzip};
use crate::generated::genuine;
use crate::history::{History, members};
use crate::mutations::shows;
use crate::recovery::{acceptance_of, recover};
use crate::service::{Exchange, transfer};
use crate::vector::{Vector, latin1};
use crate::vectors::published_http;

const SEED: u64 = 1;

/// For each original.
const EDITS: usize = 400;

/// Parted by `|`: numbers at the limits of their types, and what only some languages take for a
/// digit, a blank or a line end.
const WORDS: &str = "|0|1|00|+1|-|--|.|a|A|=|,|:|%|%0a|%0A|%25| |\t|\n|\r|\r\n|\n\n|\0|\x0b|\x0c|\
    \x1c|\x7f|\u{85}|\u{a0}|\u{2028}|\u{feff}|\u{663}|é|1 2|2 1|1 1|255|256|4294967295|4294967296|\
    9223372036854775807|9223372036854775808|a.b|a.b.c|a-.b.c|a..b.c|c2sp.org/tlog-proof@v1";

/// What may precede a saved response.
const HEADS: &[&str] = &[
    "HTTP/1.1 100 Continue\r\n",
    "HTTP/1.1 101 Switching Protocols\r\n",
    "HTTP/1.1 103 Early Hints\r\nlink: </a>\r\n",
    "HTTP/1.1 103 Early Hints\r\nContent-Type: text/html\r\n",
    "HTTP/1.1 103 Early Hints\r\nDate: earlier\r\n",
    "HTTP/1.1 200 Connection established\r\n",
    "HTTP/1.0 200 Connection Established\r\nProxy-agent: tinyproxy\r\n",
    "HTTP/1.1 200 Connection established\r\nx-payment: accepted\r\n",
    "HTTP/1.1 200 Paid. Connection established\r\n",
    "HTTP/1.1 201 Connection established\r\n",
    "HTTP/2 302\r\nlocation: /\r\n",
];

/// Replaces a range of a file, or of what one of its `extra` lines encodes.
struct Edit {
    /// The number of that line, from 1; 0 for the file itself.
    extra: usize,
    range: Range<usize>,
    inserted: Vec<u8>,
}

impl Edit {
    /// Half of the edits get past the base64, and most of those change the leaf.
    fn random(random: &mut Rng, file: &[u8]) -> Self {
        let extras = extras(file);
        if random.bool() {
            return Self::within(random, 0, file);
        }
        let extra = below(random, extras.len());
        let mut text = STANDARD.decode(&file[extras[extra].clone()]).unwrap();
        if random.u8(..3) > 0 {
            text.truncate(text.windows(2).position(|it| it == b"\n\n").unwrap() + 1);
        }
        Self::within(random, extra + 1, &text)
    }

    /// Chooses a word first, so that long keys and hashes do not get most of the edits.
    fn within(random: &mut Rng, extra: usize, text: &[u8]) -> Self {
        let mut words = pieces(text, b" \n%:");
        let word = words.swap_remove(below(random, words.len()));
        let mut lines = pieces(text, b"\n").into_iter();
        let line = lines.find(|it| it.end >= word.end).unwrap();
        let line = line.start..text.len().min(line.end + 1);
        let at = word.start + below(random, word.len());
        let words: Vec<&str> = WORDS.split('|').collect();
        let other = words[below(random, words.len())].as_bytes().to_vec();
        let (range, inserted) = match random.u8(..10) {
            0 => (at..at + 1, vec![text[at] ^ (1 << random.u8(..8))]),
            1 => (at..at, other),
            2 => (word.start..word.start, other),
            3 => (word.end..word.end, other),
            4 if line.len() < 200 => (line.start..line.start, text[line].to_vec()),
            4 => (at..text.len(), Vec::new()),
            5 => (line, Vec::new()),
            _ => (word, other),
        };
        Self {
            extra,
            range,
            inserted,
        }
    }

    /// Puts one or two other responses first.
    fn preceding(random: &mut Rng) -> Self {
        let heads = (0..random.u8(1..3)).flat_map(|_| [HEADS[below(random, HEADS.len())], "\r\n"]);
        Self {
            extra: 0,
            range: 0..0,
            inserted: heads.collect::<String>().into_bytes(),
        }
    }

    fn apply(&self, file: &[u8]) -> Vec<u8> {
        let Some(extra) = self.extra.checked_sub(1) else {
            return spliced(file, &self.range, &self.inserted);
        };
        let place = &extras(file)[extra];
        let text = STANDARD.decode(&file[place.clone()]).unwrap();
        let text = STANDARD.encode(spliced(&text, &self.range, &self.inserted));
        spliced(file, place, text.as_bytes())
    }

    fn to_json(&self, expect: &str, is_plain: bool) -> Value {
        let (range, inserted) = (&self.range, latin1(&self.inserted));
        json!([
            self.extra,
            range.start,
            range.end,
            inserted,
            expect,
            is_plain
        ])
    }
}

/// Unlike `Rng::usize`, the same on every platform.
fn below(random: &mut Rng, bound: usize) -> usize {
    usize::try_from(random.u32(..)).unwrap() % bound
}

fn spliced(text: &[u8], range: &Range<usize>, inserted: &[u8]) -> Vec<u8> {
    [&text[..range.start], inserted, &text[range.end..]].concat()
}

/// The runs of bytes between separators.
fn pieces(text: &[u8], separators: &[u8]) -> Vec<Range<usize>> {
    let (mut start, mut pieces) = (0, Vec::new());
    for piece in text.split(|byte| separators.contains(byte)) {
        pieces.extend((!piece.is_empty()).then_some(start..start + piece.len()));
        start += piece.len() + 1;
    }
    pieces
}

/// The base64 of each `extra` line, in an epochs file or in a header field.
fn extras(file: &[u8]) -> Vec<Range<usize>> {
    let words = pieces(file, b" \n%");
    let named = words.windows(2);
    let named = named.filter(|it| file[it[0].clone()].ends_with(b"extra"));
    named.map(|it| it[1].clone()).collect()
}

/// The file that curl saves.
fn saved(vector: &Vector) -> Vec<u8> {
    let mut file = format!("HTTP/1.1 {:03} Any\r\n", vector.status).into_bytes();
    for (name, value) in &vector.headers {
        file.extend([name.as_bytes(), b": ", value, b"\r\n"].concat());
    }
    [&file[..], b"\r\n", &vector.body].concat()
}

/// The verdict on a file, and the response that it is about. These are the steps of `byz verify`.
fn verdict(original: &Vector, file: &[u8]) -> (&'static str, Option<Vector>) {
    let file = SavedFile::new(file);
    let response = match file.response() {
        Ok(response) => response,
        Err(error) => return (error.name(), None),
    };
    let judged = |response: &SavedResponse<'_>| {
        let fields = response.fields.iter();
        let fields = fields.map(|(name, value)| ((*name).to_owned(), value.to_vec()));
        let vector = Vector {
            status: response.status,
            headers: fields.collect(),
            body: response.body.to_vec(),
            redirected: response.redirected,
            ..original.clone()
        };
        (vector.ending().err().unwrap_or("verified"), Some(vector))
    };
    match (judged(&response), response.without_added_line_ends()) {
        (("E_BODY", _), Some(delimited)) => judged(&delimited),
        (whole, _) => whole,
    }
}

fn responses(random: &mut Rng, lines: &mut Vec<Value>) {
    let mut compressed = genuine(&get());
    compressed.body = gzip(&compressed.body);
    let coding = ("content-encoding".to_owned(), b"gzip".to_vec());
    compressed.headers.push(coding);
    let originals: [(&str, Vector, Exchange); 3] = [
        ("Four replicas", answered("", &transfer()), transfer()),
        ("Many fields", genuine(&get()), get()),
        ("Compressed by a proxy", compressed, get()),
    ];
    let mut verdicts = BTreeSet::new();
    for (about, original, exchange) in originals {
        let (file, certified) = (saved(&original), original.ending());
        let mut line = original.to_json();
        assert_eq!(line["expect"], "verified", "{about}");
        line.as_object_mut().unwrap().remove("response");
        (line["about"], line["file"]) = (json!(about), json!(latin1(&file)));
        lines.push(line);
        // What becomes of a damaged gzip stream is left to each inflate library.
        let is_compressed = original.body != exchange.body;
        let editable = &file[..file.len() - usize::from(is_compressed) * original.body.len()];
        for _ in 0..EDITS {
            let edit = match random.u8(..12) {
                0 => Edit::preceding(random),
                _ => Edit::random(random, editable),
            };
            let edited = edit.apply(&file);
            let (expect, read) = verdict(&original, &edited);
            let line = edit.to_json(expect, read.as_ref().is_some_and(|it| saved(it) == edited));
            if let Some(mut read) = read.filter(|_| expect == "verified") {
                assert_eq!(read.ending(), certified, "{about}: {line}");
                if is_compressed {
                    read.body = exchange.body.clone();
                }
                assert!(shows(&read, &exchange), "{about}: {line}");
            }
            verdicts.insert(expect);
            lines.push(line);
        }
    }
    assert!(verdicts.len() >= 10, "{verdicts:?}");
}

/// One replica, since the other languages need milliseconds for the keys of each.
fn epochs(random: &mut Rng, lines: &mut Vec<Value>) {
    let mut history = History::with(members(0, 1, 0, 1), published_http());
    let (rotated, record) = (history.resize(1, 0, &[]), recover(&mut history));
    let later = history.resize(1, 0, &[]).to_text();
    let (rotated, accepting) = (rotated.to_text(), acceptance_of(&record));
    let record = record.to_text();
    let originals = [
        ("A reconfiguration", 0, rotated.clone()),
        ("A recovery record", 1, record.clone()),
        ("A skipped proof", 1, [&*rotated, &record].concat()),
        ("A skipped record", 2, [&*record, &later].concat()),
    ];
    let mut verdicts = BTreeSet::new();
    for (about, epoch, file) in originals {
        let policy = Policy::of(&members(epoch, 1, 0, 1)).to_string() + &accepting;
        let trusted = Epochs::new(Policy::parse(&policy).unwrap());
        let mut genuine = trusted.clone();
        genuine.load(&file).unwrap();
        assert_eq!(genuine.policies().len(), 2, "{about}");
        lines.push(json!({"about": about, "policy": policy, "file": latin1(file.as_bytes())}));
        for _ in 0..EDITS {
            let (edit, mut epochs) = (Edit::random(random, file.as_bytes()), trusted.clone());
            let edited = edit.apply(file.as_bytes());
            let expect = match epochs.load(&String::from_utf8_lossy(&edited)) {
                Ok(()) => epochs.current().origin().to_string(),
                Err(error) => error.to_string().split(':').next().unwrap().to_owned(),
            };
            let line = edit.to_json(&expect, true);
            let is_genuine = genuine.policies().starts_with(epochs.policies());
            assert!(is_genuine, "{about}: {line}");
            assert_eq!(configurations(&epochs).len(), epochs.policies().len() - 1);
            let is_unchanged = configurations(&genuine).starts_with(&configurations(&epochs));
            assert!(is_unchanged, "{about}: {line}");
            verdicts.insert(expect);
            lines.push(line);
        }
    }
    assert!(verdicts.len() >= 5, "{verdicts:?}");
}

/// Those in the proofs that were followed.
fn configurations(epochs: &Epochs) -> Vec<String> {
    let file = epochs.as_text();
    let configuration = |place: Range<usize>| {
        let extra = String::from_utf8(STANDARD.decode(&file[place]).unwrap()).unwrap();
        extra.split_once("\n\n").unwrap().1.to_owned()
    };
    let extras = extras(file.as_bytes());
    extras.into_iter().map(configuration).collect()
}

pub(crate) fn text() -> String {
    let (mut random, mut lines) = (Rng::with_seed(SEED), Vec::new());
    responses(&mut random, &mut lines);
    epochs(&mut random, &mut lines);
    lines.iter().map(|it| it.to_string() + "\n").collect()
}
