//! Rule 95: which purge the configurations ask for.

use byzantine_config::Operation;
use byzantine_consensus::Sequence;
use byzantine_proof::{Chain, Configuration};
use byzantine_recovery::Pause;

/// A purge whose switch has resumed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Purge {
    /// Nothing stays from up to here.
    pub pause: Pause,
    /// The RECONFIGURE that ended the pause.
    pub resumed: Sequence,
    /// The versions that began with it or later, also in switches that were aborted.
    pub later_versions: Vec<String>,
}

impl Purge {
    /// The last one. It removes all that earlier ones would.
    pub fn latest(chain: &Chain) -> Option<Self> {
        let mut labels = chain.configurations().rev().map(Configuration::app);
        let label = labels.find(|it| Operation::of_label(it) == Some(Operation::Purge))?;
        let (pause, resumed) = Pause::before(chain, label)?;
        resumed.snapshot()?;
        let steps = chain.steps().iter();
        let later = steps.filter(|it| it.configuration().number() >= resumed.number());
        let labels = later.clone().flat_map(|step| {
            let switch = step.configuration().switch().map(|it| it.version.clone());
            switch
                .into_iter()
                .chain([step.configuration().app().into()])
        });
        Some(Self {
            pause,
            later_versions: labels.collect(),
            resumed: Sequence(later.map(|it| it.sequence()).min()?),
        })
    }

    /// The label of the app version to which the purge switches.
    pub fn label(&self) -> &str {
        &self.pause.switch.version
    }
}
