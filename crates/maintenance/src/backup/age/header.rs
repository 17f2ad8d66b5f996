//! The header, which wraps the file key for each recipient.

use std::fmt::Write as _;
use std::io::{self, BufRead};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD as BASE64;
use curve25519_dalek::MontgomeryPoint;
use ring::aead::{Aad, LessSafeKey, Nonce};
use ring::hmac;
use zeroize::Zeroizing;

use super::{AgeError, Identities, Recipient, cipher, derive, random};

const VERSION: &str = "age-encryption.org/v1";
const X25519: &str = "age-encryption.org/v1/X25519";

/// Enough for some hundred recipients.
const MAX_HEADER_BYTES: u64 = 64 << 10;

/// The length of each line of a stanza's body but the last.
const COLUMNS: usize = 64;

pub(super) type FileKey = Zeroizing<[u8; 16]>;

/// An ephemeral public key, and the file key with its tag.
type Stanza = (MontgomeryPoint, [u8; 32]);

pub(super) fn write(key: &FileKey, recipients: &[Recipient]) -> io::Result<String> {
    let mut text = format!("{VERSION}\n");
    for Recipient(recipient) in recipients {
        let ephemeral = Zeroizing::new(random()?);
        let share = MontgomeryPoint::mul_base_clamped(*ephemeral);
        let shared = Zeroizing::new(recipient.mul_clamped(*ephemeral).0);
        let mut body = key.to_vec();
        wrapping_key(&shared, share, *recipient)
            .seal_in_place_append_tag(only_nonce(), Aad::empty(), &mut body)
            .expect("a key is far shorter than the limit");
        let (share, body) = (BASE64.encode(share.0), BASE64.encode(body));
        // Writing to a String cannot fail.
        let _ = writeln!(text, "-> X25519 {share}\n{body}");
    }
    text += "---";
    let mac = hmac::sign(&mac_key(key), text.as_bytes());
    Ok(format!("{text} {}\n", BASE64.encode(mac)))
}

/// Returns the file key, and the length of the header.
pub(super) fn read(input: impl BufRead, identities: &Identities) -> io::Result<(FileKey, u64)> {
    let mut lines = Lines {
        input: input.take(MAX_HEADER_BYTES),
        read: Vec::new(),
    };
    if lines.next()? != VERSION {
        return Err(AgeError::Header.into());
    }
    let (mut stanzas, mut line) = (Vec::new(), lines.next()?);
    while let Some(arguments) = line.strip_prefix("-> ") {
        let body = lines.body()?;
        let is_word = |it: &str| !it.is_empty() && it.bytes().all(|it| it.is_ascii_graphic());
        if !arguments.split(' ').all(is_word) || BASE64.decode(&body).is_err() {
            return Err(AgeError::Header.into());
        }
        if arguments.split(' ').next() == Some("X25519") {
            let share = arguments.strip_prefix("X25519 ").and_then(decoded);
            let stanza = share.map(MontgomeryPoint).filter(has_large_order);
            let stanza = stanza.zip(decoded(&body));
            stanzas.push(stanza.ok_or(AgeError::Header)?);
        }
        line = lines.next()?;
    }
    let mac = line.strip_prefix("--- ").and_then(decoded);
    let mac = mac.ok_or(AgeError::Header)?;
    let mut secrets = identities.0.iter();
    let key = secrets.find_map(|secret| stanzas.iter().find_map(|it| open(*it, secret)));
    let key = key.ok_or(AgeError::OtherIdentity)?;
    let length = lines.read.len();
    let covered = &lines.read[..length - line.len() - 1 + "---".len()];
    let altered = AgeError::Altered {
        from: 0,
        to: length as u64,
    };
    hmac::verify(&mac_key(&key), covered, &mac).map_err(|_| altered)?;
    Ok((key, length as u64))
}

struct Lines<R> {
    input: io::Take<R>,
    read: Vec<u8>,
}

impl<R: BufRead> Lines<R> {
    fn next(&mut self) -> io::Result<String> {
        let start = self.read.len();
        self.input.read_until(b'\n', &mut self.read)?;
        let Some(line) = self.read[start..].strip_suffix(b"\n") else {
            let is_age = start > 0 || VERSION.as_bytes().starts_with(&self.read);
            let bytes = self.read.len() as u64;
            return Err(if is_age && bytes < MAX_HEADER_BYTES {
                AgeError::Truncated { bytes }.into()
            } else {
                AgeError::Header.into()
            });
        };
        Ok(String::from_utf8(line.to_vec()).map_err(|_| AgeError::Header)?)
    }

    /// The body of a stanza, which ends with its first short line.
    fn body(&mut self) -> io::Result<String> {
        let mut body = String::new();
        loop {
            let line = self.next()?;
            body += &line;
            match line.len() {
                COLUMNS => {}
                ..COLUMNS => return Ok(body),
                _ => return Err(AgeError::Header.into()),
            }
        }
    }
}

/// Any other share gives a secret of zeros, whatever the identity.
fn has_large_order(share: &MontgomeryPoint) -> bool {
    share.mul_clamped([1; 32]).0 != [0; 32]
}

fn open((share, body): Stanza, secret: &[u8; 32]) -> Option<FileKey> {
    let (shared, mut body) = (
        Zeroizing::new(share.mul_clamped(*secret).0),
        Zeroizing::new(body),
    );
    let wrapping = wrapping_key(&shared, share, MontgomeryPoint::mul_base_clamped(*secret));
    let key = wrapping.open_in_place(only_nonce(), Aad::empty(), &mut *body);
    <[u8; 16]>::try_from(&*key.ok()?).ok().map(Zeroizing::new)
}

fn wrapping_key(shared: &[u8; 32], share: MontgomeryPoint, to: MontgomeryPoint) -> LessSafeKey {
    cipher(shared, &[share.0, to.0].concat(), X25519)
}

/// A wrapping key is used once.
fn only_nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}

fn mac_key(key: &FileKey) -> hmac::Key {
    derive(&**key, b"", "header", hmac::HMAC_SHA256)
}

fn decoded(text: &str) -> Option<[u8; 32]> {
    BASE64.decode(text).ok()?.try_into().ok()
}
