//! Gives the response to a git fetch or push one framing, as undoing `chunked` does for every response.
//!
//! A server cuts the pack into packets as the bytes arrive from another process, and adds progress
//! messages and keep-alives by a timer. None of that is content, and all of it differs between replicas.
//! The response to a push has a report in place of the pack, and keeps the messages of hooks.

mod messages;

use byzantine_behavior::Feature;
use http::{HeaderMap, header};
use messages::Messages;

use crate::config::Behavior;

const FETCH: &[u8] = b"application/x-git-upload-pack-result";
const PUSH: &[u8] = b"application/x-git-receive-pack-result";

/// What a git client asks for. Any other response with git's media types is a file like any other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GitRequest {
    /// The client downloads objects, as in `git fetch` and `git clone`.
    Fetch,
    /// The client uploads objects and updates references.
    Push,
}

impl GitRequest {
    /// From the method and the first `Content-Type` of a request.
    pub fn of(method: &str, media_type: Option<&[u8]>) -> Option<Self> {
        match (method, media_type?) {
            ("POST", b"application/x-git-upload-pack-request") => Some(Self::Fetch),
            ("POST", b"application/x-git-receive-pack-request") => Some(Self::Push),
            _ => None,
        }
    }
}

/// A packet begins with its whole length in so many hexadecimal digits.
const DIGITS: usize = 4;
/// The first byte after those names the band.
const DATA: u8 = 1;
const MESSAGES: u8 = 2;
/// The most data in a packet that every client accepts.
const DATA_BYTES: usize = 995;
/// The most bytes of a report that wait for the messages: those of some 10,000 references.
const HELD_BYTES: usize = 512 * DATA_BYTES;

/// Rewrites a body piece by piece. The result does not depend on the pieces, and rewriting it changes
/// nothing. From a malformed packet on, bytes pass as they are. The default is for a fetch.
#[derive(Debug, Default)]
pub struct GitPackets {
    unread: Vec<u8>,
    /// The part of the pack that does not fill a packet yet, or the report of a push.
    data: Vec<u8>,
    /// Present for a push.
    messages: Option<Messages>,
    /// With the capability `sideband-all`, the lines before the pack are in its band too.
    has_pack: bool,
    is_malformed: bool,
}

impl GitPackets {
    /// Present if a response with these fields is to be rewritten.
    pub fn of(asked: Option<GitRequest>, headers: &HeaderMap, behavior: Behavior) -> Option<Self> {
        let (answered, packets) = match headers.get(header::CONTENT_TYPE)?.as_bytes() {
            FETCH if behavior.has(Feature::GitFetchFraming) => (GitRequest::Fetch, Self::default()),
            PUSH if behavior.has(Feature::GitPushFraming) => (GitRequest::Push, Self::for_push()),
            _ => return None,
        };
        let is_for_git = asked == Some(answered) || !behavior.has(Feature::TrueDigests);
        (is_for_git && !headers.contains_key(header::CONTENT_ENCODING)).then_some(packets)
    }

    /// For the response to a push. Its messages come first, however the bands were interleaved.
    #[must_use]
    pub fn for_push() -> Self {
        Self {
            messages: Some(Messages::default()),
            ..Self::default()
        }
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
                self.end_bands(&mut output);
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
        self.end_bands(&mut output);
        output.append(&mut self.unread);
        output
    }

    fn rewrite(&mut self, packet: &[u8], output: &mut Vec<u8>) {
        match (&packet[DIGITS..], &mut self.messages) {
            ([MESSAGES, text @ ..], Some(messages)) => messages.add(text, output),
            ([DATA] | [MESSAGES, ..], _) => {}
            ([DATA, data @ ..], Some(_)) => self.add_data(data, HELD_BYTES, output),
            ([DATA, data @ ..], None) if self.has_pack || data.starts_with(b"P") => {
                self.has_pack = true;
                self.add_data(data, DATA_BYTES, output);
            }
            _ => {
                self.end_bands(output);
                output.extend_from_slice(packet);
            }
        }
    }

    /// Writes the data whenever `limit` bytes are held.
    fn add_data(&mut self, mut rest: &[u8], limit: usize, output: &mut Vec<u8>) {
        while let Some((part, after)) = rest.split_at_checked(limit - self.data.len()) {
            self.data.extend_from_slice(part);
            self.write_held(output);
            rest = after;
        }
        self.data.extend_from_slice(rest);
    }

    fn end_bands(&mut self, output: &mut Vec<u8>) {
        if let Some(messages) = &mut self.messages {
            messages.end_line();
        }
        self.write_held(output);
    }

    fn write_held(&mut self, output: &mut Vec<u8>) {
        if let Some(messages) = &mut self.messages {
            messages.write_lines(output);
        }
        write_band(DATA, &self.data, output);
        self.data.clear();
    }
}

