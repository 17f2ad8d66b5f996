//! Runs unordered reads between batches. Each read runs when the app has executed exactly the calls
//! that precede it.
//!
//! An unordered read changes neither the executor's state nor the app's. If it fails, it is
//! reported without an answer, and its gateway submits it as an ordered request.

use std::pin::pin;

use byzantine_base::message::response::{AppBody, Received};
use byzantine_consensus::limits::READ_RESPONSE_BYTES;
use byzantine_consensus::{Outcome, ReadCall};
use byzantine_submission::reads::AppRead;
use http_body_util::{Either, Full};
use tokio::time::{Instant, timeout, timeout_at};

use super::Executor;
use super::app::caller::interposed;
use super::app::instance::{Callee, Instance};
use super::app::output_marks::Work;
use super::app::stamp::Stamp;
use super::lifecycle::Readiness;

impl Executor {
    /// Rules 50 and 51: runs the queued reads for which the app is in the right state. Reads that
    /// arrive meanwhile wait for the next round, so that they cannot starve batches.
    pub(super) async fn serve_unordered_reads(&mut self) {
        let arrivals = &mut self.port.reads;
        self.unordered_reads
            .extend((0..arrivals.len()).map_while(|_| arrivals.try_recv().ok()));
        for read in std::mem::take(&mut self.unordered_reads) {
            let sequence = read.call.place.sequence;
            if !self.switching.roles.executes(sequence) || read.deadline <= Instant::now() {
                read.report(None);
                continue;
            }
            match self.lifecycle.readiness(sequence, read.call.calls) {
                Readiness::Behind => self.unordered_reads.push(read),
                Readiness::Unusable => read.report(None),
                Readiness::At(instance) => self.serve_read(&read, &instance).await,
            }
        }
    }

    /// Runs one read. If it misses its deadline, it is reported without an answer, but the app gets
    /// no other request until it has responded or exceeded `app.timeout`.
    async fn serve_read(&mut self, read: &AppRead, instance: &Instance) {
        let app = &self.lifecycle.app;
        app.client().wait_until_closed().await;
        app.mark(Work::UnorderedRead(read.call.place.sequence));
        let limit = app.timeout();
        let mut exchange = pin!(timeout(limit, self.read(&read.call, instance)));
        if let Ok(outcome) = timeout_at(read.deadline, &mut exchange).await {
            read.report(outcome.ok().flatten());
        } else {
            read.report(None);
            drop(exchange.await);
        }
    }

    async fn read(&mut self, call: &ReadCall, instance: &Instance) -> Outcome {
        let (place, request) = (call.place, &call.request);
        let rules = self.lifecycle.app.client().use_rules_at(place.sequence);
        let responder = &rules.responder;
        let base = responder.admit(place, request).ok()?;
        let stamp = Stamp::of_read(call.ticket.id, place);
        let outgoing = stamp.request(
            self.lifecycle.app.inputs(),
            responder.rules(),
            rules.host.as_str(),
            request,
            Either::Left(Full::default()),
        )?;
        let (client, instances) = (self.lifecycle.app.client(), self.lifecycle.app.instances());
        let response = client
            .read(
                outgoing,
                Callee::new(instances, instance),
                READ_RESPONSE_BYTES,
            )
            .await?;
        // A small compressed body can decode to a large one.
        if response.body == AppBody::TooLarge || responder.codings(&response.headers).is_some() {
            return None;
        }
        let received = Received {
            response,
            spooled: None,
        };
        let received = interposed(received, &*self.interposer);
        Some(responder.answer_admitted(place, request, &base, received))
    }
}
