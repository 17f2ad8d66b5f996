//! Gives the response to a git fetch one framing, as undoing `chunked` does for every response.
//!
//! A server cuts the pack into packets as the bytes arrive from another process, and adds progress
//! messages and keep-alives by a timer. None of that is content, and all of it differs between replicas.

use byzantine_behavior::Feature;
use http::{HeaderMap, header};

use crate::config::Behavior;

const MEDIA_TYPE: &str = "application/x-git-upload-pack-result";

/// A packet begins with its whole length in so many hexadecimal digits.
const DIGITS: usize = 4;
/// The first byte after those names the band.
const DATA: u8 = 1;
const PROGRESS: u8 = 2;
/// The most data in a packet that every client accepts.
const DATA_BYTES: usize = 995;

/// Rewrites a body piece by piece, and holds at most one packet between pieces. The result does not
/// depend on the pieces, and rewriting it changes nothing. From a malformed packet on, bytes pass as they are.
#[derive(Debug, Default)]
pub struct GitPackets {
    unread: Vec<u8>,
    /// The part of the pack that does not fill a packet yet.
    data: Vec<u8>,
    /// With the capability `sideband-all`, the lines before the pack are in its band too.
    has_pack: bool,
    is_malformed: bool,
}

impl GitPackets {
    /// Present if a response with these fields is to be rewritten.
    pub(crate) fn of(headers: &HeaderMap, behavior: Behavior) -> Option<Self> {
        let is_fetch = behavior.has(Feature::GitFetchFraming)
            && headers.get(header::CONTENT_TYPE)? == MEDIA_TYPE
            && !headers.contains_key(header::CONTENT_ENCODING);
        is_fetch.then(Self::default)
    }

    /// Takes the next piece, and returns the output that is complete.
    pub fn push(&mut self, piece: &[u8]) -> Vec<u8> {
        let mut input = std::mem::take(&mut self.unread);
        input.extend_from_slice(piece);
        let (mut rest, mut output) = (&input[..], Vec::new());
        while !self.is_malformed
            && let Some(digits) = rest.get(..DIGITS)
        {
            let Some(length) = length(digits) else {
                self.is_malformed = true;
                self.end_packet(&mut output);
                break;
            };
            let Some((packet, after)) = rest.split_at_checked(length) else {
                break;
            };
            self.rewrite(packet, &mut output);
            rest = after;
        }
        if self.is_malformed {
            output.extend_from_slice(rest);
        } else {
            self.unread = rest.to_vec();
        }
        output
    }

    /// Takes the last piece, and returns the rest of the output.
    pub fn finish(mut self, piece: &[u8]) -> Vec<u8> {
        let mut output = self.push(piece);
        self.end_packet(&mut output);
        output.append(&mut self.unread);
        output
    }

    fn rewrite(&mut self, packet: &[u8], output: &mut Vec<u8>) {
        match &packet[DIGITS..] {
            [DATA] | [PROGRESS, ..] => {}
            [DATA, data @ ..] if self.has_pack || data.starts_with(b"P") => {
                self.has_pack = true;
                let mut rest = data;
                while let Some((part, after)) = rest.split_at_checked(DATA_BYTES - self.data.len())
                {
                    self.data.extend_from_slice(part);
                    self.end_packet(output);
                    rest = after;
                }
                self.data.extend_from_slice(rest);
            }
            _ => {
                self.end_packet(output);
                output.extend_from_slice(packet);
            }
        }
    }

    fn end_packet(&mut self, output: &mut Vec<u8>) {
        if !self.data.is_empty() {
            output.extend(format!("{:04x}", DIGITS + 1 + self.data.len()).bytes());
            output.push(DATA);
            output.append(&mut self.data);
        }
    }
}

/// The numbers below 4 mark the end of a section.
fn length(digits: &[u8]) -> Option<usize> {
    let add = |sum: usize, digit: &u8| Some(sum * 16 + char::from(*digit).to_digit(16)? as usize);
    Some(digits.iter().try_fold(0, add)?.max(DIGITS))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn packet(band: u8, data: &[u8]) -> Vec<u8> {
        [format!("{:04x}", data.len() + 5).as_bytes(), &[band], data].concat()
    }

    #[test]
    fn every_framing_of_a_pack_gives_the_same_body() {
        let pack: Vec<u8> = b"PACK".iter().copied().cycle().take(2000).collect();
        let whole = |packets: &[u8]| [b"000dpackfile\n", packets, b"0000"].concat();
        let even: Vec<_> = pack.chunks(DATA_BYTES).map(|it| packet(DATA, it)).collect();
        for seed in 0..200 {
            let mut random = fastrand::Rng::with_seed(seed);
            let (mut rest, mut uneven) = (&pack[..], Vec::new());
            while !rest.is_empty() {
                let (data, after) = rest.split_at(random.usize(..=rest.len()));
                uneven.extend(packet(DATA, data));
                uneven.extend(packet(PROGRESS, b"5%\r").repeat(random.usize(..2)));
                rest = after;
            }
            let (mut packets, mut body) = (GitPackets::default(), Vec::new());
            for piece in whole(&uneven).chunks(random.usize(1..3000)) {
                body.extend(packets.push(piece));
            }
            body.extend(packets.finish(&[]));
            assert_eq!(body, whole(&even.concat()), "seed {seed}");
        }
    }

    #[test]
    fn other_packets_and_malformed_bodies_pass() {
        for body in [
            "0008NAK\nPACK0005\u{1}",
            "000e\u{1}packfile\n0008\u{1}ACK00010000",
            "0006\u{1}P000a\u{3}error",
            "0006\u{1}P0009\u{1}cu",
            "+005\u{2}",
        ] {
            let body = body.as_bytes();
            assert_eq!(GitPackets::default().finish(body), body);
        }
    }

    #[test]
    fn only_an_uncompressed_fetch_is_rewritten_and_only_from_version_6() {
        let mut headers = HeaderMap::new();
        assert!(GitPackets::of(&headers, Behavior::V6).is_none());
        headers.insert(header::CONTENT_TYPE, MEDIA_TYPE.parse().unwrap());
        assert!(GitPackets::of(&headers, Behavior::V6).is_some());
        assert!(GitPackets::of(&headers, Behavior::V5).is_none());
        headers.insert(header::CONTENT_ENCODING, "gzip".parse().unwrap());
        assert!(GitPackets::of(&headers, Behavior::V6).is_none());
    }
}
