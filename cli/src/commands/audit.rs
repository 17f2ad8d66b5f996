//! `byz audit`: the ledgers of stopped replicas, against each other and against the policy.

mod evidence;
mod replay;
mod replica;

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use byzantine_cli_base::output::{self, OutputFormat, counted};
use byzantine_consensus::Sequence;
use byzantine_proof::{Chain, Digest};
use clap::Args;
use replica::Audited;
use serde_json::json;

use crate::error::{CliError, CommandError};
use crate::service::data::{self, ServiceRecord};
use crate::service::membership;

/// Sequences compared at a time.
const STRIDE: usize = 1024;

/// Arguments of `byz audit`.
#[derive(Debug, Args)]
#[command(after_help = "\
Stop the service first. The audit checks that the replicas' ledgers are identical where they
overlap, that a quorum signed every checkpoint, and that every response is in the signed tree.
Each checkpoint must be signed by the members of its epoch, as the reconfiguration proofs show them.
Certified logs that differ are written as evidence files, which `byz evidence` verifies.

With --replay, the audit takes one ledger, judges every request again, and sends every call to your
own copy of the app. It names the first response that the app does not give, even if all replicas
signed it. With a URL, the service keeps running.

Examples:
  byz audit --data .byzantine/wallet
  byz audit --replay --data .byzantine/shop -- npm start
  byz audit --replay https://shop.example --membership membership -- npm start

Exit codes of --replay:
  0  the app gives every certified response
  1  a response or a judgement is wrong, or the log has forked
  2  invalid usage
  3  undecided: something is missing, or two replays disagree")]
pub(crate) struct AuditArguments {
    /// The data directory of `byz run` [default: the only one in .byzantine]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    #[command(flatten)]
    evidence: evidence::EvidenceOptions,
    /// The output format
    #[arg(long, value_enum, default_value_t)]
    output: OutputFormat,
    #[command(flatten)]
    replay: replay::ReplayArguments,
}

pub(crate) async fn execute(arguments: &AuditArguments) -> Result<ExitCode, CliError> {
    if arguments.replay.is_wanted()? {
        let files = replay::Files {
            data: arguments.data.as_deref(),
            checkpoints: arguments.evidence.checkpoints(),
        };
        return replay::execute(&arguments.replay, files, arguments.output).await;
    }
    let directory = data::find(arguments.data.as_deref())?;
    let membership = Arc::new(membership::read(&directory)?);
    let replicas = ServiceRecord::read(&directory)?.identity.replicas;
    let mut audited = Vec::new();
    for replica in 0..replicas {
        audited.extend(Audited::open(&directory, replica, &membership)?);
    }
    let mut findings = Vec::new();
    let chain =
        crate::local::configurations::longest(&directory, replicas, &membership, &mut findings);
    let compared = compare(&audited, &mut findings)?;
    let mut checkpoints = 0;
    for one in &audited {
        checkpoints += one.check(&chain, &mut findings)?;
        one.check_reconfigurations(&chain, &mut findings)?;
    }
    let evidence = arguments
        .evidence
        .collect(&directory, &audited, &chain, &mut findings)?;
    report(
        arguments,
        &audited,
        &chain,
        compared,
        checkpoints,
        &findings,
        &evidence,
    )
}

/// Compares what every two replicas have; returns how many sequences at least two of them have.
fn compare(audited: &[Audited], findings: &mut Vec<String>) -> Result<u64, CliError> {
    let lowest = audited.iter().map(|it| it.ledger.horizon().0).min();
    let last = audited.iter().map(|it| it.ledger.sequence().0).max();
    let mut compared = 0;
    for from in (lowest.unwrap_or(0) + 1..=last.unwrap_or(0)).step_by(STRIDE) {
        let mut parts = Vec::new();
        for one in audited {
            let pruned = one.ledger.horizon().next().0.saturating_sub(from);
            let pruned = usize::try_from(pruned).map_or(STRIDE, |it| it.min(STRIDE));
            let digests = one.ledger.entry_digests(Sequence(from), STRIDE - pruned)?;
            parts.push((one.replica, pruned, digests));
        }
        for place in 0..STRIDE {
            compared += u64::from(compare_place(&parts, place, findings));
        }
    }
    Ok(compared)
}

/// A replica, how many entries of a stride it has pruned, and the digests of the others.
type Part = (usize, usize, Vec<(Sequence, Digest)>);

/// Whether at least two replicas have an entry at this place.
fn compare_place(parts: &[Part], place: usize, findings: &mut Vec<String>) -> bool {
    let present: Vec<_> = parts
        .iter()
        .filter_map(|(replica, pruned, part)| {
            Some((replica, part.get(place.checked_sub(*pruned)?)?))
        })
        .collect();
    let Some(((first, expected), others)) = present.split_first() else {
        return false;
    };
    for (other, found) in others {
        if found != expected {
            findings.push(format!(
                "replica {first} has sequence {} with digest {}, but replica {other} has sequence {} \
                 with digest {}",
                expected.0.0, expected.1, found.0.0, found.1
            ));
        }
    }
    !others.is_empty()
}

fn report(
    arguments: &AuditArguments,
    audited: &[Audited],
    chain: &Chain,
    compared: u64,
    checkpoints: u64,
    findings: &[String],
    evidence: &[PathBuf],
) -> Result<ExitCode, CliError> {
    let (number, epoch) = (
        chain.current().number(),
        chain.current().membership().epoch(),
    );
    if arguments.output == OutputFormat::Json {
        let replicas: Vec<_> = audited.iter().map(Audited::summary).collect();
        output::print_json(&json!({
            "agree": findings.is_empty(), "replicas": replicas, "comparedSequences": compared,
            "checkedCheckpoints": checkpoints, "findings": findings,
            "configuration": number, "epoch": epoch,
            "evidence": evidence.iter().map(|it| it.to_string_lossy()).collect::<Vec<_>>(),
        }));
        return Ok(ExitCode::from(u8::from(!findings.is_empty())));
    }
    if findings.is_empty() {
        for one in audited {
            output::print(one);
        }
        if number > 0 {
            output::print(format_args!(
                "verified proofs lead to configuration {number}, in epoch {epoch}"
            ));
        }
        if audited.len() == 1 {
            output::print("the only ledger is intact; to check its responses, add --replay");
            return Ok(ExitCode::SUCCESS);
        }
        output::print(format_args!(
            "the ledgers agree: {} identical, and {} signed by a quorum",
            counted(compared, "sequence is", "sequences are"),
            counted(checkpoints, "checkpoint is", "checkpoints are")
        ));
        return Ok(ExitCode::SUCCESS);
    }
    let next = if evidence.is_empty() {
        "keep the data directory as evidence; the differing replica or its disk is faulty"
    } else {
        "keep the evidence files; anyone can verify them with `byz evidence` and the membership"
    };
    Err(LedgersDisagree {
        findings: output::list(findings),
        next,
    }
    .into())
}

#[derive(Debug, thiserror::Error)]
#[error("the ledgers do not agree:\n{findings}\n  next: {next}")]
struct LedgersDisagree {
    findings: String,
    next: &'static str,
}

impl CommandError for LedgersDisagree {}
