//! A client's signing key, in a PKCS #8 file (RFC 8410) as OpenSSL and Web Crypto write it.

use std::path::Path;

use byzantine_cli_base::files;
use byzantine_cli_base::files::pasted;
use byzantine_proof::SecretKey;
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::pki_types::pem::PemObject as _;

use super::error::ClientError;
use crate::error::CliError;

/// What precedes the seed: a sequence of 46 bytes, version 0, the algorithm Ed25519, and the heads
/// of two octet strings.
const BEFORE_SEED: [u8; 16] = [
    0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20,
];

/// Reads the key in a PEM or DER file.
pub(crate) fn read(path: &Path) -> Result<SecretKey, CliError> {
    Ok(
        parse(&files::read(path)?).map_err(|why| ClientError::Identity {
            path: path.to_owned(),
            why,
        })?,
    )
}

/// Generates a key, and writes it to a new file that only its owner can read.
pub(crate) fn generate(path: &Path) -> Result<SecretKey, CliError> {
    use std::io::ErrorKind;

    use base64::prelude::{BASE64_STANDARD, Engine as _};

    let mut seed = [0; 32];
    getrandom::fill(&mut seed).expect("every supported system has random bytes");
    let encoded = BASE64_STANDARD.encode([&BEFORE_SEED[..], &seed].concat());
    let text = format!("-----BEGIN PRIVATE KEY-----\n{encoded}\n-----END PRIVATE KEY-----\n");
    let written = byzantine_files::write_new(path, text.as_bytes(), files::PRIVATE);
    written.map_err(|source| match source.kind() {
        ErrorKind::AlreadyExists => CliError::Usage {
            problem: format!("{} exists, and a key is never overwritten", path.display()),
            next: "name a new file, or add --show to print the public key of this one",
        },
        _ => files::write_error(path)(source).into(),
    })?;
    Ok(SecretKey::from_seed(&seed))
}

fn parse(bytes: &[u8]) -> Result<SecretKey, &'static str> {
    if let Some(key) = from_der(bytes) {
        return Ok(key);
    }
    let text = pasted::text(bytes);
    match PrivatePkcs8KeyDer::from_pem_slice(text.as_bytes()) {
        Ok(der) => from_der(der.secret_pkcs8_der()).ok_or("it is not an Ed25519 key"),
        Err(_) if text.contains("BEGIN ENCRYPTED") => Err("it is encrypted"),
        Err(_) if text.contains("BEGIN OPENSSH") => Err("it is in OpenSSH's format"),
        Err(_) if text.contains("BEGIN PUBLIC") => Err("it holds only a public key"),
        Err(_) => Err("it has no complete block `BEGIN PRIVATE KEY`"),
    }
}

/// Version 1 (RFC 5958) appends the public key, so its length differs too.
fn from_der(der: &[u8]) -> Option<SecretKey> {
    let (head, rest) = der.split_first_chunk::<16>()?;
    let [0x30, length, 0x02, 0x01, 0 | 1, algorithm @ ..] = head else {
        return None;
    };
    let valid = usize::from(*length) + 2 == der.len() && algorithm[..] == BEFORE_SEED[5..];
    let seed = rest.first_chunk().filter(|_| valid)?;
    Some(SecretKey::from_seed(seed))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The examples of RFC 8410 §10.3 and §10.1.
    const PRIVATE: &str = "-----BEGIN PRIVATE KEY-----\n\
        MC4CAQAwBQYDK2VwBCIEINTuctv5E1hK1bbY8fdp+K06/nwoy/HU++CXqI9EdVhC\n\
        -----END PRIVATE KEY-----\n";
    const PUBLIC: &str = "Gb9ECWmEzf6FQbrBZ9w7lshQhqowtrbLDFw4rXAxZuE=";

    fn public(bytes: &[u8]) -> Result<String, &'static str> {
        parse(bytes).map(|key| key.public_key().to_base64())
    }

    #[test]
    fn a_key_is_read_as_editors_and_shells_save_it() {
        let windows = format!("\u{feff}{}", PRIVATE.replace('\n', "\r\n"));
        let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let indented = format!("\n  {}", PRIVATE.replace('\n', " \n  "));
        for file in [PRIVATE.into(), windows.into(), indented.into(), utf16] {
            assert_eq!(public(&file).as_deref(), Ok(PUBLIC));
        }
    }

    #[test]
    fn a_key_with_its_public_half_is_read_and_another_algorithm_is_not() {
        let pair = rcgen::KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap();
        let read = parse(&pair.serialize_der()).unwrap().public_key();
        assert_eq!(read.as_bytes(), pair.public_key_raw());
        let x25519 = PRIVATE.replace("K2Vw", "K2Vu");
        assert_eq!(public(x25519.as_bytes()), Err("it is not an Ed25519 key"));
        let encrypted = PRIVATE.replace("PRIVATE", "ENCRYPTED PRIVATE");
        assert_eq!(public(encrypted.as_bytes()), Err("it is encrypted"));
    }

    #[test]
    fn a_damaged_file_gives_a_key_only_if_its_structure_is_intact() {
        let mut random = fastrand::Rng::with_seed(1);
        for _ in 0..2000 {
            let mut der = [&BEFORE_SEED[..], &[7; 32]].concat();
            der[random.usize(..48)] = random.u8(..);
            der.truncate(random.usize(40..=60));
            der[4] = if der[4] == 1 { 0 } else { der[4] };
            let intact = der.len() == 48 && der.starts_with(&BEFORE_SEED);
            assert_eq!(parse(&der).is_ok(), intact, "{der:?}");
        }
    }
}
