//! The part that a sidecar's app version plays, which follows from the configurations alone.

use byzantine_consensus::Sequence;
use byzantine_proof::{Chain, Configuration, Handover, Switch};
pub(crate) use byzantine_recovery::Pause;
use byzantine_recovery::{Floor, executes};
use byzantine_store::version_settings::is_conversion;
use tokio::sync::watch;

/// A call that no service reaches.
const NEVER: u64 = u64::MAX / 2;

/// What a sidecar does with its app.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Role {
    /// It executes requests.
    Serving,
    /// It executes requests, and takes a snapshot for the trial of a proposed version.
    Preparing(Switch),
    /// It hands over its state.
    Paused(Pause),
    /// Rule 45: it tries to take over a recent state, while the other replicas serve.
    Trial(Switch),
    /// Rule 43: it takes over the state at the pause.
    Loading(Pause),
    /// It leaves its app alone. It still helps to end a pause.
    Standby(Option<Pause>),
}

impl Role {
    /// Whether the app is the service's version.
    pub(crate) const fn executes(&self) -> bool {
        matches!(self, Self::Serving | Self::Preparing(_) | Self::Paused(_))
    }

    /// The switch to this sidecar's version, while it is undecided.
    pub(crate) const fn candidacy(&self) -> Option<&Switch> {
        match self {
            Self::Trial(switch) | Self::Loading(Pause { switch, .. }) => Some(switch),
            _ => None,
        }
    }

    /// The switch in which the service's version hands over its state.
    pub(crate) const fn switch(&self) -> Option<&Switch> {
        match self {
            Self::Preparing(switch) | Self::Paused(Pause { switch, .. }) => Some(switch),
            _ => None,
        }
    }

    pub(crate) const fn pause(&self) -> Option<&Pause> {
        match self {
            Self::Paused(pause) | Self::Loading(pause) => Some(pause),
            Self::Standby(pause) => pause.as_ref(),
            _ => None,
        }
    }
}

/// Follows the configurations for one app version.
#[derive(Clone)]
pub struct Roles {
    label: String,
    /// Why the sidecar's settings are not those of its label.
    misfit: Option<String>,
    chain: watch::Receiver<Chain>,
    successor: watch::Receiver<Option<Configuration>>,
}

impl Roles {
    /// `successor` is the valid one that the administrator has proposed or approved.
    pub fn new(
        label: &str,
        chain: watch::Receiver<Chain>,
        successor: watch::Receiver<Option<Configuration>>,
    ) -> Self {
        Self {
            label: label.to_owned(),
            misfit: None,
            chain,
            successor,
        }
    }

    /// Rule 68: with a reason here, the sidecar never plays the service's version.
    #[must_use]
    pub fn unless_misfit(self, misfit: Option<String>) -> Self {
        Self { misfit, ..self }
    }

    pub(crate) fn misfit(&self) -> Option<&str> {
        self.misfit.as_deref()
    }

    pub(crate) fn label(&self) -> &str {
        &self.label
    }

    pub(crate) fn chain(&self) -> Chain {
        self.chain.borrow().clone()
    }

    pub(crate) fn current(&self) -> Role {
        let (serves, number, pause) = {
            let chain = self.chain.borrow();
            let pause = Pause::current(&chain);
            let current = chain.current();
            let serves = current.app() == self.label && self.misfit.is_none();
            (serves, current.number(), pause)
        };
        let successor = self.successor.borrow();
        let next = successor.as_ref().filter(|it| it.number() == number + 1);
        match (pause, next.and_then(Configuration::switch)) {
            (Some(pause), _) if serves => Role::Paused(pause),
            (Some(pause), _) if pause.switch.version == self.label => Role::Loading(pause),
            (None, Some(switch)) if serves => Role::Preparing(switch.clone()),
            (None, Some(switch)) if switch.version == self.label => Role::Trial(switch.clone()),
            _ if serves => Role::Serving,
            (pause, _) => Role::Standby(pause),
        }
    }

    /// Rule 42: whether this version executes a sequence. One that was replaced executes none.
    pub(crate) fn executes(&self, sequence: Sequence) -> bool {
        self.misfit.is_none() && executes(&self.chain.borrow(), &self.label, sequence)
    }

    /// Waits until the role may have changed.
    pub(crate) async fn changed(&mut self) {
        tokio::select! {
            Ok(()) = self.chain.changed() => {}
            Ok(()) = self.successor.changed() => {}
            else => std::future::pending().await,
        }
    }

    /// Waits for a role that meets a condition.
    pub(crate) async fn until(mut self, is_met: impl Fn(&Role) -> bool) {
        while !is_met(&self.current()) {
            self.changed().await;
        }
    }

    /// How this version gets or got its state; `None` while no switch to it is known.
    pub(crate) fn handover(&self) -> Option<Handover> {
        let undecided = self.current().candidacy().map(|switch| switch.handover);
        undecided.or_else(|| Some(Pause::before(&self.chain(), &self.label)?.0.switch.handover))
    }

    /// Rule 75: the call after which this version has its first restart point, if it is a
    /// conversion. While the switch is undecided, no call is late enough.
    pub(crate) fn converted_after(&self) -> Option<u64> {
        let (handover, ordinal) = if let Some(switch) = self.current().candidacy() {
            (switch.handover, NEVER)
        } else {
            let (pause, _) = Pause::before(&self.chain(), &self.label)?;
            (pause.switch.handover, pause.ordinal)
        };
        is_conversion(&self.label, handover).then_some(ordinal)
    }

    /// Rule 48: the first snapshot of the service's version, if that began with one.
    pub(crate) fn floor(&self) -> Option<Floor> {
        Floor::of(&self.chain())
    }
}
