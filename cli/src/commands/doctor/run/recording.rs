//! The requests of a user's client, and the file that keeps them.

use std::path::Path;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use byzantine_cli_base::files;
use http::{HeaderMap, HeaderName, HeaderValue, Method};
use serde::{Deserialize, Serialize};

use crate::error::CliError;
use crate::local::exchange::{Exchange, Recorded};

const FORMAT: &str = "byzantine-recording/2";

/// The first format has no times. Each of its requests gets a time one second after the previous
/// one.
const FIRST_FORMAT: &str = "byzantine-recording/1";

/// The latest time in a recording, in milliseconds since 1970.
const LATEST: u64 = u32::MAX as u64 * 1000;

/// The most requests in a recording, and the most bytes in their targets, fields and bodies.
pub(crate) const MAX_REQUESTS: usize = 100;
pub(crate) const MAX_BYTES: usize = 16 << 20;

/// Requests in their order. The app makes the same tokens and identifiers again only at the same
/// agreed time and for the same host, so those are kept too.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Recording {
    format: String,
    pub(crate) host: String,
    /// The agreed time of the app's start, in milliseconds since 1970.
    pub(crate) start: u64,
    #[serde(default)]
    pub(crate) unordered_paths: Vec<String>,
    requests: Vec<Entry>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    method: String,
    target: String,
    /// The header fields. Each character of a value stands for one byte.
    headers: Vec<(String, String)>,
    /// The body, in base64.
    body: String,
    /// The status that the client got; 0 on an unordered path.
    status: u16,
    /// The agreed time, in milliseconds since 1970.
    time: Option<u64>,
}

impl Recording {
    pub(crate) fn new(host: String, start: u64) -> Self {
        Self {
            format: FORMAT.to_owned(),
            host,
            start,
            unordered_paths: Vec::new(),
            requests: Vec::new(),
        }
    }

    pub(crate) fn read(path: &Path) -> Result<Self, CliError> {
        let refused = |why: String| CliError::Option {
            option: "--recording",
            given: path.display().to_string(),
            why: format!("it is not a recording: {why}"),
            next: "give a file that `byz doctor --record FILE` has written".to_owned(),
        };
        let read = serde_json::from_slice(&files::read(path)?);
        let recording: Self = read.map_err(|error| refused(error.to_string()))?;
        recording.check().map_err(refused)?;
        Ok(recording)
    }

    fn check(&self) -> Result<(), String> {
        if self.format != FORMAT && self.format != FIRST_FORMAT {
            return Err(format!("its format is not {FORMAT}"));
        }
        if !(1..=MAX_REQUESTS).contains(&self.count()) {
            return Err(format!("it must have from 1 to {MAX_REQUESTS} requests"));
        }
        if self.start > LATEST {
            return Err("its start is not a time in milliseconds".to_owned());
        }
        let times = [vec![self.start], self.times(), vec![LATEST]].concat();
        let expected = if self.format == FORMAT {
            self.count()
        } else {
            0
        };
        if !times.is_sorted() || self.times().len() != expected {
            return Err("its requests do not have times in their order".to_owned());
        }
        let mut entries = self.requests.iter();
        match entries.position(|entry| entry.exchange().is_none()) {
            Some(index) => Err(format!("request {} is not valid HTTP", index + 1)),
            None => Ok(()),
        }
    }

    /// Writes the file so that only its owner can read it, because requests hold credentials.
    pub(crate) fn write(&self, path: &Path) -> Result<(), CliError> {
        let text = serde_json::to_vec_pretty(self).expect("strings and numbers always serialize");
        Ok(files::write_private(path, &text)?)
    }

    pub(crate) fn push(&mut self, exchange: &Exchange, recorded: &Recorded, time: u64) {
        let fields = recorded.fields.iter();
        let text = |value: &HeaderValue| value.as_bytes().iter().copied().map(char::from).collect();
        self.requests.push(Entry {
            method: exchange.method.clone(),
            target: exchange.target.clone(),
            headers: fields
                .map(|(name, it)| (name.to_string(), text(it)))
                .collect(),
            body: BASE64_STANDARD.encode(&recorded.body),
            status: recorded.status,
            time: Some(time),
        });
    }

    pub(crate) fn count(&self) -> usize {
        self.requests.len()
    }

    pub(crate) fn times(&self) -> Vec<u64> {
        self.requests.iter().filter_map(|it| it.time).collect()
    }

    pub(crate) fn exchanges(&self) -> impl Iterator<Item = Exchange> {
        self.requests.iter().filter_map(Entry::exchange)
    }
}

impl Entry {
    fn exchange(&self) -> Option<Exchange> {
        let mut fields = HeaderMap::new();
        for (name, value) in &self.headers {
            let bytes = value.chars().map(|it| u8::try_from(it).ok());
            let value = HeaderValue::from_bytes(&bytes.collect::<Option<Vec<_>>>()?).ok()?;
            fields
                .try_append(name.parse::<HeaderName>().ok()?, value)
                .ok()?;
        }
        let recorded = Recorded {
            fields,
            body: Bytes::from(BASE64_STANDARD.decode(&self.body).ok()?),
            status: self.status,
        };
        Exchange::recorded(&self.method.parse::<Method>().ok()?, &self.target, recorded)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_bytes_are_kept_and_a_damaged_file_is_refused() {
        let name = HeaderName::from_static("x-name");
        let recorded = Recorded {
            fields: HeaderMap::from_iter([(name, HeaderValue::from_bytes(b"\xff").unwrap())]),
            body: Bytes::from_static(b"\0\xff{i}"),
            status: 201,
        };
        let exchange = Exchange::recorded(&Method::PUT, "/a?{i}", recorded.clone()).unwrap();
        let mut recording = Recording::new("a".to_owned(), 1);
        assert!(recording.check().unwrap_err().contains("from 1 to"));
        recording.push(&exchange, &recorded, 2);
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("recording");
        recording.write(&path).unwrap();
        let read = Recording::read(&path).unwrap().exchanges().next().unwrap();
        let sent = read.request("http://app", 1).unwrap();
        assert_eq!(
            (sent.uri().query(), sent.body()),
            (Some("{i}"), &recorded.body)
        );
        assert_eq!(sent.headers()["x-name"].as_bytes(), b"\xff");
        recording.requests[0].target = "@other/".to_owned();
        assert_eq!(
            recording.check().unwrap_err(),
            "request 1 is not valid HTTP"
        );
        recording.start = 3;
        assert!(recording.check().unwrap_err().contains("times"));
    }

    #[test]
    fn a_recording_of_the_first_format_is_read() {
        let text = r#"{"format": "byzantine-recording/1", "host": "a", "start": 1, "requests": [
            {"method": "GET", "target": "/", "headers": [], "body": "", "status": 200}]}"#;
        let recording: Recording = serde_json::from_str(text).unwrap();
        assert_eq!((recording.check(), recording.times()), (Ok(()), vec![]));
        assert_eq!(recording.exchanges().count(), 1);
    }
}
