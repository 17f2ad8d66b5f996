//! The temporary directories of one run of a server: its project, its home, and its client's files.

use std::path::PathBuf;
use std::process::Command;

use tempfile::TempDir;

use super::Server;
use crate::installed::{copy, installed_app, run};
use crate::programs::repository;

/// How long one round of a client may take, as an argument of `timeout`.
const ROUND_TIMEOUT: &str = "300s";

pub(super) struct Workspace {
    server: Server,
    installation: PathBuf,
    root: TempDir,
}

impl Workspace {
    /// Installs the server and sets up a new project; none if the server may be skipped.
    pub(super) fn create(server: Server) -> Option<Self> {
        let workspace = Self {
            server,
            installation: installed_app(server.source)?,
            root: tempfile::tempdir().expect("a temporary directory can be created"),
        };
        for name in ["project", "home", "client"] {
            let created = std::fs::create_dir(workspace.root.path().join(name));
            created.expect("the temporary directory is writable");
        }
        if let Err(error) = workspace.set_up() {
            panic!("cannot set up {}: {error}", server.name);
        }
        Some(workspace)
    }

    pub(super) fn project(&self) -> PathBuf {
        self.root.path().join("project")
    }

    /// The server's `HOME`. It is not that of `byz`, which makes only its own private.
    pub(super) fn home(&self) -> PathBuf {
        self.root.path().join("home")
    }

    /// The server's command line, with `{port}` in it.
    pub(super) fn server_command(&self) -> Vec<String> {
        let words = self.server.command.split_whitespace().map(str::to_owned);
        let env = std::iter::once("env".to_owned());
        env.chain(self.environment("home")).chain(words).collect()
    }

    /// Runs one round of the client against `url`.
    pub(super) fn play(&self, url: &str) -> Result<(), String> {
        let mut client = self.command("client");
        client.env("PYTHONPATH", apps());
        client.env("NODE_PATH", self.installation.join("node_modules"));
        client.args(["timeout", ROUND_TIMEOUT, "python3", "-B"]);
        run(client.arg(self.source().join("client.py")).arg(url))
    }

    /// The path and checksum of every file in the project.
    pub(super) fn project_files(&self) -> Vec<String> {
        let mut find = Command::new("find");
        find.args([".", "-type", "f", "-exec", "cksum", "{}", "+"]);
        let output = find.current_dir(self.project()).output();
        let output = output.expect("find is installed");
        assert!(output.status.success(), "{find:?}: {output:?}");
        let text = String::from_utf8_lossy(&output.stdout);
        let mut files: Vec<_> = text.lines().map(str::to_owned).collect();
        files.sort();
        files
    }

    fn set_up(&self) -> Result<(), String> {
        let [files, script] = ["project", "setup.sh"].map(|name| self.source().join(name));
        if files.exists() {
            copy(&files, &self.project())?;
        }
        if script.exists() {
            let mut shell = self.command("project");
            run(shell
                .env("INSTALLATION", &self.installation)
                .arg("sh")
                .arg(script))?;
        }
        Ok(())
    }

    /// `env` in one of the workspace's directories; the caller adds the program.
    fn command(&self, directory: &str) -> Command {
        let mut command = Command::new("env");
        command.args(self.environment("client"));
        command.current_dir(self.root.path().join(directory));
        command
    }

    /// Puts the installed programs on the path, and keeps them out of the user's home directory.
    fn environment(&self, home: &str) -> [String; 2] {
        let installation = self.installation.display();
        let path = std::env::var("PATH").unwrap_or_default();
        [
            format!("PATH={installation}/bin:{installation}/node_modules/.bin:{path}"),
            format!("HOME={}", self.root.path().join(home).display()),
        ]
    }

    fn source(&self) -> PathBuf {
        apps().join(self.server.source)
    }
}

fn apps() -> PathBuf {
    repository().join("testing/acceptance/apps")
}
