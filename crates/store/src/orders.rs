//! The administrator's [`Order`]s in a data directory. `byz` writes them, and the sidecar polls them.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use byzantine_base::runtime::tasks::lock;
use byzantine_recovery::directory::{Approval, View};
use byzantine_recovery::{Order, OrderKind, Position};

/// How long a pause lasts unless it is ordered again, so that no app waits for a command that has died.
const PAUSE_LIFETIME: Duration = Duration::from_secs(30);

/// The last call before the latest trial of a version. No administrator writes it.
pub const BEFORE_TRIAL: &str = "snapshot-after-trial";

/// The orders to one replica.
#[derive(Debug)]
pub struct Orders {
    data: PathBuf,
    /// The kinds whose files were unreadable at the last poll, and have been reported.
    unreadable: Mutex<BTreeSet<OrderKind>>,
}

impl Orders {
    /// Those to the sidecar with this data directory.
    pub fn of(data: &Path) -> Self {
        Self {
            data: data.to_owned(),
            unreadable: Mutex::default(),
        }
    }

    /// Stores an order in place of any other of its kind.
    pub fn give(&self, order: Order) -> io::Result<()> {
        if order == Order::Pause(None) {
            return self.withdraw(OrderKind::Pause);
        }
        byzantine_files::write_atomically(&self.path(order.kind()), order.to_text().as_bytes())
    }

    /// Deletes the order of this kind, if there is one.
    pub fn withdraw(&self, kind: OrderKind) -> io::Result<()> {
        byzantine_files::ignore_missing(fs::remove_file(self.path(kind)))
    }

    /// Rule 81: records the call that a snapshot must include once the proposed switch has ended.
    pub fn set_before_trial(&self, call: u64) -> io::Result<()> {
        let text = Order::Snapshot(call).to_text();
        byzantine_files::write_atomically(&self.data.join(BEFORE_TRIAL), text.as_bytes())
    }

    /// The call of [`Self::set_before_trial`]. If it is unreadable, the trial's replica only replays.
    pub fn before_trial(&self) -> Option<u64> {
        match read(&self.data.join(BEFORE_TRIAL), OrderKind::Snapshot) {
            Ok((Order::Snapshot(call), _)) => Some(call),
            _ => None,
        }
    }

    /// Whether voiding this request is approved.
    pub fn approve_void(&self, request: Position) -> bool {
        let given = self.poll(OrderKind::Void);
        given.is_some_and(|(order, _)| order == Order::Void(request))
    }

    /// Enters the orders about restart points and files into a view that has none.
    pub fn add_to(&self, view: &mut View) {
        let standing = OrderKind::ALL.map(|kind| self.poll(kind));
        for (order, given) in standing.into_iter().flatten() {
            // A clock that is set back must not prolong a pause.
            let age = given.elapsed().unwrap_or_else(|ahead| ahead.duration());
            match order {
                Order::Void(_) => {}
                Order::Snapshot(call) => view.demanded = Some(call),
                Order::Stop => view.is_asked_for_files = true,
                Order::Pause(call) if age < PAUSE_LIFETIME => view.pause = call,
                // A file that stays has no effect.
                Order::Pause(_) => drop(self.withdraw(OrderKind::Pause)),
                Order::Files {
                    digest,
                    finished,
                    accepts_loss,
                } => {
                    let mut approval = Approval::new(digest, finished, accepts_loss);
                    let since_epoch = given.duration_since(UNIX_EPOCH).unwrap_or_default();
                    approval.given = since_epoch.as_nanos();
                    view.approval = Some(approval);
                }
            }
        }
    }

