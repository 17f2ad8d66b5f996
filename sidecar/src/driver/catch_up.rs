//! The driver's part of state transfer: a ledger that moves without the core.
//!
//! Meanwhile the core rests: it is told nothing and says nothing. Then it is made anew from the
//! ledger and from what its journal would hold, as after a restart; so it keeps all its votes.

use byzantine_consensus::{Event, Frame, Recipients, Recovered, Replica};

use super::comparison::Comparison;
use super::{Driver, time};
use crate::error::SidecarError;
use crate::transfer::Command;

impl Driver {
    /// Does what the transfer asks for. One that has gone needs no answer.
    pub(super) fn on_command(&mut self, command: Command) -> Result<(), SidecarError> {
        match command {
            Command::Send(to, message) => self
                .world
                .queue(Recipients::One(to), &Frame::State(message.encode())),
            Command::Suspend(done) => {
                self.suspended = true;
                self.world.abandon();
                let _ = done.send(());
            }
            Command::Append(certified, done) => {
                self.world.parts.ledger.append_bare(*certified)?;
                self.save_followed()?;
                let _ = done.send(());
            }
            Command::Resume => self.resume()?,
        }
        Ok(())
    }

    /// The core as after a restart, on the ledger as it is now.
    fn resume(&mut self) -> Result<(), SidecarError> {
        self.world.make_durable()?;
        let parts = &self.world.parts;
        parts.history.start_over();
        let recovered = Recovered {
            ledger: parts.ledger.tip(),
            records: self.replica.base(),
        };
        let (config, authority) = (self.config.clone(), self.authority.clone());
        self.replica = Replica::new(config, authority, recovered, time(self.started));
        self.world.comparison = Comparison::new(self.config.replica, parts.ledger.sequence());
        self.suspended = false;
        let links = self.world.others.iter().map(|peer| {
            if parts.peers.is_connected(*peer) {
                Event::Connected(*peer)
            } else {
                Event::Disconnected(*peer)
            }
        });
        self.events.extend(links.chain([Event::Renew]));
        self.turn()
    }
}
