//! Everything that the replicas of a service agree on, apart from the log: its members, the version
//! of its app, its HTTP settings, its schedules and its outcalls. Each configuration is ordered by the
//! one before it.

mod http_settings;
mod succession;

use std::fmt::Write as _;

use crate::digest::Digest;
use crate::error::ProofError;
use crate::membership::{Member, Membership};
use crate::outcalls::Outcalls;
use crate::recovery::Recovery;
use crate::replica_id::ReplicaId;
use crate::schedule::Schedules;
use crate::text::{Lines, decimal, reject_edits};

pub use http_settings::HttpSettings;
pub use succession::{Change, MAX_RECONFIGURATIONS, SuccessionError};

/// The longest text of a configuration, in bytes.
pub const MAX_CONFIGURATION_BYTES: usize = 32 * 1024;

/// The label of the app version that a service was created with.
pub const INITIAL_VERSION: &str = "initial";

const FORMAT: &str = "configuration";

/// The first line of the membership, which ends the text.
pub(crate) const MEMBERSHIP_LINE: &str = "\nbyzantine-membership/v1\n";

/// A numbered configuration of a service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Configuration {
    number: u64,
    previous: Option<Digest>,
    app: String,
    snapshot: Option<Digest>,
    switch: Option<Switch>,
    http: HttpSettings,
    /// Configuration 0 is in no log, so configuration 1 records its settings for replays.
    initial_http: Option<HttpSettings>,
    recovery: Option<Recovery>,
    schedules: Schedules,
    outcalls: Option<Outcalls>,
    seats: Vec<Seat>,
    membership: Membership,
}

/// What a configuration says about a member besides its keys.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Seat {
    /// Raised when another replica, which has none of the data, takes over the number.
    pub incarnation: u64,
    /// `host:port` of its peer port. Without one, each sidecar uses its own list of peers.
    pub address: Option<String>,
}

/// The switch of app versions for which a service is paused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Switch {
    /// The label of the new version.
    pub version: String,
    /// How it gets its state.
    pub handover: Handover,
    /// After this long, members approve the old version again.
    pub max_pause_ms: u64,
}

/// How a new app version gets the state of the old one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Handover {
    /// It has no state.
    Nothing,
    /// It loads the old version's snapshot.
    Snapshot,
    /// It executes every call again.
    Replay,
}

impl Handover {
    /// The word in the text.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Nothing => "nothing",
            Self::Snapshot => "snapshot",
            Self::Replay => "replay",
        }
    }
}

impl Configuration {
    /// Configuration 0, which a service has until its first reconfiguration.
    pub fn initial(membership: Membership, http: HttpSettings) -> Self {
        Self {
            number: 0,
            previous: None,
            app: INITIAL_VERSION.to_owned(),
            snapshot: None,
            switch: None,
            http,
            initial_http: None,
            recovery: None,
            schedules: Schedules::default(),
            outcalls: None,
            seats: vec![Seat::default(); membership.n()],
            membership,
        }
    }

    /// Reads the text; only the exact form that [`Configuration::to_text`] writes is accepted.
    ///
    /// # Errors
    /// [`ProofError::Grammar`], [`ProofError::TooLong`], or as [`Membership::parse`].
    pub fn parse(text: &str) -> Result<Self, ProofError> {
        if text.len() > MAX_CONFIGURATION_BYTES {
            return Err(ProofError::TooLong {
                format: FORMAT,
                length: text.len(),
                limit: MAX_CONFIGURATION_BYTES,
            });
        }
        reject_edits(FORMAT, text)?;
        let mut lines = Lines::new(FORMAT, text);
        lines.exactly("byzantine-configuration/v1")?;
        let number = lines.parsed("number", decimal)?;
        let previous = lines.digest_or_none("previous")?;
        lines.exactly("protocol 1")?;
        let app = lines.parsed("app", label)?;
        let snapshot = lines.digest_or_none("snapshot")?;
        let switch = lines.parsed("switch", |it| optional(it, Switch::parse))?;
        let http = lines.parsed("http", HttpSettings::parse)?;
        let initial_http = lines.parsed("initial-http", |it| optional(it, HttpSettings::parse))?;
        let is_recovered = lines.rest().starts_with("recovered ");
        let recovery = is_recovered.then(|| lines.parsed("recovered", Recovery::parse));
        let recovery = recovery.transpose()?;
        let schedules = Schedules::read(&mut lines)?;
        let outcalls = Outcalls::read(&mut lines)?;
        let mut seats = Vec::new();
        while lines.rest().starts_with("member ") {
            seats.push(lines.parsed("member", |it| Seat::parse(it, seats.len()))?);
        }
        let membership = Membership::parse(lines.rest())?;
        if seats.len() != membership.n() {
            return Err(lines.error("one member line for each replica of the membership"));
        }
        Ok(Self {
            number,
            previous,
            app,
            snapshot,
            switch,
            http,
            initial_http,
            recovery,
            schedules,
            outcalls,
            seats,
            membership,
        })
    }

