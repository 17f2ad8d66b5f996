//! The latency that the protocol itself needs, from the measured cost of each of its operations.

use std::hint::black_box;
use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::os::unix::fs::FileExt as _;
use std::time::Instant;

use byzantine_proof::SecretKey;

use crate::measuring::{float, median};

/// What one request takes on four replicas; `crates/consensus/tests/replica/cost.rs` counts it.
const REPLICAS: usize = 4;
const SIGNATURES: f64 = 12.0;
const VERIFICATIONS: f64 = 24.0;
const SEQUENTIAL_SYNCS: f64 = 3.0;
const SEQUENTIAL_HOPS: f64 = 5.0;

/// From the client to the gateway, and from the sidecar to the app.
const HTTP_EXCHANGES: f64 = 2.0;

/// About the size of a vote or a journal record.
const MESSAGE: [u8; 256] = [7; 256];

/// Median milliseconds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Costs {
    signature: f64,
    verification: f64,
    sync: f64,
    hop: f64,
}

impl Costs {
    pub(crate) fn measure(samples: usize) -> io::Result<Self> {
        let secret = SecretKey::from_seed(&[1; 32]);
        let (public, signature) = (secret.public_key(), secret.sign(&MESSAGE));
        let verify = || public.verify_strict(black_box(&MESSAGE), &signature);
        Ok(Self {
            signature: time(samples, || Ok(secret.sign(black_box(&MESSAGE))))?,
            verification: time(samples, || verify().map_err(io::Error::other))?,
            sync: sync(samples)?,
            hop: round_trip(samples)? / 2.0,
        })
    }

    /// `bare` and `measured` are the p50 of one client of the bare app and of Byzantine.
    pub(crate) fn table(self, cores: usize, bare: f64, measured: f64) -> String {
        let parallel = float(cores.min(REPLICAS));
        let rows = [
            ("Ed25519 signature", self.signature, SIGNATURES / parallel),
            (
                "Ed25519 verification",
                self.verification,
                VERIFICATIONS / parallel,
            ),
            ("Write and `fdatasync`", self.sync, SEQUENTIAL_SYNCS),
            ("TCP hop on loopback", self.hop, SEQUENTIAL_HOPS),
            ("HTTP exchange with the bare app", bare, HTTP_EXCHANGES),
        ];
        let floor: f64 = rows.iter().map(|(_, cost, count)| cost * count).sum();
        let rows = rows.map(|(name, cost, count)| {
            format!("| {name} | {cost:.3} | {count:.0} | {:.2} |", cost * count)
        });
        format!(
            "| Operation | Each, ms | In sequence | Total, ms |\n|---|---:|---:|---:|\n{}\n\
             | **Floor** | | | **{floor:.2}** |\n\n\
             The p50 of one client is {:.1} times the floor.",
            rows.join("\n"),
            measured / floor
        )
    }
}

fn time<T>(samples: usize, mut operation: impl FnMut() -> io::Result<T>) -> io::Result<f64> {
    let sample = |_| {
        let started = Instant::now();
        black_box(operation()?);
        Ok(started.elapsed().as_secs_f64() * 1000.0)
    };
    Ok(median(
        (0..samples).map(sample).collect::<io::Result<Vec<_>>>()?,
    ))
}

/// Like the journal, it writes into space that is already filled, so no metadata changes.
fn sync(samples: usize) -> io::Result<f64> {
    let (mut file, mut offset) = (tempfile::tempfile()?, 0);
    file.write_all(&vec![0; samples * MESSAGE.len()])?;
    file.sync_all()?;
    time(samples, || {
        file.write_all_at(&MESSAGE, offset)?;
        offset += MESSAGE.len() as u64;
        file.sync_data()
    })
}

/// Between two threads, so it includes waking the receiver.
fn round_trip(samples: usize) -> io::Result<f64> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let mut near = TcpStream::connect(listener.local_addr()?)?;
    let mut far = listener.accept()?.0;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    let mut buffer = MESSAGE;
    // It ends when `near` is closed.
    std::thread::spawn(move || {
        while far.read_exact(&mut buffer).is_ok() && far.write_all(&buffer).is_ok() {}
    });
    time(samples, || {
        near.write_all(&MESSAGE)?;
        near.read_exact(&mut buffer)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signature_work_is_shared_by_at_most_four_cores() {
        let costs = Costs {
            signature: 0.01,
            verification: 0.1,
            sync: 1.0,
            hop: 0.02,
        };
        assert!(
            costs
                .table(2, 0.5, 10.72)
                .contains("**5.36** |\n\nThe p50 of one client is 2.0 ")
        );
        assert!(costs.table(64, 0.5, 1.0).contains("**4.73**"));
    }
}
