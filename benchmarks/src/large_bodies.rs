//! Benchmark: a file and one of ten times its size go up and come down, verified, while small
//! requests continue. It fails if a process exceeds 256 MiB or the time grows more than twelvefold.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use byzantine_harness::large_bodies::{
    begin_upload, file_store, first_status, peak_memory, sidecar_peaks,
};
use byzantine_harness::programs::program;
use byzantine_harness::servers::Proxy;
use byzantine_harness::{Call, Client, Service};
use byzantine_proof::{Content, ContentHasher};
use clap::Parser;
use tokio::task::block_in_place;

use crate::measuring::{Results, Table, Target, number, percentile_ms};

const MAX_MEMORY: u64 = 256 << 20;
const MAX_RATIO: f64 = 12.0;

#[derive(Parser)]
#[command(about = "Uploads and downloads large files on four replicas")]
pub(crate) struct Arguments {
    /// The size of the smaller file in MB. The replicas store about 180 times as much
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u64).range(1..=100))]
    megabytes: u64,
}

/// How a client reaches the service. Both verify.
#[derive(Clone, Copy)]
enum Route<'a> {
    Call(&'a Service),
    Proxy(SocketAddr),
}

pub(crate) async fn run(arguments: Arguments) -> Result<Results, String> {
    let results = transfer(arguments.megabytes).await;
    results.map_err(|error| format!("a transfer failed: {error}"))
}

async fn transfer(megabytes: u64) -> io::Result<Results> {
    let (project, files) = (tempfile::tempdir()?, tempfile::tempdir()?);
    let launch = file_store(project.path()).with_options(&["--max-body", "1GiB"]);
    let mut service = launch.start().await;
    let proxy = Proxy::start(&service).await;
    let address = proxy.url().trim_start_matches("http://").parse();
    let routes = [
        ("byz call", Route::Call(&service)),
        (
            "byz proxy",
            Route::Proxy(address.map_err(io::Error::other)?),
        ),
    ];
    let mut table = Table::new(&[
        "Client and size",
        "Upload, s",
        "Download, s",
        "Small requests",
        "Their p50, ms",
        "Slowest, ms",
    ]);
    let mut ratios = Vec::new();
    for (name, route) in routes {
        let small = measure(&service, (name, route), megabytes, files.path(), &mut table).await?;
        let large = measure(
            &service,
            (name, route),
            10 * megabytes,
            files.path(),
            &mut table,
        )
        .await?;
        ratios.push(large.div_duration_f64(small));
    }
    let mut peaks = sidecar_peaks(&service);
    peaks.push(peak_memory(proxy.pid()));
    let mebibytes: Vec<_> = peaks.iter().map(|bytes| bytes >> 20).collect();
    let memory = format!("Peak memory of the four sidecars and the proxy, in MiB: {mebibytes:?}.");
    println!("{memory}");
    println!("Time of the larger file over that of the smaller: {ratios:.1?}");
    let view = service.status(0).await.map(|status| status.view);
    println!("View: {view:?}");
    block_in_place(|| timeouts_follow_progress(service.gateway_address(1)));
    service.stop().await;
    assert_eq!(view, Some(0), "the primary was replaced");
    assert!(peaks.iter().all(|peak| *peak <= MAX_MEMORY));
    let name = "Time of the larger file, relative to the smaller";
    let worst = ratios.into_iter().fold(0.0, f64::max);
    let target = Target::at_most(name, worst, MAX_RATIO);
    Ok(Results::new(format!("{table}\n\n{memory}"), [target]))
}

