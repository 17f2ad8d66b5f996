//! The warning `random-source`: finds generators of random numbers in the app's code that bypass
//! the preloaded library.
//!
//! A program may contain such a generator without using it, so one is reported only to explain a
//! difference.

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use memchr::memmem;

/// Larger files are not read.
pub(crate) const MAX_BYTES: u64 = 512 << 20;

/// The name prefixes of the files whose generators the preloaded library replaces.
const REPLACED: [&str; 4] = ["libcrypto.so", "libstdc++.so", "libnode", "node"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Generator {
    Processor,
    OwnOpenSsl,
    Ruby,
    RustThreads,
}

/// Text that only a file with such a generator has.
const MARKS: [(&str, Generator); 4] = [
    ("OPENSSL_ia32cap", Generator::OwnOpenSsl),
    ("rb_random_real", Generator::Ruby),
    ("could not initialize thread_rng", Generator::RustThreads),
    ("could not initialize ThreadRng", Generator::RustThreads),
];

impl Generator {
    /// Describes the generator, and gives the advice for it.
    pub(crate) const fn explain(self) -> (&'static str, &'static str) {
        match self {
            Self::Processor => (
                "the processor's instructions RDRAND or RDSEED",
                "draw from getrandom or /dev/urandom instead; in C++, link libstdc++ dynamically",
            ),
            Self::OwnOpenSsl => (
                "its own copy of OpenSSL, BoringSSL or AWS-LC",
                "create keys beforehand, and sign with HMAC or Ed25519, which draw no random \
                 numbers; or use a build that links OpenSSL dynamically",
            ),
            Self::Ruby => (
                "Ruby's rand and shuffle, which are seeded from a memory address",
                "use SecureRandom.random_number, and shuffle(random: SecureRandom)",
            ),
            Self::RustThreads => (
                "the generator that Rust's rand crate keeps for each thread",
                "use the system's generator, or let one thread handle all requests",
            ),
        }
    }
}

/// The files that a process executes, each with the ranges of its machine code.
#[derive(Debug, Default)]
pub(crate) struct Code(BTreeMap<PathBuf, Vec<Range<usize>>>);

impl Code {
    /// Reads the mappings of the process whose directory in `/proc` is `process`.
    pub(crate) fn of(process: &Path) -> Self {
        let mut files = BTreeMap::<_, Vec<_>>::new();
        let table = fs::read_to_string(process.join("maps")).unwrap_or_default();
        for (path, range) in table.lines().filter_map(executable_mapping) {
            files.entry(path).or_default().push(range);
        }
        Self(files)
    }

    /// Reads each mapped file, and returns those that contain a generator.
    pub(crate) fn generators(&self) -> Vec<(&Path, Generator)> {
        let found = self.0.iter().filter_map(|(path, code)| {
            let name = path.file_name()?.to_string_lossy();
            let is_replaced = REPLACED.iter().any(|it| name.starts_with(it));
            // Ruby's extensions name `rb_random_real` only to call it.
            let is_possible = |it: &Generator| *it != Generator::Ruby || name.contains("ruby");
            let is_read = !is_replaced && fs::metadata(path).ok()?.len() <= MAX_BYTES;
            let bytes = is_read.then(|| fs::read(path))?.ok()?;
            Some((path.as_path(), generator(&bytes, code).filter(is_possible)?))
        });
        found.collect()
    }
}

/// Reads a line of `/proc/ID/maps`.
fn executable_mapping(line: &str) -> Option<(PathBuf, Range<usize>)> {
    let hexadecimal = |text| usize::from_str_radix(text, 16).ok();
    let mut fields = line.split(' ');
    let (start, end) = fields.next()?.split_once('-')?;
    let (is_code, offset) = (fields.next()?.contains('x'), hexadecimal(fields.next()?)?);
    let length = hexadecimal(end)?.checked_sub(hexadecimal(start)?)?;
    let path = &line[line.find('/')?..];
    is_code.then(|| (path.into(), offset..offset.saturating_add(length)))
}

fn generator(file: &[u8], code: &[Range<usize>]) -> Option<Generator> {
    let mut marks = MARKS.into_iter();
    let marked = marks.find(|(mark, _)| memmem::find(file, mark.as_bytes()).is_some());
    let mut parts = code
        .iter()
        .filter_map(|it| file.get(it.start..it.end.min(file.len())));
    match marked {
        Some((_, generator)) => Some(generator),
        None if cfg!(target_arch = "x86_64") && parts.any(asks_processor) => {
            Some(Generator::Processor)
        }
        None => None,
    }
}

/// Returns true if x86-64 code seems to contain `RDRAND` or `RDSEED`. Both report a failure in the
/// carry flag, so a test of that flag follows them.
fn asks_processor(code: &[u8]) -> bool {
    let tests_carry = |it: &[u8]| {
        matches!(
            it,
            [0x72 | 0x73, _] | [0x0f, 0x42 | 0x43 | 0x82 | 0x83 | 0x92 | 0x93]
        )
    };
    memmem::find_iter(code, b"\x0f\xc7").any(|at| match &code[at + 2..] {
        // Followed by 0xff, these bytes are usually part of a negative displacement.
        [0xf0..=0xfe, rest @ ..] if rest.first() != Some(&0xff) => {
            rest.windows(2).take(8).any(tests_carry)
        }
        _ => false,
    })
}
