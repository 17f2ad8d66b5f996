//! Pages that differ between replicas, while the files stay equal, and the client who requests them.

use std::time::Duration;

use crate::Checked;
use crate::clients::{BRIEFLY, Clients};
use crate::exercised::Event;
use crate::history::Outcome;
use crate::world::World;

/// For `--without`: releases before behavior version 8 do not survive these pages.
pub(crate) const DIFFERING_PAGES: &str = "differing-pages";

/// Begins their paths.
pub(crate) const DIFFERING: &str = "/differing";

/// Three tosses in eight have no quorum.
const MAX_TOSSES: u8 = 60;

/// Between two requests while an administrator waits or works.
const PAUSE: Duration = Duration::from_millis(700);

/// For the app: a bit on which replicas and replays do not agree.
pub(crate) fn toss() -> bool {
    let uuid = std::fs::read("/proc/sys/kernel/random/uuid");
    uuid.expect("Linux has this file")[0] < b'8'
}

impl Clients {
    /// Requests pages that differ for as long as `work` lasts, if the run has that client.
    pub(crate) async fn beside_differing<T>(&self, work: impl Future<Output = T>) -> T {
        let request = async {
            loop {
                tokio::time::sleep(PAUSE).await;
                self.send(self.differing(), BRIEFLY).await;
            }
        };
        tokio::select! {
            done = work => done,
            never = request, if self.is_persistent() => never,
        }
    }
}

impl World {
    /// Before any fault, the pages cost no other request. Ends after one of them has failed.
    pub(crate) async fn dispute(&self) -> Checked {
        let clients = &self.clients;
        for _ in 0..MAX_TOSSES {
            let (page, write) = (clients.differing(), clients.write());
            let (_, written) = tokio::join!(
                clients.send(page, self.patience),
                clients.send(write, self.patience)
            );
            let read = clients.send(clients.read(), self.patience).await;
            if !matches!((written, read), (Outcome::Listed(_), Outcome::Listed(_))) {
                let described = self.describe().await;
                return Err(format!(
                    "a page that differs has cost another request\n{described}"
                ));
            }
            if clients.has_certified_502(page.id) {
                self.exercised.note(Event::Dispute);
                return Ok(());
            }
        }
        Err("no page that differs has got a 502".to_owned())
    }
}
