//! Programs that know nothing of Byzantine, each written as its own documentation teaches.
//!
//! They make identifiers, tokens, times and orders by chance, as programs do. Each is a directory of
//! `testing/acceptance/apps`: the program, its packages, and `start.sh`, which runs in the replica's own.

use std::fs::read_to_string;
use std::ops::Range;
use std::path::PathBuf;

use crate::comeback::caught_up;
use crate::installed::{copy, installed_app};
use crate::programs::{byz, repository};
use crate::service::Part;
use crate::{Call, Client, Launch, Service};

/// Their names, what each needs, and the packages of Debian that have it.
pub const ALL: [(&str, &str, &str); 9] = [
    ("express", "npm", "nodejs npm"),
    ("fastify", "npm", "nodejs npm"),
    ("flask", "python3", "python3-venv"),
    ("fastapi", "python3", "python3-venv"),
    ("django", "python3", "python3-venv"),
    ("java", "java", "default-jdk-headless"),
    ("php", "php", "php-cli php-sqlite3"),
    ("mcp", "npm", "nodejs npm"),
    ("postgres", "pg_ctlcluster", "postgresql nodejs npm"),
];

/// The replica whose app is killed.
const VICTIM: u8 = 1;

/// One that is installed.
pub struct Unmodified {
    name: &'static str,
    directory: PathBuf,
    requests: Vec<String>,
}

impl Unmodified {
    /// Installs one; none if it may be skipped.
    ///
    /// # Panics
    /// When it cannot be installed and may not be skipped.
    pub fn install(name: &'static str) -> Option<Self> {
        let apps = repository().join("testing/acceptance/apps");
        let source = apps.join(name);
        let directory = installed_app(name)?;
        // It may have been edited since.
        copy(&source, &directory).expect("what was copied once can be copied again");
        let own = read_to_string(source.join("requests.txt"));
        let requests = own.or_else(|_| read_to_string(apps.join("notes.txt")));
        let requests = requests.expect("there are requests for it");
        Some(Self {
            name,
            directory,
            requests: requests.lines().map(str::to_owned).collect(),
        })
    }

    /// How many of `count` requests have a certified answer that is no error; of as many again, while
    /// an app is killed, started and fed its history; and whether `byz status` tells of replicas that
    /// answered otherwise.
    pub async fn provided(&self, count: usize) -> (usize, usize, bool) {
        let mut service = self.start("provided").await;
        let client = service.client();
        let undisturbed = self.ask(&client, 0..count).await;
        let middle = count + count / 2;
        let before = self.ask(&client, count..middle).await;
        service.kill(VICTIM, Part::App);
        let after = self.ask(&client, middle..2 * count).await;
        caught_up(&mut service, VICTIM).await;
        // These the new process answers, too.
        self.ask(&client, 2 * count..2 * count + count / 10).await;
        let data = service.data().display().to_string();
        let told = byz(["status", "--data", &data]);
        service.stop().await;
        let differ = told.code != Some(0) || told.output.contains("responses that differed");
        (undisturbed, before + after, differ)
    }

    /// How many of `count` are answered with a clock and randomness of its own.
    pub async fn own(&self, count: usize) -> usize {
        let mut service = self.start("own").await;
        let answered = self.ask(&service.client(), 0..count).await;
        service.stop().await;
        answered
    }

    async fn start(&self, determinism: &str) -> Service {
        let start = self.directory.join("start.sh").display().to_string();
        let options = ["--name", self.name, "--determinism", determinism];
        let launch = Launch::command(&["sh", &start]).with_options(&options);
        launch.with_options(&["--no-project"]).start().await
    }

    async fn ask(&self, client: &Client, numbers: Range<usize>) -> usize {
        let mut answered = 0;
        for number in numbers {
            let request = &self.requests[number % self.requests.len()];
            let call = call(request, format!("request-{number}"));
            answered += usize::from(client.call(&call, number).await.status() < 400);
        }
        answered
    }
}

/// A request as `byz doctor` takes it.
pub(crate) fn call(request: &str, key: String) -> Call {
    match request.splitn(3, ' ').collect::<Vec<_>>()[..] {
        ["GET", path] => Call::get(path, key),
        ["POST", path, body] => {
            let body = serde_json::from_str(body).expect("the body of a request is JSON");
            Call::post(path, &body, key)
        }
        _ => panic!("neither GET PATH nor POST PATH BODY: {request}"),
    }
}
