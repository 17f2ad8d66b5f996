//! Under `byz run`, an app's log says which request each line is from, and whether it is a replay.

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::local::{Project, Run, free_ports};
use crate::stand_in::until;

const LOG: &str = "data/replica-0/app.log";

struct Service {
    project: Project,
    port: u16,
}

impl Service {
    fn new() -> Self {
        let (project, port) = (Project::new(), free_ports());
        project.write("project/app.py", include_str!("printing.py"));
        Self { project, port }
    }

    fn run(&self, options: &str) -> Run {
        let port = self.port;
        let line = format!("--port {port} --faults 0 {options} -- python3 -S app.py");
        self.project.run(&line)
    }

    /// Returns the name that `byz call` gives the request.
    fn call(&self, method: &str, path: &str) -> String {
        let url = format!("http://127.0.0.1:{}{path}", self.port);
        let line = format!("call -X {method} {url} --policy ../data/policy --timeout 5m");
        let (code, printed) = self.project.byz(&line);
        assert_eq!(code, 0, "{printed}");
        let name = printed.split_once(" as ").unwrap().1;
        name.split_once(" at ").unwrap().0.to_owned()
    }

    /// The mark above each occurrence of a line, once there are `count`.
    fn marks(&self, log: &str, wanted: &str, count: usize) -> Vec<String> {
        let read = || {
            let (mut mark, mut marks) = (String::new(), Vec::new());
            for line in self.project.read(log).lines() {
                match line.strip_prefix("[byz] ") {
                    Some(text) => text.clone_into(&mut mark),
                    None => marks.extend((line == wanted).then(|| mark.clone())),
                }
            }
            marks
        };
        until(wanted, || read().len() >= count);
        read()
    }
}

fn concurrent_requests_and_their_replay_are_marked(options: &str) {
    let service = Service::new();
    let _run = service.run(options);
    let paths: Vec<_> = (0..12).map(|it| format!("/{it}")).collect();
    let names = std::thread::scope(|scope| {
        let service = &service;
        let calls = paths
            .iter()
            .map(|it| scope.spawn(move || service.call("POST", it)));
        let calls: Vec<_> = calls.collect();
        let names = calls.into_iter().map(|it| it.join().unwrap());
        names.collect::<Vec<_>>()
    });
    let app = service.project.read("data/replica-0/app.pid");
    kill(Pid::from_raw(app.trim().parse().unwrap()), Signal::SIGKILL).unwrap();
    let last = service.call("POST", "/forge");
    for (path, name) in paths.iter().zip(names) {
        let expected = [name.clone(), format!("{name} (replay)")];
        for stream in ["out", "err"] {
            assert_eq!(service.marks(LOG, &format!("{stream} {path}"), 2), expected);
        }
    }
    assert_eq!(service.marks(LOG, "err /forge", 1), [last]);
    assert_eq!(service.marks(LOG, "started", 2), ["no request"; 2]);
    service.marks(LOG, r"\[byz\] request 999.0", 1);
    assert!(!service.project.read(LOG).contains("[byz] request 999"));
    for shown in ["0 app    | err /7\n", "0 replay | err /7\n"] {
        until(shown, || service.project.read("run.log").contains(shown));
    }
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn the_output_of_a_directory_app_is_marked() {
    concurrent_requests_and_their_replay_are_marked("--state directory --crash-safe");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn the_output_of_an_app_with_its_own_determinism_is_marked() {
    concurrent_requests_and_their_replay_are_marked("--state memory --determinism own");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_read_on_a_reader_is_no_replay_and_a_health_check_no_request() {
    let service = Service::new();
    let _run = service.run("--state directory --crash-safe --readers 1 --health-path /health");
    let (read, write) = (service.call("GET", "/read"), service.call("POST", "/write"));
    let of_reader = "data/replica-0/readers/0/app.log";
    assert_eq!(service.marks(of_reader, "out /read", 1), [read]);
    assert_eq!(service.marks(LOG, "out /write", 1), [write]);
    let marks = service.marks(LOG, "out /health", 1);
    assert!(marks.iter().all(|it| it == "no request"), "{marks:?}");
}
