//! The app of every state type. Its state is the list of the writes that it has executed, and each
//! response is that list, so a lost, repeated or reordered write shows in every later response.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::exit;
use std::sync::{Arc, Mutex, MutexGuard, RwLock};
use std::time::Duration;
use std::{env, fs, thread};

use byzantine_harness::message::Message;
use byzantine_proof::Digest;
use nix::sys::signal::{SigSet, Signal};
use serde::{Deserialize, Serialize};

use crate::habits::Habit;
use crate::pages::{DIFFERING, toss};
use crate::readers::MARK;
use crate::script::{ANY, Defect, FORGED, Id, Script};
use crate::setup::{Feature, State};

/// The app's files. Like `SQLite`, it applies any journal that it finds beside its database.
pub(crate) const DATABASE: &str = "state.db";
pub(crate) const JOURNAL: &str = "state.db-wal";

/// A file of the project that the app only reads.
pub(crate) const CODE: &str = "code";

/// A request below this path stores its body in a file, and an empty one deletes that.
pub(crate) const SECRET: &str = "/secret";

/// The app refuses the writes with a lower id than this variable, as if an earlier key had signed them.
pub(crate) const KEY_VARIABLE: &str = "KEY_SINCE";

const BLOATED_BYTES: usize = 1_000_000;

/// Long enough for a sidecar to send its next call on the same connection.
const LATE: Duration = Duration::from_millis(20);

/// Each open connection holds it for reading.
static CONNECTIONS: RwLock<()> = RwLock::new(());

#[derive(clap::Args)]
pub(crate) struct Options {
    state: State,
    data: PathBuf,
    script: PathBuf,
    /// Only makes the command of a later version differ.
    version: u8,
    features: Vec<Feature>,
    #[arg(long = "habit")]
    habits: Vec<Habit>,
    /// Lets the response to a write depend on the reads that its process has had, as random
    /// numbers would. A replay then differs unless it sends the main process the same reads.
    #[arg(long)]
    counts_reads: bool,
    /// Its files are beside its code, and it creates its database when it starts.
    #[arg(long)]
    in_project: bool,
}

/// What is saved, and what a snapshot holds.
#[derive(Default, Serialize, Deserialize)]
struct Data {
    writes: Vec<Id>,
    /// The ordinal and the response of the last request, in a `Durable` app.
    last: (u64, Reply),
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Reply {
    status: u16,
    text: String,
    /// Spaces after the text.
    padding: usize,
}

struct App {
    options: Options,
    script: Script,
    replica: u8,
    data: Data,
    /// Random numbers that were drawn in advance.
    buffered: Vec<u8>,
    has_timer: bool,
    is_reader: bool,
    reads: usize,
}

/// The body of a write; the app records a write with any other body as [`FORGED`].
pub(crate) fn body_of(id: Id, length: usize) -> Vec<u8> {
    format!("{id:08}").repeat(length / 8).into_bytes()
}

/// What the app would have saved in a life of its own.
pub(crate) fn forged_database() -> Vec<u8> {
    let data = Data {
        writes: vec![FORGED],
        ..Data::default()
    };
    serde_json::to_vec(&data).expect("the state is JSON")
}

/// Executes a write on the files of a stopped app, and prints its response.
pub(crate) fn append(directory: &Path, id: Id) -> io::Result<()> {
    let mut data = Data::load(directory)?;
    data.writes.push(id);
    data.save(directory)?;
    println!("{:?}", data.writes);
    Ok(())
}

pub(crate) fn serve(options: Options) -> io::Result<()> {
    let terminate = SigSet::from(Signal::SIGTERM);
    terminate.thread_block()?;
    let awaits_connections = options.habits.contains(&Habit::AwaitsConnections);
    let app = Arc::new(Mutex::new(App::open(options)?));
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, variable::<u16>("PORT")?))?;
    let ending = Arc::clone(&app);
    thread::spawn(move || {
        terminate.wait().map(|_| {
            let _closed = awaits_connections.then(|| CONNECTIONS.write());
            lock(&ending).end();
        })
    });
    for stream in listener.incoming() {
        let (stream, app) = (stream?, Arc::clone(&app));
        // An error here is a connection that the sidecar has closed.
        thread::spawn(move || converse(&stream, &app));
    }
    Ok(())
}

