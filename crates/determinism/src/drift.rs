//! What an app may have seen of its machine, where the library cannot prevent that.

use std::fmt;

use crate::timers::Agenda;

/// In the order of `enum drift` in `library/common/page.h`, which has the most likely cause first.
const CAUSES: &[&str] = &[
    "the request ran for more than half of its timeout, so the monotonic clock began to follow \
     the machine; make the handler faster, or raise the timeout",
    "the request is older than the app's start, so the app's monotonic clock was ahead of the \
     agreed one; keep that clock's value out of responses",
    "the app kept reading the clock, so the clock advanced; unless the app waited for just that, \
     the time that it read depends on the machine's speed",
    "a timer of the app's event loop expired during the request and advanced the monotonic \
     clock; unless the handler set that timer, its durations depend on the machine's speed",
    "the app started a program that cannot get the agreed time and randomness; run it outside any \
     chroot, as a user who can read the file in LD_PRELOAD, and pass on LD_PRELOAD and the \
     variables that begin with BYZANTINE_",
    "the app could not open /dev/urandom in its chroot; create that device there, or turn off the \
     app's chroot",
    "the name of a temporary file was taken, or is in a directory that replicas share; keep \
     temporary files in TMPDIR",
    "the app has several worker processes, and replicas give the same request to different \
     workers; run one worker, and add readers to serve reads in parallel",
    "a timer fired while the request was waiting; if it waited for another program or service, \
     the timers that fire meanwhile depend on the machine's speed",
];

/// The low bits of the page's field have one cause each. Those above have the request's number.
const BITS: u32 = 16;

/// A likely cause of a response that differs. It displays as a clause in lower case.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Drift(&'static str);

impl Drift {
    /// What the app's timers may have to do with a response, if the library has noted no cause.
    pub const fn of_timers(agenda: Agenda) -> Option<Self> {
        if agenda.is_crowded() {
            Some(Self(
                "a thread of the app was still computing when the request began; finish such work \
                 before the response, or within the run of its timer",
            ))
        } else if agenda.has_real_timers() {
            Some(Self(
                "the app has a timer that fires by this machine's clock, as those of Go, Ruby and \
                 .NET do; if it changes the app's state, replace it with a schedule",
            ))
        } else {
            None
        }
    }

    /// The most likely cause in the page's field, if that is about this request. The app can write
    /// anything there.
    pub(crate) fn decode(field: u64, request: u64) -> Option<Self> {
        let first = CAUSES.get(field.trailing_zeros() as usize)?;
        (field >> BITS == request).then_some(Self(first))
    }
}

impl fmt::Display for Drift {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.0)
    }
}
