//! `byzantine-sidecar copy`: the steps by which the operator moves the data of a Deployment to the
//! replicas and back. Each may be interrupted and run again.

use std::error::Error;
use std::fs;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, ToSocketAddrs as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::thread;
use std::time::Duration;

use byzantine_proof::Digest;
use byzantine_store::directory_snapshots::copy::{
    CopyError, Remote, Replacement, Seed, Source, Token, check_replaceable, serve,
};
use byzantine_store::versions;
use clap::{Args, Parser};
use tokio::signal::unix::{SignalKind, signal};

use super::tool::{exit_code, subcommand};

/// The pause before the sources are looked up again.
const RETRY: Duration = Duration::from_secs(1);

/// The most addresses of sources that are tried in one round.
const MAX_SOURCES: usize = 64;

/// The exit code of a process that SIGTERM ended, as shells report it.
const TERMINATED: i32 = 143;

type Done = Result<(), Box<dyn Error>>;

/// Copies the data of an adopted Deployment. The operator runs these commands.
#[derive(Parser)]
#[command(name = "copy", bin_name = "byzantine-sidecar copy")]
enum Step {
    /// Checks that a directory can be copied and replaced, and writes its digest to a file.
    Inspect { directory: PathBuf, report: PathBuf },
    /// Serves a directory as the seed.
    Offer {
        directory: PathBuf,
        #[command(flatten)]
        link: Link,
    },
    /// Fetches the seed unless it is in the directory, and serves it.
    Seed {
        directory: PathBuf,
        #[command(flatten)]
        link: Link,
    },
    /// Serves the snapshot that a stopped replica took at a pause.
    Export {
        /// The directory of the seed.
        directory: PathBuf,
        /// The sidecar's data directory.
        #[arg(long)]
        data: PathBuf,
        /// The label of the app version that took the snapshot.
        #[arg(long)]
        label: String,
        /// The version has purged, or follows one that has, so its snapshot has all files.
        #[arg(long)]
        without_base: bool,
        #[command(flatten)]
        link: Link,
    },
    /// Replaces the content of a directory with the exported snapshot.
    Import {
        directory: PathBuf,
        /// How many sources must have the same files.
        #[arg(long)]
        agree: usize,
        #[command(flatten)]
        link: Link,
    },
    /// Waits for SIGTERM.
    Wait,
}

/// What is copied, and between whom.
#[derive(Args)]
struct Link {
    /// The name that resolves to all sources.
    #[arg(long)]
    host: String,
    /// The port of every source.
    #[arg(long)]
    port: u16,
    /// A file whose content only the service's pods know.
    #[arg(long)]
    secret: PathBuf,
    /// The digest of the adopted data, for all but an offer.
    #[arg(long, value_parser = digest)]
    seed: Option<Digest>,
    /// The digest of the snapshot, for an export or import.
    #[arg(long, value_parser = digest)]
    snapshot: Option<Digest>,
}

/// Runs the command if the first argument of this process is `copy`.
pub fn run_if_asked() -> Option<ExitCode> {
    let step: Step = subcommand("copy")?;
    Some(exit_code("", end_on_sigterm().and_then(|()| step.run())))
}

/// The first process of a container ignores the signals that it does not handle.
fn end_on_sigterm() -> Done {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_io().build()?;
    let mut terminate = runtime.block_on(async { signal(SignalKind::terminate()) })?;
    thread::spawn(move || {
        runtime.block_on(terminate.recv());
        std::process::exit(TERMINATED);
    });
    Ok(())
}