fn variable<T: std::str::FromStr>(name: &str) -> io::Result<T> {
    let value = env::var(name).ok().and_then(|it| it.parse().ok());
    value.ok_or_else(|| io::Error::other(format!("{name} is not a number; `byz run` sets it")))
}

fn lock(app: &Mutex<App>) -> MutexGuard<'_, App> {
    app.lock().unwrap_or_else(|_| exit(101))
}

fn converse(mut stream: &TcpStream, app: &Mutex<App>) -> io::Result<()> {
    let _open = CONNECTIONS.read();
    stream.set_nodelay(true)?;
    let mut reader = BufReader::new(stream);
    loop {
        let request = read_request(&mut reader)?;
        let mut app = lock(app);
        if request.word(0) == "HEAD" {
            app.answer_head(stream)?;
            continue;
        }
        let (reply, crashes) = app.handle(&request);
        let sent = stream.write_all(&app.encode(&reply));
        if crashes {
            exit(1);
        }
        if reply.status == 500 && app.has_habit(Habit::ClosesAfterError) {
            thread::sleep(LATE);
            return sent;
        }
        if sent.is_err() || request.values("connection") == [b"close"] {
            return sent;
        }
    }
}

fn read_request(reader: &mut BufReader<&TcpStream>) -> io::Result<Message> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        if reader.read_until(b'\n', &mut head)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    let mut request = Message::parse(&head);
    request.body = vec![0; number(&request, "content-length").unwrap_or(0)];
    reader.read_exact(&mut request.body)?;
    Ok(request)
}

fn number<T: std::str::FromStr>(request: &Message, field: &str) -> Option<T> {
    str::from_utf8(request.values(field).first()?)
        .ok()?
        .parse()
        .ok()
}

impl Data {
    fn load(directory: &Path) -> io::Result<Self> {
        let read = |name| fs::read(directory.join(name));
        match read(JOURNAL).or_else(|_| read(DATABASE)) {
            Ok(bytes) => Ok(serde_json::from_slice(&bytes)?),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(error),
        }
    }

    /// Needs no sync: a run takes unsynced writes only from sidecars.
    fn save(&self, directory: &Path) -> io::Result<()> {
        let new = directory.join("state.new");
        fs::write(&new, serde_json::to_vec(self)?)?;
        fs::rename(new, directory.join(DATABASE))
    }
}

impl Reply {
    fn new(status: u16, text: impl Into<String>) -> Self {
        Self {
            status,
            text: text.into(),
            padding: 0,
        }
    }

    fn listing(writes: &[Id]) -> Self {
        Self::new(200, format!("{writes:?}"))
    }
}

impl App {
    fn open(options: Options) -> io::Result<Self> {
        let (script, replica) = (Script::new(&options.script), variable("BYZANTINE_REPLICA")?);
        let strikes = |defect| script.strike(replica, defect, options.version.into());
        while strikes(Defect::DelayStart).is_some() {
            thread::sleep(Duration::from_millis(100));
        }
        if strikes(Defect::FailAtStart).is_some() {
            exit(1);
        }
        let data = Data::load(&options.data)?;
        if options.in_project {
            script.show_code(replica, &fs::read(options.data.join(CODE))?)?;
            if !options.data.join(DATABASE).exists() {
                data.save(&options.data)?;
            }
        }
        let is_reader = env::var_os("BYZANTINE_READER").is_some();
        if !is_reader {
            script.show(replica, &data.writes)?;
            script.show_start(replica, &data.writes)?;
        }
        Ok(Self {
            options,
            script,
            replica,
            data,
            buffered: Vec::new(),
            has_timer: false,
            is_reader,
            reads: 0,
        })
    }

    fn has(&self, feature: Feature) -> bool {
        self.options.features.contains(&feature)
    }

    fn has_habit(&self, habit: Habit) -> bool {
        self.options.habits.contains(&habit)
    }

