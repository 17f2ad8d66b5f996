//! Finds generators of random numbers that bypass the preloaded library in an app's code.
//!
//! That a program has one does not show that it uses it, so these only explain a difference.

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use memchr::memmem;

/// Larger files are not read.
pub(crate) const MAX_BYTES: u64 = 512 << 20;

/// The names of files whose generators the library replaces begin with one of these.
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
    /// What the file has, and what to do about it.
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
    /// Takes the directory of a process in `/proc`.
    pub(crate) fn of(process: &Path) -> Self {
        let mut files = BTreeMap::<_, Vec<_>>::new();
        let table = fs::read_to_string(process.join("maps")).unwrap_or_default();
        for (path, range) in table.lines().filter_map(executable_mapping) {
            files.entry(path).or_default().push(range);
        }
        Self(files)
    }

    /// Reads all the files.
    pub(crate) fn generators(&self) -> Vec<(&Path, Generator)> {
        let found = self.0.iter().filter_map(|(path, code)| {
            let name = path.file_name()?.to_string_lossy();
            let is_replaced = REPLACED.iter().any(|it| name.starts_with(it));
            // Ruby's extensions only call that function.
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

/// Both instructions report a failure in the carry flag, so a test of that follows them.
fn asks_processor(code: &[u8]) -> bool {
    let tests_carry = |it: &[u8]| {
        matches!(
            it,
            [0x72 | 0x73, _] | [0x0f, 0x42 | 0x43 | 0x82 | 0x83 | 0x92 | 0x93]
        )
    };
    memmem::find_iter(code, b"\x0f\xc7").any(|at| match &code[at + 2..] {
        // With 0xff, these bytes are usually part of a negative distance.
        [0xf0..=0xfe, rest @ ..] if rest.first() != Some(&0xff) => {
            rest.windows(2).take(8).any(tests_carry)
        }
        _ => false,
    })
}
