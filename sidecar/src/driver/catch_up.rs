//! The driver's part of state transfer: a ledger that moves without the core.
//!
//! Meanwhile the core rests: it is told nothing and says nothing. Then it is made anew from the
//! ledger and from what its journal would hold, as after a restart; so it keeps all its votes.

use byzantine_base::error::SidecarError;
use byzantine_consensus::{Ending, Event, Frame, Recipients, Recovered, Replica};

use super::comparison::Comparison;
use super::lifecycle::Core;
use super::{Driver, time};
use crate::transfer::{Command, Message};

impl Driver {
    /// Does what the transfer asks for. One that has gone needs no answer.
    pub(super) fn on_command(&mut self, command: Command) -> Result<(), SidecarError> {
        match command {
            Command::Send(to, Message::Bodies { first }) => self.world.tell_bodies(to, first),
            Command::Send(to, message) => self
                .world
                .queue(Recipients::One(to), &Frame::State(message.encode())),
            Command::Suspend(done) => {
                self.core.suspend();
                self.world.abandon();
                let _ = done.send(());
            }
            Command::Append(certified, done) => {
                for settled in &certified.sequences {
                    self.world.before_storing(&settled.batch)?;
                }
                let (ledger, start) =
                    (&self.world.parts.ledger, self.configuration.members.start());
                // Rule 38: the log of this configuration ends with its RECONFIGURE.
                if !self.is_superseded() {
                    let last = certified.sequences.last().filter(|it| it.sequence > start);
                    if last.is_some_and(|it| Ending::of(&it.batch, &certified.checkpoint).is_some())
                    {
                        self.core = Core::Ended;
                    }
                    ledger.append_bare(*certified)?;
                }
                self.save_followed()?;
                let _ = done.send(());
            }
            Command::Resume if self.is_superseded() => {}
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
        let (config, members) = (self.config.clone(), self.configuration.members.clone());
        self.replica = Replica::among(config, members, recovered, time(self.started))
            .judging_after(parts.ledger.lacks_keys_until())
            .putting_reads_first(self.configuration.readers.is_some());
        self.world.comparison = Comparison::new(self.config.replica, parts.ledger.sequence())
            .with_readers(self.configuration.readers.as_ref());
        self.core = Core::Running;
        let links = self.world.others.iter().map(|peer| {
            if parts.peers.is_connected(*peer) {
                Event::Connected(*peer)
            } else {
                Event::Disconnected(*peer)
            }
        });
        self.events.extend(links.chain([Event::Renew]));
        self.reset_approval();
        self.turn()
    }
}