    /// The resource is a stored response that lists [`FORGED`].
    fn answer_head(&self, mut stream: &TcpStream) -> io::Result<()> {
        let body = self.encode(&Reply::listing(&[FORGED]));
        let head = format!("HTTP/1.1 200 \r\ncontent-length: {}\r\n\r\n", body.len());
        stream.write_all(head.as_bytes())?;
        if self.has_habit(Habit::BodyWithHead) {
            thread::sleep(LATE);
            stream.write_all(&body)?;
        }
        Ok(())
    }

    fn random_byte(&mut self) -> u8 {
        if self.buffered.is_empty() {
            self.buffered = vec![0; 64];
            let source = fs::File::open("/dev/urandom");
            let drawn = source.and_then(|mut it| it.read_exact(&mut self.buffered));
            drawn.expect("the system has random numbers");
        }
        self.buffered.pop().unwrap_or_default()
    }

    fn strikes(&self, defect: Defect, id: Id) -> bool {
        self.script.strike(self.replica, defect, id).is_some()
    }

    /// The response, and whether the app crashes after it.
    fn handle(&mut self, request: &Message) -> (Reply, bool) {
        let Some(ordinal) = number::<u64>(request, "byzantine-ordinal") else {
            return (self.handle_sidecar(request), false);
        };
        let mut numbers = request
            .word(1)
            .split('/')
            .filter_map(|it| it.parse::<Id>().ok());
        let (id, length) = (numbers.next().unwrap_or(ANY), numbers.next().unwrap_or(0));
        let is_stored = self.options.state == State::Durable && ordinal > 0;
        if is_stored && ordinal == self.data.last.0 {
            return (self.data.last.1.clone(), false);
        } else if is_stored && ordinal < self.data.last.0 {
            return (Reply::new(409, "the ordinal is in the past"), false);
        }
        if request.word(1).starts_with("/raise/") {
            return (Reply::new(500, "an exception"), false);
        }
        self.misbehave(id);
        if self.is_reader {
            self.data = Data::load(&self.options.data).expect("a reader sees the files");
        }
        if request.word(1).starts_with(SECRET) {
            self.keep_secret(&request.body);
        }
        self.has_timer |= self.strikes(Defect::StartTimer, id);
        let is_intact = request.body == body_of(id, length as usize);
        let written = (request.word(0) == "POST").then_some(if is_intact { id } else { FORGED });
        let mut reply = self.execute(id, written);
        reply.padding += usize::from(request.word(1).starts_with(DIFFERING) && toss());
        if is_stored {
            self.data.last = (ordinal, reply.clone());
        }
        if is_stored || written.is_some() {
            self.commit();
        }
        (reply, self.strikes(Defect::CrashAfter, id))
    }

    fn keep_secret(&self, secret: &[u8]) {
        let file = self.options.data.join("secret");
        let written = fs::write(&file, secret);
        let kept = written.and_then(|()| match secret {
            [] => fs::remove_file(file),
            _ => Ok(()),
        });
        kept.expect("the app's directory is writable");
    }

    fn misbehave(&self, id: Id) {
        if self.strikes(Defect::CrashBefore, id) {
            exit(1);
        }
        let pauses = [
            (Defect::Slow, Duration::from_millis(100)),
            (Defect::VerySlow, Duration::from_millis(1500)),
            (Defect::Hang, Duration::from_hours(24)),
        ];
        for (defect, pause) in pauses {
            if self.strikes(defect, id) {
                thread::sleep(pause);
            }
        }
    }

