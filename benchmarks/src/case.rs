//! The cases of `cargo xtask bench`, and how each is run.

use std::path::Path;

use clap::Subcommand;
use tokio::runtime::Builder;

use crate::measuring::Results;
use crate::{
    audit, backup, client_cost, compare, determinism, endurance, failover, fairness, history,
    ingress, large_bodies, overview, packet_loss, pause, readers, reads, restarts, signatures,
    soak, tentative, throughput,
};

#[derive(Subcommand)]
pub(crate) enum Case {
    Audit(audit::Arguments),
    Backup(backup::Arguments),
    ClientCost(client_cost::Arguments),
    Compare(compare::Arguments),
    Determinism(determinism::Arguments),
    Endurance(endurance::Arguments),
    Failover(failover::Arguments),
    Fairness(fairness::Arguments),
    History(history::Arguments),
    Ingress(ingress::Arguments),
    LargeBodies(large_bodies::Arguments),
    Overview(overview::Arguments),
    PacketLoss(packet_loss::Arguments),
    Pause(pause::Arguments),
    Readers(readers::Arguments),
    Reads(reads::Arguments),
    Restarts(restarts::Arguments),
    Signatures(signatures::Arguments),
    Soak(soak::Arguments),
    Tentative(tentative::Arguments),
    Throughput(throughput::Arguments),
}

impl Case {
    /// With one thread, the load generator leaves the other cores to the systems.
    pub(crate) fn runtime(&self) -> Builder {
        match self {
            Self::Endurance(_)
            | Self::History(_)
            | Self::Overview(_)
            | Self::Readers(_)
            | Self::Reads(_)
            | Self::Throughput(_) => Builder::new_current_thread(),
            _ => Builder::new_multi_thread(),
        }
    }

    /// Whether it only checks that the benchmark works.
    pub(crate) const fn is_smoke(&self) -> bool {
        match self {
            Self::Endurance(it) => it.smoke,
            Self::Throughput(it) => it.smoke,
            _ => false,
        }
    }

    /// Whether it measures everything that its section of the page shows.
    pub(crate) fn fills_its_section(&self) -> bool {
        match self {
            Self::History(it) => it.is_complete(),
            Self::Overview(it) => it.is_complete(),
            Self::Restarts(it) => it.is_complete(),
            Self::Throughput(it) => it.is_complete(),
            _ => !self.is_smoke(),
        }
    }

    pub(crate) async fn measure(self, baseline: Option<&Path>) -> Result<Results, String> {
        match self {
            Self::Audit(it) => audit::run(it).await,
            Self::Backup(it) => backup::run(it).await,
            Self::ClientCost(it) => client_cost::run(it).await,
            Self::Compare(it) => compare::run(it, baseline).await,
            Self::Determinism(it) => determinism::run(it).await,
            Self::Endurance(it) => endurance::run(it).await,
            Self::Failover(it) => failover::run(it).await,
            Self::Fairness(it) => fairness::run(it).await,
            Self::History(it) => history::run(it).await,
            Self::Ingress(it) => ingress::run(it).await,
            Self::LargeBodies(it) => large_bodies::run(it).await,
            Self::Overview(it) => overview::run(it, baseline).await,
            Self::PacketLoss(it) => packet_loss::run(it).await,
            Self::Pause(it) => pause::run(it).await,
            Self::Readers(it) => readers::run(it).await,
            Self::Reads(it) => reads::run(it).await,
            Self::Restarts(it) => restarts::run(it).await,
            Self::Signatures(it) => signatures::run(it).await,
            Self::Soak(it) => soak::run(it).await,
            Self::Tentative(it) => tentative::run(it).await,
            Self::Throughput(it) => throughput::run(it, baseline).await,
        }
    }
}