impl Step {
    fn run(self) -> Done {
        match self {
            Self::Inspect { directory, report } => {
                let source = Source::directory(&directory)?;
                check_replaceable(&directory, &source)?;
                Ok(fs::write(report, source.digest().to_string())?)
            }
            Self::Offer {
                directory,
                mut link,
            } => {
                let source = Source::directory(&directory)?;
                link.seed = Some(source.digest());
                link.serve(source)
            }
            Self::Seed { directory, link } => link.serve(link.obtain_seed(&directory)?),
            Self::Export {
                directory,
                data,
                label,
                without_base,
                link,
            } => {
                let base = if without_base {
                    Some(Source::empty()?)
                } else {
                    Seed::new(&directory, link.seed()?).open()
                };
                let base = base.ok_or("this replica's copy of the adopted data is damaged")?;
                let store = versions::directory(&data, &label).join(versions::HANDOVER);
                let snapshot = link.snapshot.ok_or("--snapshot is required")?;
                link.serve(Source::snapshot(base, &store, snapshot)?)
            }
            Self::Import {
                directory,
                agree,
                link,
            } => link.import(&directory, agree),
            Self::Wait => loop {
                thread::park();
            },
        }
    }
}

impl Link {
    fn seed(&self) -> Result<Digest, &'static str> {
        self.seed.ok_or("--seed is required")
    }

    fn token(&self) -> Result<Token, String> {
        let secret = fs::read(&self.secret);
        let secret = secret.map_err(|it| format!("cannot read {}: {it}", self.secret.display()))?;
        Ok(Token::new(&secret, self.snapshot.unwrap_or(self.seed()?)))
    }

    fn serve(&self, source: Source) -> Done {
        let any: [SocketAddr; 2] = [
            (Ipv6Addr::UNSPECIFIED, self.port).into(),
            (Ipv4Addr::UNSPECIFIED, self.port).into(),
        ];
        let listener = TcpListener::bind(&any[..])?;
        eprintln!("serving {} on port {}", source.digest(), self.port);
        serve(&listener, source, self.token()?)
    }

    fn obtain_seed(&self, directory: &Path) -> Result<Source, Box<dyn Error>> {
        let digest = self.seed()?;
        let seed = Seed::new(directory, digest);
        if let Some(source) = seed.open() {
            return Ok(source);
        }
        let token = self.token()?;
        self.until_copied(|addresses| {
            let remotes = addresses.iter().flat_map(|it| Remote::open(*it, token));
            let mut remotes = remotes.filter(|it| it.digest() == digest);
            remotes.find_map(|remote| outcome(seed.fetch(&remote)))
        })?;
        let differs = "the copy differs from the original; the volume must keep modes and times";
        Ok(seed.open().ok_or(differs)?)
    }

    fn import(&self, directory: &Path, agree: usize) -> Done {
        let (replacement, token) = (Replacement::new(directory), self.token()?);
        let original = self.seed()?;
        if replacement.resume()? {
            return Ok(());
        }
        self.until_copied(|addresses| {
            let open = |address: &SocketAddr| Remote::open(*address, token).ok();
            let digests = addresses.iter().filter_map(open).map(|it| it.digest());
            let digests: Vec<Digest> = digests.collect();
            let count = |digest| digests.iter().filter(|it| **it == digest).count();
            let remotes = addresses.iter().filter_map(open);
            let mut agreed = remotes.filter(|it| count(it.digest()) >= agree);
            agreed.find_map(|remote| outcome(replacement.run(&remote, original)))
        })
    }

    /// Tries the distinct addresses of the sources until `copy` has a result.
    fn until_copied(&self, copy: impl Fn(&[SocketAddr]) -> Option<Result<(), CopyError>>) -> Done {
        eprintln!("waiting for the data at {}", self.host);
        loop {
            let found = (self.host.as_str(), self.port).to_socket_addrs();
            let mut addresses: Vec<_> = found.into_iter().flatten().take(MAX_SOURCES).collect();
            addresses.sort_unstable();
            addresses.dedup();
            if let Some(result) = copy(&addresses) {
                return Ok(result?);
            }
            thread::sleep(RETRY);
        }
    }
}

/// `None` if another source may do better.
fn outcome(result: Result<(), CopyError>) -> Option<Result<(), CopyError>> {
    if let Err(error @ CopyError::Remote { .. }) = &result {
        eprintln!("{error}");
        return None;
    }
    Some(result)
}

fn digest(text: &str) -> Result<Digest, &'static str> {
    Digest::from_hex(text).ok_or("a digest has 64 hexadecimal digits")
}