/// Adds one row, and returns the time up and down.
async fn measure(
    service: &Service,
    (name, route): (&str, Route<'_>),
    megabytes: u64,
    directory: &Path,
    table: &mut Table,
) -> io::Result<Duration> {
    let file = directory.join("upload");
    let content = generate(&file, megabytes)?;
    let done = Arc::new(AtomicBool::new(false));
    let small = tokio::spawn(small_requests(service.client(), Arc::clone(&done)));
    let started = Instant::now();
    block_in_place(|| route.upload(&file))?;
    let up = started.elapsed();
    assert_eq!(block_in_place(|| route.download())?, content);
    let total = started.elapsed();
    done.store(true, Ordering::Relaxed);
    let waits = small.await?;
    let [up, down] = [up, total.saturating_sub(up)].map(|it| number(it.as_secs_f64()));
    let [p50, slowest] = [50, 100].map(|it| number(percentile_ms(&waits, it)));
    println!("{name}, {megabytes} MB: {up} s up, {down} s down");
    let label = format!("`{name}`, {megabytes} MB");
    table.row(label, [up, down, waits.len().to_string(), p50, slowest]);
    Ok(total)
}

fn generate(path: &Path, megabytes: u64) -> io::Result<Content> {
    let (mut file, mut block) = (File::create(path)?, vec![0; 1_000_000]);
    fastrand::fill(&mut block);
    (0..megabytes).try_for_each(|_| file.write_all(&block))?;
    file.sync_all()?;
    hash(File::open(path)?)
}

fn hash(reader: impl io::Read) -> io::Result<Content> {
    let mut hasher = ContentHasher::default();
    io::copy(&mut BufReader::with_capacity(1 << 18, reader), &mut hasher)?;
    Ok(hasher.finish())
}

/// Twenty requests a second at most, at all gateways in turn. Each must succeed at the first
/// attempt. Returns their latencies.
async fn small_requests(client: Arc<Client>, done: Arc<AtomicBool>) -> Vec<Duration> {
    let mut waits = Vec::new();
    while waits.is_empty() || !done.load(Ordering::Relaxed) {
        let (call, started) = (
            Call::get("/", fastrand::u64(..).to_string()),
            Instant::now(),
        );
        let verified = client.once(&call, waits.len() % 4).await;
        assert_eq!(verified.map(|it| it.leaf.status), Ok(200));
        waits.push(started.elapsed());
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    waits
}

impl Route<'_> {
    fn upload(self, path: &Path) -> io::Result<()> {
        match self {
            Self::Call(service) => assert!(call(service).arg("-T").arg(path).status()?.success()),
            Self::Proxy(address) => {
                let fields = format!("content-length: {}\r\n", path.metadata()?.len());
                let mut stream = begin_upload(address, "/file", &fields);
                io::copy(&mut File::open(path)?, &mut stream)?;
                assert_eq!(first_status(&stream), 200);
            }
        }
        Ok(())
    }

    fn download(self) -> io::Result<Content> {
        match self {
            Self::Call(service) => {
                let mut child = call(service).stdout(Stdio::piped()).spawn()?;
                let content = hash(child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?);
                assert!(child.wait()?.success());
                content
            }
            Self::Proxy(address) => {
                let mut stream = TcpStream::connect(address)?;
                let head = format!("host: {address}\r\nconnection: close\r\n");
                stream.write_all(format!("GET /file HTTP/1.1\r\n{head}\r\n").as_bytes())?;
                let (mut response, mut head) = (BufReader::new(stream), String::new());
                while response.read_line(&mut head)? > 2 {}
                // The proxy responds with 200 only after it has verified the proof.
                assert!(head.starts_with("HTTP/1.1 200 "), "{head}");
                hash(response)
            }
        }
    }
}

fn call(service: &Service) -> Command {
    let mut command = Command::new(program("byz"));
    command.args(["call", "--silent", "--fail", "--policy"]);
    command.arg(service.policy_file());
    command.arg(format!("{}/file", service.gateway(1)));
    command
}

/// An upload that takes longer than the timeout succeeds, and one that stalls gets 408.
fn timeouts_follow_progress(gateway: SocketAddr) {
    const PIECES: usize = 40;
    let piece = vec![b'x'; 64 << 10];
    let fields = format!("content-length: {}\r\n", PIECES * piece.len());
    let [mut slow, mut stalled] =
        ["/slow", "/stalled"].map(|it| begin_upload(gateway, it, &fields));
    stalled.write_all(&piece).expect("the gateway reads");
    for _ in 0..PIECES {
        slow.write_all(&piece).expect("the gateway reads");
        std::thread::sleep(Duration::from_secs(1));
    }
    let statuses = (first_status(&slow), first_status(&stalled));
    println!("An upload of {PIECES} s, and one that stalls: {statuses:?}");
    assert_eq!(statuses, (200, 408));
}
