//! How ticks join the requests that wait.

use super::Replica;
use crate::requests::Source;
use crate::{KnownRequest, ScheduleStanding, Stopped, World};

impl Replica {
    /// What this replica knows of each schedule of its configuration.
    pub fn schedules(&self) -> Vec<ScheduleStanding> {
        self.ticks.standings(&self.cx, self.state.time())
    }

    /// Rule 79: holds each due tick until the log remembers it. Every member derives it for itself,
    /// so nothing is sent.
    pub(super) fn submit_ticks(&mut self, world: &mut dyn World) -> Result<(), Stopped> {
        let (cx, agreed) = (&self.cx, self.state.time());
        self.ticks.review(cx, agreed);
        if !cx.is_member() || cx.members.paused || !self.state.can_judge() {
            return Ok(());
        }
        for (tick, request) in self.ticks.due(cx, agreed) {
            let request = KnownRequest::parse(&request.encode()).expect("a tick is valid");
            if self.state.find(cx, &request, world)?.call.is_some() {
                self.ticks.ran(cx, &tick);
            } else {
                // No client can use up this share, and no gateway waits for what is in it. If it is
                // full of earlier ticks, those lapse.
                let source = Source::PassedOnBy(cx.own());
                let _ = self.requests.take(cx, request, cx.time.unix, source);
            }
        }
        Ok(())
    }
}