    /// The order of a kind, and when it was given. An unreadable one is reported once, and not obeyed.
    fn poll(&self, kind: OrderKind) -> Option<(Order, SystemTime)> {
        let path = self.path(kind);
        match read(&path, kind) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                if lock(&self.unreadable).insert(kind) {
                    tracing::warn!(%error, path = %path.display(), "cannot read an order of the \
                        administrator; delete the file, and run the command again");
                }
                None
            }
            found => {
                lock(&self.unreadable).remove(&kind);
                found.ok()
            }
        }
    }

    fn path(&self, kind: OrderKind) -> PathBuf {
        self.data.join(kind.file())
    }
}

fn read(path: &Path, kind: OrderKind) -> io::Result<(Order, SystemTime)> {
    let file = File::open(path)?;
    let order = Order::parse(kind, &io::read_to_string(&file)?);
    let order = order.ok_or(io::ErrorKind::InvalidData)?;
    Ok((order, file.metadata()?.modified()?))
}

#[cfg(test)]
mod tests {
    use byzantine_proof::Digest;

    use super::*;

    const DIGEST: &str = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

    fn view(orders: &Orders) -> View {
        let mut view = View::default();
        orders.add_to(&mut view);
        view
    }

    #[test]
    fn the_files_of_release_0_4_are_read_and_written_unchanged() {
        let (digest, request) = (Digest::from_hex(DIGEST).unwrap(), Position::new(1042, 3));
        for (accepts_loss, word) in [(false, "keep"), (true, "accept-loss")] {
            let [earlier, current] = [(); 2].map(|()| tempfile::tempdir().unwrap());
            let files = Order::Files {
                digest,
                finished: 9,
                accepts_loss,
            };
            for (order, file, text) in [
                (Order::Void(request), "void-approved", "1042.3\n"),
                (Order::Snapshot(7), "snapshot-requested", "7\n"),
                (Order::Stop, "files-requested", ""),
                (Order::Pause(Some(8)), "pause-requested", "8\n"),
                (files, "files-approved", &format!("{DIGEST} 9 {word}\n")),
            ] {
                fs::write(earlier.path().join(file), text).unwrap();
                Orders::of(current.path()).give(order).unwrap();
                assert_eq!(fs::read_to_string(current.path().join(file)).unwrap(), text);
            }
            let orders = Orders::of(earlier.path());
            assert!(orders.approve_void(request) && !orders.approve_void(Position::new(1042, 0)));
            let view = view(&orders);
            assert_eq!((view.demanded, view.pause), (Some(7), Some(8)));
            assert!(view.is_asked_for_files);
            let approval = view.approval.unwrap();
            assert_eq!((approval.digest, approval.finished), (digest, 9));
            assert_eq!(approval.accepts_loss, accepts_loss);
        }
    }

    #[test]
    fn a_pause_ends_on_request_and_unless_it_is_recent() {
        let data = tempfile::tempdir().unwrap();
        let (orders, now) = (Orders::of(data.path()), SystemTime::now());
        let pause = || {
            orders.give(Order::Pause(Some(7))).unwrap();
            assert_eq!(view(&orders).pause, Some(7));
        };
        for given in [now - PAUSE_LIFETIME, now + 1000 * PAUSE_LIFETIME] {
            pause();
            let file = File::open(orders.path(OrderKind::Pause)).unwrap();
            file.set_modified(given).unwrap();
            assert_eq!(view(&orders).pause, None);
        }
        pause();
        orders.give(Order::Pause(None)).unwrap();
        assert!(!orders.path(OrderKind::Pause).exists());
    }

    #[test]
    fn an_unreadable_order_is_reported_and_not_obeyed() {
        let data = tempfile::tempdir().unwrap();
        let orders = Orders::of(data.path());
        fs::write(orders.path(OrderKind::Files), format!("{DIGEST} 9")).unwrap();
        assert!(view(&orders).approval.is_none());
        assert_eq!(*lock(&orders.unreadable), [OrderKind::Files].into());
        orders.withdraw(OrderKind::Files).unwrap();
        assert!(view(&orders).approval.is_none());
        assert!(lock(&orders.unreadable).is_empty());
    }
}
