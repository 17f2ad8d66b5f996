//! Rotates the randomness secret under traffic, in some runs with a crash during the pause.

use crate::Checked;
use crate::exercised::Event;
use crate::schedule::REPLICAS;
use crate::world::{World, within};

impl World {
    pub(crate) async fn rotate_secret(&mut self, crashes: bool) -> Checked {
        let before = self.status(0).await["fingerprint"]["secret"].clone();
        self.stop().await?;
        self.setup.secret_generation += 1;
        self.edit_app(1);
        self.spawn(&["--switch"]).await;
        if crashes {
            self.await_line("switching: paused").await?;
            self.service.kill_everything();
            self.spawn(&["--switch"]).await;
        }
        let is_rotated = async || {
            let statuses = self.statuses(&REPLICAS).await;
            statuses.iter().all(|it| {
                let serves = it["appVersion"]["label"] == it["configuration"]["app"];
                it["ready"] == true && serves && it["fingerprint"]["secret"] != before
            })
        };
        let (rotated, ()) =
            tokio::join!(within(self.patience, is_rotated), self.clients.traffic(9));
        self.clients.check()?;
        if !rotated {
            let state = self.describe().await;
            return Err(format!("the rotation does not complete\n{state}"));
        }
        self.exercised.note(Event::Rotation);
        self.recover().await
    }

    async fn await_line(&self, text: &str) -> Checked {
        if within(self.patience, async || self.printed().contains(text)).await {
            return Ok(());
        }
        let state = self.describe().await;
        Err(format!("byz run does not print {text:?}\n{state}"))
    }
}
