//! The clients of a run. They verify every proof, and record what they see.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use byzantine_harness::client::Refusal;
use byzantine_harness::programs::{byz, program};
use byzantine_harness::{Call, Client, Service};
use futures_util::future::join_all;
use serde_json::Value;

use crate::Checked;
use crate::app::{SECRET, body_of};
use crate::habits::Habit;
use crate::history::{History, Outcome};
use crate::pages::DIFFERING;
use crate::readers::{EXCLUDED, MARK, Readers};
use crate::schedule::REPLICAS;
use crate::script::Id;
use crate::setup::{Feature, Setup, State};

/// How long a client tries while a fault may keep the service from responding.
pub(crate) const BRIEFLY: Duration = Duration::from_secs(6);

/// Long enough to be stored in a file of its own.
pub(crate) const LARGE_BYTES: usize = 40_000;

/// What the body of a secret repeats. Nothing else has these bytes.
pub(crate) const SECRET_TEXT: &str = "erase-this-password;";

const ATTEMPT: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_millis(200);
const CONCURRENT: u32 = 3;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Request {
    pub(crate) id: Id,
    /// The length of a write's body; a read has none.
    body: Option<usize>,
    form: Form,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Form {
    Plain,
    Head,
    /// A read that the app answers with 500.
    Raising,
    /// A read that a service with readers may keep for its main process.
    Excluded,
    /// A read or a write whose response differs between replicas.
    Differing,
    /// Replaces the app's secret with one of this length. For the list it is a read.
    Secret(usize),
}

pub(crate) struct Clients {
    client: Client,
    gateways: Vec<String>,
    policy: PathBuf,
    setup: Setup,
    random: RefCell<fastrand::Rng>,
    last_id: Cell<Id>,
    history: RefCell<History>,
    /// Requests that have a certified 502.
    unanswered: RefCell<BTreeSet<Id>>,
    /// The first thing seen that no correct gateway or service does.
    complaint: RefCell<Option<String>>,
    avoided: Cell<Option<u8>>,
    liar: Cell<Option<u8>>,
    /// Who must serve which request; unknown during a switch of that.
    readers: Cell<Option<Readers>>,
}

impl Request {
    fn call(self) -> Call {
        let Self { id, body, form } = self;
        let prefix = if form == Form::Differing {
            DIFFERING
        } else {
            ""
        };
        let mut read = Call::get(format!("{prefix}/read/{id}"), format!("chaos-{id}"));
        match form {
            Form::Plain | Form::Differing => {}
            Form::Head => read.method = "HEAD",
            Form::Raising => read.target = format!("/raise/{id}"),
            Form::Excluded => read.target = format!("{EXCLUDED}/{id}"),
            Form::Secret(length) => {
                (read.method, read.target) = ("PUT", format!("{SECRET}/{id}"));
                read.body = SECRET_TEXT.repeat(length / SECRET_TEXT.len()).into();
            }
        }
        let Some(length) = body else { return read };
        Call {
            method: "POST",
            target: format!("{prefix}/write/{id}/{length}"),
            body: body_of(id, length).into(),
            ..read
        }
    }
}

impl Clients {
    pub(crate) fn new(service: &Service, setup: &Setup, seed: u64) -> Self {
        let gateways = REPLICAS.map(|it| service.gateway(it)).to_vec();
        // A copy, since a reconfiguration replaces the service's.
        let policy = service.data().with_file_name("policy");
        std::fs::copy(service.policy_file(), &policy).expect("the service has a policy");
        if setup.has(Feature::Signatures) {
            let identity = policy.with_file_name("identity").display().to_string();
            let ran = byz(["keygen", "--client", &identity]);
            assert_eq!(ran.code, Some(0), "{ran:#?}");
        }
        let client = Client::new(gateways.clone(), service.policy());
        Self {
            client: client.following().with_timeout(ATTEMPT),
            gateways,
            policy,
            setup: setup.clone(),
            random: fastrand::Rng::with_seed(seed).into(),
            last_id: Cell::default(),
            history: RefCell::default(),
            unanswered: RefCell::default(),
            complaint: RefCell::default(),
            avoided: Cell::default(),
            liar: Cell::default(),
            readers: setup.readers.into(),
        }
    }

    pub(crate) fn read(&self) -> Request {
        self.read_as(Form::Plain)
    }

    fn read_as(&self, form: Form) -> Request {
        self.last_id.update(|it| it + 1);
        Request {
            id: self.last_id.get(),
            body: None,
            form,
        }
    }

    pub(crate) fn write(&self) -> Request {
        self.write_of(8)
    }

    pub(crate) fn write_of(&self, length: usize) -> Request {
        Request {
            body: Some(length),
            ..self.read()
        }
    }

    /// A read or a write whose response differs between replicas.
    pub(crate) fn differing(&self) -> Request {
        Request {
            body: self.random.borrow_mut().bool().then_some(8),
            ..self.read_as(Form::Differing)
        }
    }

    /// With the length 0, it deletes the secret.
    pub(crate) fn secret(&self, length: usize) -> Request {
        self.read_as(Form::Secret(length))
    }

    /// Records a write that `byz exec` makes.
    pub(crate) fn begin_command(&self) -> Id {
        let id = self.write().id;
        self.history.borrow_mut().begin(id, true);
        id
    }

    pub(crate) fn end_command(&self, id: Id, outcome: Outcome) {
        self.history.borrow_mut().end(id, outcome);
    }

    /// Whether every gateway answers a retry with 410. If a write runs again, the history shows it.
    pub(crate) async fn is_gone(&self, request: Request) -> bool {
        let call = request.call();
        let retries = join_all(REPLICAS.map(|it| self.client.once(&call, it.into()))).await;
        (retries.iter()).all(|it| matches!(it, Err(Refusal::Problem(410))))
    }

    /// Whether a client requests those pages also while the service recovers.
    pub(crate) fn is_persistent(&self) -> bool {
        self.setup.habits.contains(&Habit::PagesAlwaysDiffer)
    }

    /// Spares the clients the wait for a gateway that is known to be away.
    pub(crate) fn avoid(&self, replica: Option<u8>) {
        self.avoided.set(replica);
    }

    /// Names the only gateway whose responses need not verify.
    pub(crate) fn distrust(&self, replica: Option<u8>) {
        self.liar.set(replica);
    }

    pub(crate) fn expect_readers(&self, readers: Option<Readers>) {
        self.readers.set(readers);
    }

    /// Has all clients accept a recovery. They keep their checkpoints.
    pub(crate) async fn accept_recovery(
        &self,
        digest: byzantine_proof::Digest,
    ) -> std::io::Result<()> {
        self.client.accept_recovery(digest).await;
        let policy = std::fs::read_to_string(&self.policy)?;
        std::fs::write(
            &self.policy,
            format!("{policy}# accept-recovery {digest}\n"),
        )
    }

    /// The file with their policy. It is not in the service's data directory.
    pub(crate) fn policy(&self) -> PathBuf {
        self.policy.clone()
    }

    /// Whether a replica's gateway answers an ordered read. Its ledger then has all earlier requests.
    pub(crate) async fn reads_at(&self, replica: u8) -> bool {
        let call = self.read().call();
        self.client.once(&call, replica.into()).await.is_ok()
    }

    pub(crate) fn void(&self, id: Id) {
        self.history.borrow_mut().void(id);
    }

    pub(crate) fn reinstate(&self, id: Id) {
        self.history.borrow_mut().reinstate(id);
    }

    /// Whether a certified response has listed this write.
    pub(crate) fn has_seen(&self, id: Id) -> bool {
        self.history.borrow().has_seen(id)
    }

    /// All writes that have begun, and are not void.
    pub(crate) fn writes(&self) -> Vec<Id> {
        self.history.borrow().writes()
    }

    pub(crate) fn has_certified_502(&self, id: Id) -> bool {
        self.unanswered.borrow().contains(&id)
    }

    pub(crate) fn summary(&self) -> String {
        let (all, unknown) = self.history.borrow().counts();
        format!("{all} requests, {unknown} with an unknown outcome")
    }

    /// Whether everything seen so far is right.
    pub(crate) fn check(&self) -> Checked {
        let history = self.history.borrow();
        match self.setup.state {
            State::None => history.check_stateless()?,
            _ => history.check_linearizable()?,
        }
        self.complaint().map_or(Ok(()), Err)
    }

    pub(crate) fn complaint(&self) -> Option<String> {
        self.complaint.borrow().clone()
    }

    /// Names the lost writes, if [`Self::check`] fails for that reason.
    pub(crate) fn loss(&self) -> Option<String> {
        let lost = self.history.borrow().lost();
        let (request, writes) = lost.filter(|_| self.setup.state != State::None)?;
        Some(format!(
            "LOST WRITE: certified responses have listed {writes:?}, which the later response to \
             request {request} lacks"
        ))
    }

    /// Up to `count` concurrent requests of all kinds. A client stops at an unknown outcome.
    /// If pages differ, one more client requests those, and stops only if no response is certified.
    pub(crate) async fn traffic(&self, count: u32) {
        let client = async |_| {
            for _ in 0..count.div_ceil(CONCURRENT) {
                if self.send_any().await == Outcome::Unknown {
                    break;
                }
            }
        };
        let differing = async {
            let rounds = 0..count.div_ceil(CONCURRENT);
            for _ in rounds.filter(|_| self.setup.has_differing_pages()) {
                let page = self.differing();
                let outcome = self.send(page, BRIEFLY).await;
                if outcome == Outcome::Unknown && !self.has_certified_502(page.id) {
                    break;
                }
            }
        };
        tokio::join!(join_all((0..CONCURRENT).map(client)), differing);
    }

    async fn send_any(&self) -> Outcome {
        let choice = self.random.borrow_mut().u8(..12);
        let has = |feature| self.setup.has(feature);
        let has_habit = |habit| self.setup.habits.contains(&habit);
        match choice {
            0 | 1 if has(Feature::Signatures) => {
                let identity = self.policy.with_file_name("identity").display().to_string();
                self.send_by_byz(self.write(), &["--identity", &identity])
                    .await
            }
            2 | 3 if has(Feature::LargeBodies) => {
                self.send(self.write_of(LARGE_BYTES), BRIEFLY).await
            }
            4 | 5 if self.setup.readers.is_some() => self.send(self.read(), BRIEFLY).await,
            6 if self.setup.readers.is_some() => {
                self.send(self.read_as(Form::Excluded), BRIEFLY).await
            }
            0..7 => self.send(self.write(), BRIEFLY).await,
            7..10 if has(Feature::UnorderedReads) => {
                self.send_by_byz(self.read(), &["--unordered-reads"]).await
            }
            7 | 8 if has_habit(Habit::BodyWithHead) => {
                self.send(self.read_as(Form::Head), BRIEFLY).await
            }
            9 | 10 if has_habit(Habit::ClosesAfterError) => {
                self.send(self.read_as(Form::Raising), BRIEFLY).await
            }
            _ => self.send(self.read(), BRIEFLY).await,
        }
    }

    /// Tries the gateways in turn, under one key, until a response is certified or time is up.
    pub(crate) async fn send(&self, request: Request, patience: Duration) -> Outcome {
        let (call, started) = (request.call(), Instant::now());
        self.history
            .borrow_mut()
            .begin(request.id, request.body.is_some());
        for gateway in self.route(request).into_iter().cycle() {
            match self.client.once(&call, gateway.into()).await {
                Ok(verified) => return self.end(request, verified.leaf.status, &verified.body),
                // The second is a gateway that could not supply the proof of a reconfiguration.
                Err(Refusal::Unverified(error))
                    if self.liar.get() != Some(gateway) && error != "E_EPOCH" =>
                {
                    self.complain(
                        request,
                        &format!("{error} at the gateway of replica {gateway}"),
                    );
                }
                // Such as the 410 after a purge, which does not say whether a write has run.
                Err(_) => {}
            }
            if started.elapsed() > patience {
                break;
            }
            tokio::time::sleep(PAUSE).await;
        }
        Outcome::Unknown
    }

    /// Through `byz call`, which signs requests and verifies the proofs of unordered reads.
    async fn send_by_byz(&self, request: Request, options: &[&str]) -> Outcome {
        let call = request.call();
        let mut command = tokio::process::Command::new(program("byz"));
        command.args([
            "call",
            "--output",
            "json",
            "--timeout",
            "3s",
            "-X",
            call.method,
        ]);
        command
            .args(["--max-time", &BRIEFLY.as_secs().to_string()])
            .args(options);
        command.arg("--policy").arg(&self.policy);
        if !call.body.is_empty() {
            command.args(["--data-binary", &String::from_utf8_lossy(&call.body)]);
        }
        for gateway in self.route(request) {
            command.arg(self.gateways[usize::from(gateway)].clone() + &call.target);
        }
        self.history
            .borrow_mut()
            .begin(request.id, request.body.is_some());
        let output = command
            .kill_on_drop(true)
            .output()
            .await
            .expect("byz starts");
        let printed =
            String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned();
        let json: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        let status = json["status"].as_u64().and_then(|it| it.try_into().ok());
        match (output.status.code(), status, json["body"].as_str()) {
            (Some(0), Some(status), Some(body)) => {
                return self.end(request, status, body.as_bytes());
            }
            (Some(1 | 3), ..) if !printed.contains("E_ROLLBACK") => {}
            _ => self.complain(request, &printed),
        }
        Outcome::Unknown
    }

    fn route(&self, request: Request) -> Vec<u8> {
        let mut gateways = REPLICAS.to_vec();
        gateways.retain(|it| Some(*it) != self.avoided.get());
        let first = request.id as usize % gateways.len();
        gateways.rotate_left(first);
        gateways
    }

    /// Records a certified response.
    fn end(&self, request: Request, status: u16, body: &[u8]) -> Outcome {
        let outcome = match (status, serde_json::from_slice(body)) {
            (200, _) if request.form == Form::Head => Outcome::Unlisted,
            (200, Ok(list)) => {
                self.check_server(request, body);
                Outcome::Listed(list)
            }
            (500, _) => Outcome::Failed,
            (502, _) => {
                self.unanswered.borrow_mut().insert(request.id);
                Outcome::Unknown
            }
            // The key of a signed request expired while the clocks jumped.
            (408, _) => Outcome::Unknown,
            _ => {
                let text = String::from_utf8_lossy(body);
                self.complain(request, &format!("a certified {status}: {text:.200}"));
                Outcome::Unknown
            }
        };
        self.history.borrow_mut().end(request.id, outcome.clone());
        outcome
    }

    fn check_server(&self, request: Request, body: &[u8]) {
        let (call, by_reader) = (request.call(), String::from_utf8_lossy(body).contains(MARK));
        let expected = self.readers.get();
        if expected.is_some_and(|it| it.serve(call.method, &call.target) != by_reader) {
            let server = if by_reader {
                "a reader"
            } else {
                "the main process"
            };
            self.complain(
                request,
                &format!("the response of {server} for {}", call.target),
            );
        }
    }

    fn complain(&self, request: Request, what: &str) {
        let text = format!("request {} got {what}", request.id);
        self.complaint.borrow_mut().get_or_insert(text);
    }
}
