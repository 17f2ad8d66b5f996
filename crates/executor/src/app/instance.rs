//! Which start of the app process answers.
//!
//! The first matching row identifies it.
//!
//! | App | Identified by |
//! |---|---|
//! | `Directory` | The starts and exits that its supervisor reports |
//! | Under `byz run` | A file, to which `byz run` writes a new number before each start |
//! | In a pod, or on a loopback address | The inode of its listening socket, the boot ID and the network namespace |
//! | Any other | The number of times that it was seen to be down |
//!
//! The containers of a pod share a network namespace, so the socket is visible without privileges,
//! through `sock_diag(7)` or else `/proc/net`. If several listen on the port, the sidecar uses
//! those that the kernel would prefer. Replaced workers go unnoticed. A new connection is used only
//! if the instance is the same before and after connecting. On an established one, a reading up to
//! 100 ms old is enough, because a call to a dead process fails anyway.

use std::io::{Read as _, Write as _};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use byzantine_base::config::{App, StateKind};
use byzantine_base::runtime::tasks::lock;
use byzantine_store::record;
use tokio::time::Instant;

use super::listening::ListeningSockets;
use super::main_process::MainProcess;

/// The longest instance number in bytes.
const MAX_INSTANCE_BYTES: usize = 256;

/// How old a reading may be where a later one decides. That of the file takes three system calls,
/// that of the kernel's tables milliseconds.
const RECENT: Duration = Duration::from_millis(100);

/// Looks in a row that may all differ before nothing is believed to be known.
const MAX_LOOKS: usize = 8;

/// How often an idle app is looked at where that is a read of a few bytes: what restarted it
/// because it was to be restarted must see soon that this is done.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// How often an idle app is checked where the kernel's tables must be read for that.
const TABLES_INTERVAL: Duration = Duration::from_secs(1);

/// One start of the app process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Instance {
    /// What the instance file says, or which socket listens.
    Named(Vec<u8>),
    /// Where neither can be known: how often the app was seen to be down.
    Downtimes(u64),
    /// How many starts and exits the supervisor has carried out.
    Supervised(u64),
}

/// The instance that a request must reach, with the means to notice that it was replaced.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Callee<'a> {
    pub(crate) instances: &'a Instances,
    pub(crate) instance: &'a Instance,
}

impl<'a> Callee<'a> {
    pub(crate) const fn new(instances: &'a Instances, instance: &'a Instance) -> Self {
        Self {
            instances,
            instance,
        }
    }

    /// Whether that instance still runs.
    pub(crate) fn is_current(self) -> bool {
        self.instances.current().as_ref() == Some(self.instance)
    }
}

/// Tells instances apart.
#[derive(Debug)]
pub(crate) struct Instances {
    sign: Sign,
    record: PathBuf,
    downtimes: AtomicU64,
    supervised: AtomicU64,
    main: OnceLock<Arc<MainProcess>>,
    last: Mutex<Option<(Instant, Option<Instance>)>>,
}

/// What differs from instance to instance.
#[derive(Debug)]
enum Sign {
    InstanceFile(PathBuf),
    Listening(ListeningSockets),
    Downtimes,
    /// The sidecar starts the app itself, and learns when it exits.
    Supervised,
}

impl Instances {
    /// `record` is a file of the sidecar's own that names the last instance used.
    pub(crate) fn of(app: &App, record: PathBuf) -> Self {
        let sign = match (&app.instance_file, ListeningSockets::of(&app.address)) {
            _ if app.state.kind == StateKind::Directory => Sign::Supervised,
            (Some(file), _) => Sign::InstanceFile(file.clone()),
            (None, Some(sockets)) => Sign::Listening(sockets),
            (None, None) => Sign::Downtimes,
        };
        Self::new(sign, record)
    }

    /// The instances of an app whose starts are counted by [`Instances::advance`].
    pub(crate) fn supervised(record: PathBuf) -> Self {
        Self::new(Sign::Supervised, record)
    }

    fn new(sign: Sign, record: PathBuf) -> Self {
        Self {
            sign,
            record,
            downtimes: AtomicU64::new(0),
            supervised: AtomicU64::new(0),
            main: OnceLock::new(),
            last: Mutex::default(),
        }
    }

    /// The instance file, if there is one.
    pub(crate) const fn file(&self) -> Option<&PathBuf> {
        match &self.sign {
            Sign::InstanceFile(file) => Some(file),
            _ => None,
        }
    }

