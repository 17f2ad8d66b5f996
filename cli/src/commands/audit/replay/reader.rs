//! The auditor's reader, and which of its responses counts.
//!
//! It has served other reads than the replicas' readers, so a cache may make it stale where they were
//! not. Only a new reader's response can therefore count against the service. It may also be stale
//! where they were, so it is replaced from time to time.

use byzantine_config::Reader;
use byzantine_consensus::{Answer, Execution, ExecutionItem};
use byzantine_executor::Rerun;
use byzantine_host::app::control::Control;
use byzantine_host::app::instance::Instance;
use byzantine_host::app::process::Launch;
use byzantine_host::app::reader::ReaderFiles;

use super::outcome::{Cause, Stop, is_equal, request_line};

/// A reader is replaced once the writes have grown by this fraction: after each of the first ones,
/// and about 110 times in a million.
const LIFETIME_DIVISOR: u64 = 8;

/// A reader that is started when a read needs it.
pub(super) struct AuditedReader {
    files: ReaderFiles,
    launch: Launch,
    port: u16,
    instance: Option<Instance>,
    /// The calls to the main process, and their number at the reader's start.
    writes: u64,
    started_after: u64,
}

impl AuditedReader {
    pub(super) const fn new(files: ReaderFiles, launch: Launch, port: u16) -> Self {
        Self {
            files,
            launch,
            port,
            instance: None,
            writes: 0,
            started_after: 0,
        }
    }

    /// How a sidecar reaches it.
    pub(super) fn config(&self, has_page: bool) -> Reader {
        let directory = self.files.directory();
        let socket = Control::of(directory).socket().to_owned();
        let page = has_page.then(|| directory.page());
        Reader::new(format!("127.0.0.1:{}", self.port), socket, page)
    }

    pub(super) const fn count_write(&mut self) {
        self.writes += 1;
    }

    /// The certified answer if a reader gives it, and otherwise that of a new reader, or why that
    /// gave none.
    pub(super) async fn read(
        &mut self,
        rerun: &mut Rerun,
        call: (&Execution, &ExecutionItem),
        certified: &Answer,
    ) -> Result<Result<Answer, String>, Stop> {
        let is_due = self.writes - self.started_after > self.started_after / LIFETIME_DIVISOR;
        if self.instance.is_some() && !is_due {
            let answer = rerun.call(call.0, call.1).await;
            if is_equal(&answer, certified) {
                return Ok(answer);
            }
        }
        self.replace(rerun).await?;
        let answer = rerun.call(call.0, call.1).await;
        if let Ok(first) = &answer
            && first.leaf != certified.leaf
            && !is_equal(&rerun.call(call.0, call.1).await, first)
        {
            let why = format!(
                "the response to {} at sequence {} depends on what a reader has served before",
                request_line(&call.1.request),
                call.0.sequence
            );
            let next = "find the cause with `byz doctor --readers 1`";
            return Err(Stop::undecided(Cause::ReplaysDisagree, why, next));
        }
        Ok(answer)
    }

    /// This must precede each stop of the main process.
    pub(super) async fn kill(&mut self) {
        if let Some(instance) = self.instance.take() {
            instance.kill().await;
            Control::of(self.files.directory()).wait_for_exit().await;
        }
    }

    async fn replace(&mut self, rerun: &mut Rerun) -> Result<(), Stop> {
        self.kill().await;
        self.files.renew()?;
        let next = "check the app's command with `byz doctor --readers 1`";
        let failed = |why: String| {
            let why = why.rsplit_once("\n  next: ").map_or(&*why, |it| it.0);
            Stop::undecided(
                Cause::AppFailed,
                format!("a reader does not start: {why}"),
                next,
            )
        };
        let started = Instance::start(&self.launch, self.port).await;
        let started = started.map_err(|it| failed(it.to_string()));
        (self.instance, self.started_after) = (Some(started?), self.writes);
        rerun.reader_started().await.map_err(failed)
    }
}