    /// Rule 33: the text that members approve.
    pub fn to_text(&self) -> String {
        let or_dash = |value: Option<String>| value.unwrap_or_else(|| "-".to_owned());
        let switch = self.switch.as_ref().map(|it| {
            let handover = it.handover.as_str();
            format!("{} {handover} {}", it.version, it.max_pause_ms)
        });
        let mut text = format!(
            "byzantine-configuration/v1\nnumber {}\nprevious {}\nprotocol 1\napp {}\n\
             snapshot {}\nswitch {}\nhttp {}\ninitial-http {}\n",
            self.number,
            or_dash(self.previous.map(Digest::to_base64)),
            self.app,
            or_dash(self.snapshot.map(Digest::to_base64)),
            or_dash(switch),
            self.http,
            or_dash(self.initial_http.as_ref().map(ToString::to_string)),
        );
        // Writing to a String cannot fail.
        if let Some(recovery) = &self.recovery {
            let _ = writeln!(text, "recovered {recovery}");
        }
        for schedule in self.schedules.iter() {
            let _ = writeln!(text, "schedule {schedule}");
        }
        text.extend(self.outcalls.iter().map(ToString::to_string));
        for (id, seat) in self.seats.iter().enumerate() {
            let address = seat.address.as_deref().unwrap_or("-");
            let _ = writeln!(text, "member {id} {} {address}", seat.incarnation);
        }
        text + &self.membership.to_text()
    }

    /// What votes are signed under: SHA-256 of the text, or of the origin in configuration 0.
    pub fn digest(&self) -> Digest {
        match self.number {
            0 => Digest::of(self.membership.origin().as_str().as_bytes()),
            _ => Digest::of(self.to_text().as_bytes()),
        }
    }

    /// The number of reconfigurations before it.
    pub const fn number(&self) -> u64 {
        self.number
    }

    /// The members. Their epoch changes only with them.
    pub const fn membership(&self) -> &Membership {
        &self.membership
    }

    /// One seat for each member, by number.
    pub fn seats(&self) -> &[Seat] {
        &self.seats
    }

    /// The label of the app version that executes requests.
    pub fn app(&self) -> &str {
        &self.app
    }

    /// In the configuration that ends a switch by snapshot: the new version's first snapshot.
    pub const fn snapshot(&self) -> Option<Digest> {
        self.snapshot
    }

    /// The switch that the service is paused for, if it is paused.
    pub const fn switch(&self) -> Option<&Switch> {
        self.switch.as_ref()
    }

    /// Whether the service is paused, and a `Directory` app has a restart point at that pause.
    pub fn pauses_at_restart_point(&self) -> bool {
        let by_snapshot = |switch: &Switch| switch.handover == Handover::Snapshot;
        self.switch().is_some_and(by_snapshot)
            && self.http.has(byzantine_behavior::Feature::PausePoints)
    }

    /// The HTTP settings.
    pub const fn http(&self) -> &HttpSettings {
        &self.http
    }

    /// In configuration 1: the HTTP settings of configuration 0.
    pub const fn initial_http(&self) -> Option<&HttpSettings> {
        self.initial_http.as_ref()
    }

    /// The schedules. Configuration 0 has none.
    pub const fn schedules(&self) -> &Schedules {
        &self.schedules
    }

    /// The settings for outcalls, if the app may make any. Configuration 0 has none.
    pub const fn outcalls(&self) -> Option<&Outcalls> {
        self.outcalls.as_ref()
    }

    /// In a configuration that began with a recovery: where it continues the log.
    pub const fn recovery(&self) -> Option<&Recovery> {
        self.recovery.as_ref()
    }

    /// Whether a replica has the same number and incarnation in `next`.
    pub fn keeps(&self, id: ReplicaId, next: &Self) -> bool {
        let incarnation = |it: &Self| Some(it.seats.get(usize::from(id.0))?.incarnation);
        incarnation(self).is_some() && incarnation(self) == incarnation(next)
    }

    /// The members of `next` that are not members here.
    pub fn joining<'a>(&self, next: &'a Self) -> Vec<&'a Member> {
        let members = next.membership.members().iter();
        members.filter(|it| !self.keeps(it.id, next)).collect()
    }
}

impl Seat {
    fn parse(text: &str, id: usize) -> Option<Self> {
        let rest = text.strip_prefix(&format!("{id} "))?;
        let (incarnation, address) = rest.split_once(' ')?;
        Some(Self {
            incarnation: decimal(incarnation)?,
            address: optional(address, host_and_port)?,
        })
    }
}

impl Switch {
    fn parse(text: &str) -> Option<Self> {
        let [version, handover, pause] = text.split(' ').collect::<Vec<_>>()[..] else {
            return None;
        };
        let all = [Handover::Nothing, Handover::Snapshot, Handover::Replay];
        Some(Self {
            version: label(version)?,
            handover: all.into_iter().find(|it| it.as_str() == handover)?,
            max_pause_ms: decimal(pause)?,
        })
    }
}

/// Whether a text can name an app version. Labels are used in file names.
pub fn is_version_label(text: &str) -> bool {
    let allowed = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.');
    text.len() <= 63
        && text.starts_with(|first: char| first.is_ascii_alphanumeric())
        && text.bytes().all(allowed)
}

fn label(text: &str) -> Option<String> {
    is_version_label(text).then(|| text.to_owned())
}

fn host_and_port(text: &str) -> Option<String> {
    let (host, port) = text.rsplit_once(':')?;
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte);
    let valid = (1..=255).contains(&host.len())
        && host.bytes().all(allowed)
        && decimal(port).is_some_and(|port| (1..=65_535).contains(&port));
    valid.then(|| text.to_owned())
}

/// A value or `-`; the outer `None` is a syntax error.
#[allow(clippy::option_option, reason = "it composes with `Lines::parsed`")]
fn optional<T>(text: &str, parse: impl FnOnce(&str) -> Option<T>) -> Option<Option<T>> {
    match text {
        "-" => Some(None),
        _ => parse(text).map(Some),
    }
}
