//! What a replica's administrator asks of it, and the two forms in which that is written.
//!
//! An order is a file in the data directory, because the admin port is open to everyone. A file also
//! reaches a sidecar that is starting or restarting, and needs no turn at the backup socket. Pods
//! have no shell, so there a subcommand of the sidecar writes the file.
//!
//! Neither form may change: `byz` and a sidecar can be of different releases.

use byzantine_proof::Digest;

use crate::Position;

const ACCEPT_LOSS: &str = "accept-loss";
const REFUSE_LOSS: &str = "keep";

/// An order to one replica. It replaces an earlier one of its kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// Approves voiding this request. It counts only while a replay has stopped there.
    Void(Position),
    /// Asks for a restart point at or after this call. It has no effect once there is one.
    Snapshot(u64),
    /// Asks to stop a serving app in order, and to keep its files. The replica does so only while too
    /// many others report that their replays differ, and deletes the order either way.
    Stop,
    /// Asks to stop the app at a restart point at or after this call, for a limited time, and to keep
    /// its files. `None` ends the pause.
    Pause(Option<u64>),
    /// Approves continuing from kept files, or from another replica's snapshot. It counts only while
    /// the replay differs, and ends when the app serves.
    Files {
        /// Names the files.
        digest: Digest,
        /// They have every write up to this call.
        finished: u64,
        /// Whether they are approved even if they lack an acknowledged write.
        accepts_loss: bool,
    },
}

/// The variants of [`Order`], without their arguments.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "`Order` describes them")]
pub enum OrderKind {
    Void,
    Snapshot,
    Stop,
    Pause,
    Files,
}

impl OrderKind {
    /// Every kind.
    pub const ALL: [Self; 5] = [
        Self::Void,
        Self::Snapshot,
        Self::Stop,
        Self::Pause,
        Self::Files,
    ];

    /// The sidecar's subcommand, and the file that it writes.
    const fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Void => ("void", "void-approved"),
            Self::Snapshot => ("request-snapshot", "snapshot-requested"),
            Self::Stop => ("request-files", "files-requested"),
            Self::Pause => ("request-pause", "pause-requested"),
            Self::Files => ("approve-files", "files-approved"),
        }
    }

    /// The kind that a subcommand of the sidecar gives, if any.
    pub fn of_subcommand(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.names().0 == name)
    }

    /// The name of its file in the data directory.
    pub const fn file(self) -> &'static str {
        self.names().1
    }
}

impl Order {
    /// Which variant it is.
    pub const fn kind(self) -> OrderKind {
        match self {
            Self::Void(_) => OrderKind::Void,
            Self::Snapshot(_) => OrderKind::Snapshot,
            Self::Stop => OrderKind::Stop,
            Self::Pause(_) => OrderKind::Pause,
            Self::Files { .. } => OrderKind::Files,
        }
    }

    /// The contents of its file.
    pub fn to_text(self) -> String {
        match self {
            Self::Void(request) => format!("{request}\n"),
            Self::Snapshot(call) | Self::Pause(Some(call)) => format!("{call}\n"),
            Self::Stop | Self::Pause(None) => String::new(),
            Self::Files {
                digest,
                finished,
                accepts_loss,
            } => {
                let loss = if accepts_loss {
                    ACCEPT_LOSS
                } else {
                    REFUSE_LOSS
                };
                format!("{digest} {finished} {loss}\n")
            }
        }
    }

    /// Reads the contents of a file of this kind.
    pub fn parse(kind: OrderKind, text: &str) -> Option<Self> {
        let words: Vec<&str> = text.split_whitespace().collect();
        Some(match (kind, &words[..]) {
            (OrderKind::Void, [request]) => Self::Void(request.parse().ok()?),
            (OrderKind::Snapshot, [call]) => Self::Snapshot(call.parse().ok()?),
            (OrderKind::Stop, []) => Self::Stop,
            (OrderKind::Pause, []) => Self::Pause(None),
            (OrderKind::Pause, [call]) => Self::Pause(Some(call.parse().ok()?)),
            (OrderKind::Files, &[digest, finished, loss @ (ACCEPT_LOSS | REFUSE_LOSS)]) => {
                Self::Files {
                    digest: Digest::from_hex(digest)?,
                    finished: finished.parse().ok()?,
                    accepts_loss: loss == ACCEPT_LOSS,
                }
            }
            _ => return None,
        })
    }

    /// The sidecar's subcommand with its arguments. Those are the words of the file, except that
    /// accepting a loss is a flag.
    pub fn to_command(self) -> String {
        let arguments = self.to_text().replace(REFUSE_LOSS, "");
        let arguments = arguments.replace(ACCEPT_LOSS, "--accept-loss");
        let command = format!("{} {arguments}", self.kind().names().0);
        command.trim_end().to_owned()
    }

    /// Reads the arguments of a subcommand, and whether it has the flag `--accept-loss`.
    pub fn of_command(kind: OrderKind, arguments: &str, accepts_loss: bool) -> Option<Self> {
        let loss = match kind {
            _ if accepts_loss => ACCEPT_LOSS,
            OrderKind::Files => REFUSE_LOSS,
            _ => "",
        };
        Self::parse(kind, &format!("{arguments} {loss}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_line(line: &str) -> Option<Order> {
        let plain = line.strip_suffix(" --accept-loss");
        let words = plain.unwrap_or(line);
        let (name, arguments) = words.split_once(' ').unwrap_or((words, ""));
        Order::of_command(OrderKind::of_subcommand(name)?, arguments, plain.is_some())
    }

    fn any_of_each_kind(random: &mut fastrand::Rng) -> [Order; 5] {
        let call = random.u64(..) >> random.u32(..64);
        [
            Order::Void(Position::new(call, random.u32(..))),
            Order::Snapshot(call),
            Order::Stop,
            Order::Pause(random.bool().then_some(call)),
            Order::Files {
                digest: Digest::of(&call.to_le_bytes()),
                finished: call,
                accepts_loss: random.bool(),
            },
        ]
    }

    #[test]
    fn both_forms_give_the_order_back_and_a_further_word_is_refused() {
        for seed in 0..500 {
            for order in any_of_each_kind(&mut fastrand::Rng::with_seed(seed)) {
                let (kind, text) = (order.kind(), order.to_text());
                assert_eq!(Order::parse(kind, &text), Some(order), "seed {seed}");
                assert_eq!(of_line(&order.to_command()), Some(order), "seed {seed}");
                assert_eq!(
                    Order::parse(kind, &format!("{text} x")),
                    None,
                    "seed {seed}"
                );
            }
        }
    }

    #[test]
    fn the_commands_are_those_of_release_0_4() {
        let digest = Digest::of(b"files");
        let files = |accepts_loss| Order::Files {
            digest,
            finished: 7,
            accepts_loss,
        };
        for (order, line) in [
            (Order::Void(Position::new(1042, 3)), "void 1042.3"),
            (Order::Snapshot(7), "request-snapshot 7"),
            (Order::Stop, "request-files"),
            (Order::Pause(Some(7)), "request-pause 7"),
            (Order::Pause(None), "request-pause"),
            (files(false), &format!("approve-files {digest} 7")),
            (
                files(true),
                &format!("approve-files {digest} 7 --accept-loss"),
            ),
        ] {
            assert_eq!(order.to_command(), line);
        }
        assert_eq!(of_line("request-snapshot 7 --accept-loss"), None);
        assert_eq!(
            of_line(&format!("approve-files {digest} 7 accept-loss")),
            None
        );
    }
}