    /// The present instance; `None` while it cannot be known.
    pub(crate) fn current(&self) -> Option<Instance> {
        let instance = match &self.sign {
            Sign::InstanceFile(file) => named_in(file),
            Sign::Listening(sockets) => self.seen_twice(|| sockets.identity().map(Instance::Named)),
            Sign::Downtimes => Some(Instance::Downtimes(self.downtimes.load(Ordering::Acquire))),
            Sign::Supervised => Some(Instance::Supervised(
                self.supervised.load(Ordering::Acquire),
            )),
        };
        *lock(&self.last) = Some((Instant::now(), instance.clone()));
        instance
    }

    /// What a look tells that is the same as before, or as another look right after: a table that
    /// changes while it is read may lack a socket that was there all the time, and who takes an
    /// app for a new one feeds it everything again.
    fn seen_twice(&self, look: impl Fn() -> Option<Instance>) -> Option<Instance> {
        let mut before = lock(&self.last)
            .as_ref()
            .and_then(|(_, instance)| instance.clone());
        for _ in 0..MAX_LOOKS {
            let now = look();
            if now == before {
                return now;
            }
            before = now;
        }
        None
    }

    /// The present instance or that of a moment ago: good enough where a call is still refused by
    /// another instance.
    pub(crate) fn recent(&self) -> Option<Instance> {
        let last = lock(&self.last).clone();
        match (&self.sign, last) {
            (Sign::InstanceFile(_) | Sign::Listening(_), Some((seen, instance)))
                if seen.elapsed() < RECENT =>
            {
                instance
            }
            _ => self.current(),
        }
    }

    /// How often it is to be seen whether an idle app was started anew.
    pub(crate) fn check_interval(&self) -> Duration {
        match self.sign {
            Sign::Listening(_) => TABLES_INTERVAL,
            Sign::InstanceFile(_) | Sign::Downtimes | Sign::Supervised => CHECK_INTERVAL,
        }
    }

    /// Why the present instance is not known.
    pub(crate) fn unknown(&self) -> &'static str {
        match self.sign {
            Sign::InstanceFile(_) => "The file app.instanceFile cannot be read.",
            Sign::Listening(_) | Sign::Downtimes | Sign::Supervised => {
                "No socket is listening on the app's port."
            }
        }
    }

    /// Nothing listened: where instances have no other sign, the next answer is a new one's.
    pub(crate) fn note_down(&self) {
        self.downtimes.fetch_add(1, Ordering::AcqRel);
    }

    /// Only the main process of a `Directory` app has one.
    pub(crate) fn main(&self) -> Option<&Arc<MainProcess>> {
        self.main.get()
    }

    pub(crate) fn set_main(&self, main: Arc<MainProcess>) {
        self.main.get_or_init(|| main);
    }

    /// This supervised instance listens, so clients may reach it.
    pub(crate) fn note_up(&self, instance: &Instance) {
        if let Some(main) = self.main()
            && self.current().as_ref() == Some(instance)
        {
            main.gate.open();
        }
    }

    /// The supervisor starts the app: returns the new instance.
    pub(crate) fn advance(&self) -> Instance {
        Instance::Supervised(self.supervised.fetch_add(1, Ordering::AcqRel) + 1)
    }

    /// This supervised instance has exited.
    pub(crate) fn retire(&self, instance: &Instance) {
        if let Instance::Supervised(number) = instance {
            self.supervised.fetch_max(number + 1, Ordering::AcqRel);
        }
    }

    /// Whether an earlier run of this sidecar may have sent calls to this instance.
    pub(crate) fn may_have_been_used(&self, instance: &Instance) -> bool {
        let effect = "the running app counts as one that has executed requests";
        record::load_or(
            &self.record,
            |used| names(&used, instance),
            Some(true),
            effect,
        ) == Some(true)
    }

    /// Whether it is certain that this instance has finished starting, because it was used.
    pub(crate) fn was_used(&self, instance: &Instance) -> bool {
        matches!(
            record::load(&self.record, |used| names(&used, instance)),
            Ok(Some(true))
        )
    }

    /// Remembers, beyond this run of the sidecar, that calls are sent to an instance.
    pub(crate) fn mark_used(&self, instance: &Instance) {
        let content: &[u8] = match instance {
            Instance::Named(content) => content,
            Instance::Downtimes(_) | Instance::Supervised(_) => b"-",
        };
        // An empty record costs a restart of the app, so it is synced.
        let written = std::fs::File::create(&self.record)
            .and_then(|mut file| file.write_all(content).and_then(|()| file.sync_data()));
        if let Err(error) = written {
            let file = self.record.display();
            tracing::warn!(%error, %file, "cannot record which app instance was used; if only the sidecar \
                        restarts now, the app may execute requests twice: free disk space");
        }
    }
}