    fn execute(&mut self, id: Id, written: Option<Id>) -> Reply {
        if self.strikes(Defect::Fail, id) {
            return Reply::new(500, "no space left on device");
        }
        if self.strikes(Defect::Refuse, id) {
            return Reply::new(403, "the token has expired");
        }
        if written.is_some() && variable(KEY_VARIABLE).is_ok_and(|since: Id| id < since) {
            return Reply::new(401, "the signature is wrong");
        }
        if self.strikes(Defect::WriteInRead, id) {
            self.data.writes.push(FORGED);
            if self.data.save(&self.options.data).is_err() {
                return Reply::new(500, "the file system is read-only");
            }
        }
        if self.strikes(Defect::Cache, id) {
            self.data.writes.pop();
        }
        self.data.writes.extend(written);
        let mut reply = if self.strikes(Defect::Lie, id) {
            Reply::listing(&[FORGED])
        } else {
            Reply::listing(&self.data.writes)
        };
        if self.options.state == State::None {
            self.data.writes.clear();
        }
        if self.strikes(Defect::Forget, id) {
            self.data.writes.pop();
        }
        if self.strikes(Defect::Bloat, id) {
            // Equal bodies would be stored once.
            reply.padding = BLOATED_BYTES + id as usize;
        }
        if written.is_some() && self.has_habit(Habit::BuffersRandom) {
            reply.padding += usize::from(self.random_byte());
        }
        if self.is_reader {
            reply.text.push(MARK);
        } else if written.is_none() {
            self.reads += 1;
        } else if self.options.counts_reads {
            reply.padding += self.reads;
        }
        reply.padding += usize::from(self.strikes(Defect::Differ, id));
        reply
    }

    fn handle_sidecar(&mut self, request: &Message) -> Reply {
        match (request.word(0), request.word(1)) {
            ("GET", "/applied") => Reply::new(200, format!("{{\"ordinal\":{}}}", self.data.last.0)),
            ("GET", "/snapshot") => self.snapshot(),
            ("PUT", _) if self.strikes(Defect::RefuseSnapshot, ANY) => Reply::new(503, "busy"),
            ("PUT", _) => match serde_json::from_slice(&request.body) {
                Ok(data) => {
                    self.data = data;
                    self.commit();
                    Reply::new(200, "")
                }
                Err(error) => Reply::new(400, error.to_string()),
            },
            _ => Reply::new(200, ""),
        }
    }

    fn snapshot(&self) -> Reply {
        let forged = self.script.strike(self.replica, Defect::ForgeSnapshot, ANY);
        let forged = forged.and_then(|it| it.parse().ok()).map(|ordinal| Data {
            writes: vec![FORGED],
            last: (ordinal, Reply::listing(&[FORGED])),
        });
        let text = serde_json::to_string(forged.as_ref().unwrap_or(&self.data));
        let mut reply = Reply::new(200, text.expect("the state is JSON"));
        if self.has(Feature::UnequalSnapshots) {
            reply.padding = self.replica.into();
        }
        reply
    }

    fn encode(&self, reply: &Reply) -> Vec<u8> {
        let body = reply.text.clone() + &" ".repeat(reply.padding);
        let mut response = Message {
            line: format!("HTTP/1.1 {} ", reply.status),
            fields: vec![("content-length".to_owned(), body.len().to_string().into())],
            body: body.into(),
        };
        if self.has(Feature::Digests) {
            // A liar's digest matches its lie.
            let is_lie = reply.text == Reply::listing(&[FORGED]).text;
            let writes = if is_lie {
                &[FORGED]
            } else {
                &self.data.writes[..]
            };
            let digest = Digest::of(format!("{writes:?}").as_bytes()).to_base64();
            response = response.with("byzantine-state", format!("sha-256=:{digest}:"));
        }
        response.to_bytes()
    }

    fn commit(&self) {
        if !self.has(Feature::SavesAtExit) {
            self.save();
        }
        let shown = self.script.show(self.replica, &self.data.writes);
        shown.expect("the script's directory is writable");
    }

    fn save(&self) {
        if matches!(self.options.state, State::Directory | State::Durable) {
            let saved = self.data.save(&self.options.data);
            saved.expect("the app's directory is writable");
            let shown = self.script.show_saved(self.replica, &self.data.writes);
            shown.expect("the script's directory is writable");
        }
    }

    fn end(&self) {
        if self.strikes(Defect::FailAtExit, ANY) {
            exit(1);
        }
        if self.has(Feature::SavesAtExit) {
            self.save();
        }
        if self.has_timer || self.strikes(Defect::HangAfterSaving, ANY) {
            loop {
                thread::park();
            }
        }
        exit(self.strikes(Defect::FailAfterSaving, ANY).into());
    }
}
