//! What has become of the outcalls of a replica's app.

use serde::{Deserialize, Serialize};

/// What a replica's configuration says about outcalls.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CallingStatus {
    /// The relay's public key, in base64.
    pub relay_key: String,
    /// The paths at and below which a write may make outcalls.
    pub paths: Vec<String>,
    /// The names of the upstreams.
    pub upstreams: Vec<String>,
}

/// The outcalls to one upstream with one outcome, since the sidecar started. Replays do not count.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OutcallCount {
    /// The name of the upstream.
    pub upstream: String,
    /// The name of an [`OutcallOutcome`], which may be one of a later release.
    pub outcome: String,
    /// How many.
    pub count: u64,
    /// When the last one ended, in milliseconds since 1970.
    pub last_ms: u64,
    /// The method and path of the request that the app was handling then, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request: Option<String>,
}

macro_rules! outcomes {
    ($(#[doc = $meaning:literal] $variant:ident $name:literal $advice:literal;)*) => {
        /// How an outcall has ended on one replica.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum OutcallOutcome {
            $(#[doc = $meaning] $variant,)*
        }

        impl OutcallOutcome {
            /// Each of them.
            pub const ALL: &[Self] = &[$(Self::$variant),*];

            /// Its name in `/status` and in the metrics.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }

            /// What has happened, as a sentence.
            pub const fn meaning(self) -> &'static str {
                match self {
                    $(Self::$variant => $meaning.trim_ascii_start(),)*
                }
            }

            /// What to do about it, as a sentence.
            pub const fn advice(self) -> &'static str {
                match self {
                    $(Self::$variant => $advice,)*
                }
            }
        }
    };
}

outcomes! {
    /// The upstream responded, with any status.
    Responded "responded" "Nothing is wrong.";
    /// The relay could not connect to the upstream, or did not trust its certificate, and sent nothing.
    Unreachable "unreachable" "Read the relay's log, and check the upstream's url.";
    /// The upstream did not respond within its timeout, and may have run the call.
    TimedOut "timed_out" "Check the upstream, or raise its timeout.";
    /// The upstream's response was incomplete, invalid or compressed, and the call may have run.
    Broken "broken" "Read the relay's log.";
    /// The upstream's response was too large, and the call has run.
    Oversized "oversized" "Ask the upstream for less than 1 MiB.";
    /// The upstream's response contained the credential, and the call has run.
    Withheld "withheld" "Check that the credential is valid: some services repeat one that they refuse.";
    /// The upstream redirected the call to a URL that is not below its own.
    Redirected "redirected" "Read the relay's log, and change the upstream's url or the app's path so that no redirect leaves the url.";
    /// The relay lacks the upstream or its credential, or refuses the outcall's method or path. Nothing was sent.
    Unconfigured "unconfigured" "Read the relay's log, which says why, and check that it has the service's current manifest.";
    /// This replica could not reach the relay, or the relay did not accept it.
    NoRelay "no_relay" "See the condition RelayReady, or the output of byz run. With spec.outbound.relay, check that the relay runs at that address and has that key.";
    /// Too few apps asked for the same bytes within 2 s.
    NoQuorum "no_quorum" "Read the relay's log, which names the fields that differ, and run byz doctor.";
    /// No response was ordered in time, and the call may have run.
    Overdue "overdue" "Check whether the request has exceeded spec.app.timeout, or the relay or several replicas have restarted.";
    /// The request had already made 16 outcalls, or one of its earlier outcalls had no record. Nothing was sent.
    Closed "closed" "Make fewer outcalls in one request, or fix the earlier failure.";
    /// This app asked for other bytes than the relay has sent.
    Differing "differing" "Run byz doctor to find what is not deterministic.";
    /// The app closed its connection, or responded, before the outcome was known. Its response does not count.
    HungUp "hung_up" "Await each outcall, and raise the app's own timeout above the upstream's timeout plus 8 s.";
    /// The app called while another outcall was waiting, so a replay may differ. It has another outcome too.
    Overlapping "overlapping" "Await each outcall before the next, and make none in the background.";
    /// The app called outside a write to one of spec.outbound.paths, and got a 503. Nothing was sent.
    NotCalling "not_calling" "Add the request's path to spec.outbound.paths. Reads, starts and background jobs cannot call.";
    /// The app's request was invalid or larger than 1 MiB. Nothing was sent.
    Refused "refused" "Send plain HTTP/1.1 with a body of at most 1 MiB.";
    /// The relay has sent an outcall that this app did not make.
    Unused "unused" "Run byz doctor to find what is not deterministic.";
}

impl OutcallOutcome {
    /// The outcome with this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|it| it.name() == name)
    }
}