/// Whether the record of the last used instance names this one. A full disk leaves it empty.
fn names(used: &[u8], instance: &Instance) -> Option<bool> {
    (!used.is_empty()).then(|| match instance {
        Instance::Named(content) => used == content,
        Instance::Downtimes(downtimes) => *downtimes == 0,
        Instance::Supervised(_) => false,
    })
}

pub(crate) fn named_in(file: &std::path::Path) -> Option<Instance> {
    // A read of a few bytes, far shorter than handing it to another thread.
    let mut content = [0; MAX_INSTANCE_BYTES];
    let length = std::fs::File::open(file).ok()?.read(&mut content).ok()?;
    (length > 0).then(|| Instance::Named(content[..length].to_vec()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_instance_is_what_the_instance_file_says() {
        let directory = tempfile::tempdir().unwrap();
        let (file, record) = (
            directory.path().join("instance"),
            directory.path().join("used"),
        );
        let instances = Instances::new(Sign::InstanceFile(file.clone()), record.clone());
        assert_eq!(instances.current(), None);
        std::fs::write(&file, "1").unwrap();
        let first = instances.current().unwrap();
        assert!(!instances.may_have_been_used(&first));
        instances.mark_used(&first);
        assert!(
            Instances::new(Sign::InstanceFile(file.clone()), record).may_have_been_used(&first)
        );
        std::fs::write(&file, "2").unwrap();
        let second = instances.current().unwrap();
        assert!(second != first && !instances.may_have_been_used(&second));
    }

    #[test]
    fn without_another_sign_downtimes_part_instances() {
        let directory = tempfile::tempdir().unwrap();
        let instances = Instances::new(Sign::Downtimes, directory.path().join("used"));
        let first = instances.current().unwrap();
        assert!(!instances.may_have_been_used(&first));
        instances.mark_used(&first);
        assert!(instances.may_have_been_used(&first));
        instances.note_down();
        let second = instances.current().unwrap();
        assert!(second != first && !instances.may_have_been_used(&second));
    }

    #[test]
    fn one_odd_look_changes_nothing() {
        let instances = Instances::new(Sign::Downtimes, PathBuf::new());
        let instance = |number: u8| Some(Instance::Named(vec![number]));
        let told = |looks: &[Option<Instance>]| {
            let looks = std::cell::RefCell::new(looks.iter().cloned());
            instances.seen_twice(|| looks.borrow_mut().next().unwrap())
        };
        *lock(&instances.last) = Some((Instant::now(), instance(1)));
        assert_eq!(told(&[instance(1)]), instance(1));
        assert_eq!(told(&[None, instance(1), instance(1)]), instance(1));
        assert_eq!(told(&[instance(2), instance(2)]), instance(2));
        let never_alike: Vec<_> = (2..10).map(instance).collect();
        assert_eq!(told(&never_alike), None);
    }

    #[test]
    fn another_listening_socket_is_another_instance() {
        let directory = tempfile::tempdir().unwrap();
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let sockets = || ListeningSockets::of(&address.to_string()).unwrap();
        let record = directory.path().join("used");
        let instances = Instances::new(Sign::Listening(sockets()), record.clone());
        let first = instances.current().unwrap();
        instances.mark_used(&first);
        assert!(Instances::new(Sign::Listening(sockets()), record).may_have_been_used(&first));
        drop(listener);
        // The last look stays recent, however long this test takes.
        lock(&instances.last).as_mut().unwrap().0 += byzantine_test_support::PATIENCE;
        assert_eq!(instances.recent(), Some(first.clone()));
        assert_eq!(instances.current(), None);
        let _again = std::net::TcpListener::bind(address).unwrap();
        let second = instances.current().unwrap();
        assert!(second != first && !instances.may_have_been_used(&second));
    }
}
