//! Recipients and identities, which are X25519 keys in Bech32 (BIP 173).

use std::str::FromStr;

use curve25519_dalek::MontgomeryPoint;
use zeroize::Zeroizing;

use super::AgeError;

const ALPHABET: &[u8; 32] = b"qpzry9x8gf2tvdw0s3jn54khce6mua7l";

/// 256 bits in groups of five, and the checksum.
const KEY_SYMBOLS: usize = 52;
const CHECKSUM_SYMBOLS: usize = 6;

/// A public key, `age1...`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Recipient(pub(super) MontgomeryPoint);

/// The secret keys in a file of `age-keygen`.
pub struct Identities(pub(super) Vec<Zeroizing<[u8; 32]>>);

impl FromStr for Recipient {
    type Err = AgeError;

    fn from_str(text: &str) -> Result<Self, AgeError> {
        let point = decode("age", text).map(|it| MontgomeryPoint(*it));
        // With a point of small order, anybody could decrypt.
        let point = point.filter(|it| it.mul_clamped([1; 32]).0 != [0; 32]);
        point.map(Self).ok_or(AgeError::Recipient)
    }
}

impl Identities {
    /// Reads one identity from each line that is neither empty nor a comment. Post-quantum and plugin
    /// identities are skipped, because no backup is encrypted to one.
    pub fn parse(text: &str) -> Result<Self, AgeError> {
        let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
        let keys = lines
            .filter(|it| !it.is_empty() && !it.starts_with('#'))
            .map(|it| Zeroizing::new(it.to_ascii_lowercase()))
            .filter(|it| !it.starts_with("age-secret-key-pq-1") && !it.starts_with("age-plugin-"))
            .map(|it| decode("age-secret-key-", &it));
        let keys = keys.collect::<Option<Vec<_>>>().filter(|it| !it.is_empty());
        keys.map(Self).ok_or(AgeError::Identity)
    }
}

fn decode(prefix: &str, text: &str) -> Option<Zeroizing<[u8; 32]>> {
    let letters = text.strip_prefix(prefix)?.strip_prefix('1')?.bytes();
    let symbol = |letter| u8::try_from(ALPHABET.iter().position(|it| *it == letter)?).ok();
    let symbols = Zeroizing::new(letters.map(symbol).collect::<Option<Vec<u8>>>()?);
    let (high, low) = (
        prefix.bytes().map(|it| it >> 5),
        prefix.bytes().map(|it| it & 31),
    );
    let checked = high.chain([0]).chain(low).chain(symbols.iter().copied());
    if symbols.len() != KEY_SYMBOLS + CHECKSUM_SYMBOLS || checksum(checked) != 1 {
        return None;
    }
    let bit = |place: usize| symbols[place / 5] >> (4 - place % 5) & 1;
    let mut key = Zeroizing::new([0; 32]);
    for place in 0..256 {
        key[place / 8] |= bit(place) << (7 - place % 8);
    }
    (256..5 * KEY_SYMBOLS).all(|it| bit(it) == 0).then_some(key)
}

fn checksum(symbols: impl Iterator<Item = u8>) -> u32 {
    const GENERATOR: [u32; 5] = [
        0x3b6a_57b2,
        0x2650_8e6d,
        0x1ea1_19fa,
        0x3d42_33dd,
        0x2a14_62b3,
    ];
    symbols.fold(1, |sum, symbol| {
        let shifted = (sum & 0x1ff_ffff) << 5 ^ u32::from(symbol);
        let terms = (25..).zip(GENERATOR).filter(|(bit, _)| sum >> bit & 1 == 1);
        terms.fold(shifted, |sum, (_, term)| sum ^ term)
    })
}
