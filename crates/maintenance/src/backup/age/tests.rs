//! The format against a file of the `age` program, and against damage.

use std::io::{Read as _, Write as _};

use base64::Engine as _;

use super::stream::{CHUNK_BYTES, SEALED_BYTES};
use super::*;

/// Two pairs of `age-keygen`.
const KEYS: [(&str, &str); 2] = [
    (
        "AGE-SECRET-KEY-1AZSC8545S03ERPSJ873PPFQV6JXKR6AW0D37MMVDGJ0L09048GYQSQV3QZ",
        "age1tskk8z7e9yfyqtzwv6p0hle5x962r0yak8jfph3zue9unwqt8v2q7j77y4",
    ),
    (
        "AGE-SECRET-KEY-1MA605GUQHLWVZ4C0WYR4KNDDQYMAXPD3SLLK966VFE7R6JPW4E4ST69LGE",
        "age1lw8ssywrsu426w2n2kqxca8mpuvjxhxp9kzwwrkzfevfkdkw0u2qdps3aq",
    ),
];

/// What `age` has encrypted to both, in Base64.
const FILE: &str = "\
    YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBnYVNRSmcrd0xVSmRlSlF1Z0RRckwzNUs3V3lrbnQ5L1Z5Yzdp\
    UVMyeWhnClBURXBpMXl4eHF5a1Y3cUcvSHdQbU9EUkc2TjRMaExLR0VZTjJyTWJDNGcKLT4gWDI1NTE5IGxlNGIxY2JK\
    S09JdFlZQ0tDMWNETWliaG5SN3hlcmFud1JDdG5rOFo1WEkKbTdtMHllcENFK3BmRWI4N3RpUzB6R3NkTXZsSThyRXIv\
    TDg0eXlIa2ZUNAotLS0gZ091dy9KV1N3dFZqQysvam80NUF1WnprZnU2enk1eG0rRmh0aXlpamx0UQq87z0G8kb5unrm\
    7M1i7A02cSsCVnSFkrjNDm00em3usUipyeL7g+m1uZWQGWIbAmdkwN/Y";

fn encrypt(plain: &[u8]) -> Vec<u8> {
    let mut encryptor = Encryptor::new(Vec::new(), &[KEYS[0].1.parse().unwrap()]).unwrap();
    encryptor.write_all(plain).unwrap();
    encryptor.finish().unwrap()
}

fn decrypt(file: &[u8], key: usize) -> Result<Vec<u8>, AgeError> {
    let (identities, mut plain) = (Identities::parse(KEYS[key].0).unwrap(), Vec::new());
    let read = Decryptor::new(file, &identities).and_then(|mut it| it.read_to_end(&mut plain));
    read.map(|_| plain).map_err(|it| it.downcast().unwrap())
}

#[test]
fn a_file_of_the_age_program_is_read_with_either_identity() {
    let file = base64::engine::general_purpose::STANDARD.decode(FILE);
    for key in 0..2 {
        let plain = decrypt(file.as_ref().unwrap(), key);
        assert_eq!(plain.unwrap(), b"written by age 1.1.1");
    }
}

#[test]
fn every_length_returns_whole_and_only_to_its_recipient() {
    for length in [0, 1, CHUNK_BYTES - 1, CHUNK_BYTES, 2 * CHUNK_BYTES + 1] {
        let plain: Vec<u8> = (0..251).cycle().take(length).collect();
        let file = encrypt(&plain);
        assert!(decrypt(&file, 0).unwrap() == plain, "{length}");
        assert_eq!(decrypt(&file, 1), Err(AgeError::OtherIdentity));
        assert!(file != encrypt(&plain));
    }
}

#[test]
fn any_damage_is_refused_with_its_place() {
    let file = encrypt(&vec![7; 2 * CHUNK_BYTES + 100]);
    let (mut random, header) = (fastrand::Rng::with_seed(52), 184);
    let later: Vec<_> = (0..100).map(|_| random.usize(header..file.len())).collect();
    for place in (0..header).chain([header + SEALED_BYTES]).chain(later) {
        let error = decrypt(&file[..place], 0).unwrap_err().to_string();
        assert!(
            error.contains(&format!("truncated after {place} bytes")),
            "{error}"
        );
        let mut flipped = file.clone();
        flipped[place] ^= 1 << random.u8(..8);
        let (error, at) = (decrypt(&flipped, 0).unwrap_err(), place as u64);
        let is_named = match error {
            AgeError::Altered { from, to } | AgeError::End { from, bytes: to } => {
                place < header || (from..to).contains(&at)
            }
            _ => place < header,
        };
        assert!(is_named, "{place}: {error}");
    }
    let mut swapped = file.clone();
    swapped[header..header + 2 * SEALED_BYTES].rotate_left(SEALED_BYTES);
    assert!(decrypt(&swapped, 0).is_err());
    assert!(decrypt(&[&file[..], b"\n"].concat(), 0).is_err());
}

#[test]
fn a_mistyped_or_weak_key_is_refused() {
    let (identity, recipient) = KEYS[0];
    for place in 0..recipient.len() {
        let mut text = recipient.as_bytes().to_vec();
        text[place] = if text[place] == b'q' { b'p' } else { b'q' };
        assert!(str::from_utf8(&text).unwrap().parse::<Recipient>().is_err());
    }
    let zero = "age1qqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqq5cu47z";
    for text in [zero, identity, ""] {
        assert_eq!(text.parse::<Recipient>(), Err(AgeError::Recipient));
    }
    for text in [recipient, "# nothing\n", &identity[..70]] {
        assert!(Identities::parse(text).is_err());
    }
    assert!(Identities::parse(&format!("\u{feff}# a key\r\n\r\n{identity}\r\n")).is_ok());
}

#[test]
fn a_malformed_stanza_or_a_weak_share_is_refused() {
    let (file, zeros) = (encrypt(b"text"), "A".repeat(43));
    let (version, rest) = file.split_at("age-encryption.org/v1\n".len());
    let weak = format!("-> X25519 {zeros}\n{zeros}\n");
    for stanza in ["-> a  b\n\n", "-> a\r\n\n", "-> a\nAA==\n", &weak] {
        let read = decrypt(&[version, stanza.as_bytes(), rest].concat(), 0);
        assert!(matches!(read, Err(AgeError::Header)), "{stanza:?}");
    }
}