/// Cuts bytes into packets, of which only the last is not full.
fn write_band(band: u8, bytes: &[u8], output: &mut Vec<u8>) {
    for data in bytes.chunks(DATA_BYTES) {
        output.extend(format!("{:04x}", DIGITS + 1 + data.len()).bytes());
        output.push(band);
        output.extend_from_slice(data);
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
                uneven.extend(packet(MESSAGES, b"5%\r").repeat(random.usize(..2)));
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

    fn in_pieces(body: &[u8], size: usize) -> Vec<u8> {
        let mut packets = GitPackets::for_push();
        let mut output: Vec<_> = body.chunks(size).flat_map(|it| packets.push(it)).collect();
        output.extend(packets.finish(&[]));
        output
    }

    fn band(band: u8, bytes: &[u8]) -> Vec<u8> {
        bytes
            .chunks(DATA_BYTES)
            .flat_map(|it| packet(band, it))
            .collect()
    }

    /// Meters as a machine of some speed shows them.
    fn meters(random: &mut fastrand::Rng) -> String {
        let rate = random.u8(..);
        [
            "Resolving deltas:  50% (1/2)\r".repeat(random.usize(..3)),
            "Resolving deltas: 100% (2/2), done.\n".to_owned(),
            "Checking connectivity: 7\rChecking connectivity: 9, done.\n".repeat(random.usize(..2)),
            format!("Receiving objects: 100% (5/5), 1.20 KiB | {rate}.00 MiB/s, done.\n"),
        ]
        .concat()
    }

    #[test]
    fn every_framing_of_a_push_gives_the_same_body() {
        for seed in 0..300 {
            let mut random = fastrand::Rng::with_seed(seed);
            let refused = "0029ng refs/heads/a pre-receive declined\n".repeat(random.usize(..60));
            let report = format!("000eunpack ok\n{refused}0000");
            let long = "x".repeat(random.usize(..9000));
            let hook = format!("\nCoverage: 75% (3/4)\nStep: 1 of 2, done.\n{long}\nno end");
            let said = meters(&mut random) + &hook;
            let (mut bands, mut body) = ([report.as_bytes(), said.as_bytes()], Vec::new());
            while bands.iter().any(|it| !it.is_empty()) {
                let number = random.u8(DATA..=MESSAGES);
                let rest = &mut bands[usize::from(number - DATA)];
                let part = rest.split_off(..random.usize(..=rest.len())).unwrap();
                body.extend(packet(number, part));
                body.extend(packet(DATA, b"").repeat(random.usize(..2)));
            }
            let end =
                [&b"0000"[..], b"000a\x03fatal", b"junk", b"0009\x02c", b""][random.usize(..5)];
            body.extend(end);
            let even = [
                &band(MESSAGES, hook.as_bytes())[..],
                &band(DATA, report.as_bytes()),
                end,
            ]
            .concat();
            assert_eq!(in_pieces(&body, random.usize(1..3000)), even, "seed {seed}");
            assert_eq!(in_pieces(&even, even.len()), even, "seed {seed}");
        }
    }

    #[test]
    fn a_long_push_is_streamed_and_rewriting_it_changes_nothing() {
        let lines = band(MESSAGES, &b"a line\n".repeat(1000));
        let report = band(DATA, &vec![b'r'; HELD_BYTES + 1]);
        let body = [
            &lines[..],
            b"0007\x02un",
            &report,
            b"000b\x02ended\n",
            &lines,
            b"0000",
        ]
        .concat();
        let once = in_pieces(&body, 70_000);
        assert_eq!(in_pieces(&once, 999), once);
        assert!(once.windows(8).any(|it| it == b"unended\n"));
        let early = GitPackets::for_push().push(&body[..body.len() - DIGITS]);
        assert!(once.len() - early.len() < 2 * DATA_BYTES);
    }

    /// Old data: version 7 certified a push as it came.
    #[test]
    fn a_push_without_bands_passes_and_only_version_8_rewrites_a_push() {
        let report = b"000eunpack ok\n0014ok refs/heads/a\n0000";
        assert_eq!(in_pieces(report, 3), report);
        let headers = HeaderMap::from_iter([(header::CONTENT_TYPE, PUSH.try_into().unwrap())]);
        let push = Some(GitRequest::Push);
        assert!(GitPackets::of(push, &headers, Behavior::V7).is_none());
        assert!(GitPackets::of(push, &headers, Behavior::LATEST).is_some());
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

    /// Old data: version 5 certified a fetch as it came.
    #[test]
    fn only_an_uncompressed_fetch_is_rewritten_and_only_from_version_6() {
        let (fetch, mut headers) = (Some(GitRequest::Fetch), HeaderMap::new());
        assert!(GitPackets::of(fetch, &headers, Behavior::LATEST).is_none());
        headers.insert(header::CONTENT_TYPE, FETCH.try_into().unwrap());
        assert!(GitPackets::of(fetch, &headers, Behavior::LATEST).is_some());
        assert!(GitPackets::of(fetch, &headers, Behavior::V5).is_none());
        headers.insert(header::CONTENT_ENCODING, "gzip".parse().unwrap());
        assert!(GitPackets::of(fetch, &headers, Behavior::LATEST).is_none());
    }
}
