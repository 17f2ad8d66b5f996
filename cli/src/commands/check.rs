//! `byz check`: validates manifests offline.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use byzantine_cli_base::files;
use byzantine_cli_base::output::{self, OutputFormat, counted};
use byzantine_resource::{ByzantineService, Finding, Report, Severity};
use clap::Args;
use serde_json::{Value, json};

use crate::error::CliError;

const DETAILS: &str = "\
Each ByzantineService in a file is checked against the rules of `byz run -f`, the API server and the
operator. A file may hold several YAML documents, JSON or a List, and has at most 1 MiB, 128 levels
of nesting and 250,000 elements. Objects of other kinds are skipped and counted, but a file without a
ByzantineService is invalid.

A finding is printed as `FILE:LINE:COLUMN: error: FIELD: CAUSE`, followed by the next step. A
missing field has the position of its parent. Rules that involve several fields are checked once no
field is misplaced, missing or unreadable. A valid service is printed with its name, replicas, image
and state type.

What `byz run` accepts but Kubernetes rejects or reads differently is an error, such as an unquoted
`no` or `8080` where a string belongs, or a pod's invalid label, toleration or resources. A warning
marks a shared database that a variable's value names, a database whose data is on an emptyDir,
an invalid image name, a schedule whose meaning may surprise, a service that a file has twice,
or a sidecar image with which it may get behavior version 2. With spec.app.local.command, it also
marks a variable with $(NAME) or $$, which only Kubernetes expands.

Not checked: whether an existing service may change in this way, whether images, Secrets and storage
classes exist, and the other values in affinities and spec.template.spec, of which only the structure
is checked.

The JSON output has `valid` and `files`. Each file has `file`, `valid`, `services`, `skipped` and
`findings`, or an `error` if it is unreadable. Each finding has `line`, `column`, `severity`,
`service`, `path`, `cause` and `nextStep`.

Exit code 0 means that all files are valid, 1 that one is invalid, and 3 that one is unreadable.

For completion and validation in an editor, save the schema, and start the manifest with
`# yaml-language-server: $schema=byzantineservice.schema.json`.

Examples:
  byz check byzantineservice.yaml
  helm template ./chart | byz check --strict -
  byz check --schema > byzantineservice.schema.json";

/// Arguments of `byz check`.
#[derive(Debug, Args)]
#[command(after_help = DETAILS)]
pub(crate) struct CheckArguments {
    /// The manifests, or - for standard input
    #[arg(value_name = "FILE", required_unless_present = "schema")]
    files: Vec<PathBuf>,
    /// Treat a file with warnings as invalid
    #[arg(long)]
    strict: bool,
    /// Print the JSON schema of a manifest, for editors
    #[arg(long, conflicts_with_all = ["files", "strict"])]
    schema: bool,
    /// The output format
    #[arg(long, value_enum, default_value_t)]
    output: OutputFormat,
}

pub(crate) fn execute(arguments: &CheckArguments) -> ExitCode {
    if arguments.schema {
        output::print_json(&byzantine_resource::json_schema());
        return ExitCode::SUCCESS;
    }
    let (mut code, mut entries) = (0, Vec::new());
    for path in &arguments.files {
        let file = output::quoted(&path.display().to_string());
        let report = match report(path) {
            Ok(report) => report,
            Err(error) => {
                output::complain(&error);
                entries.push(json!({"file": file, "valid": false, "error": error.to_string()}));
                code = 3;
                continue;
            }
        };
        let is_valid = report.findings.is_empty() || (report.is_valid() && !arguments.strict);
        code = code.max(u8::from(!is_valid));
        match arguments.output {
            OutputFormat::Text => print(&file, &report, is_valid),
            OutputFormat::Json => entries.push(entry(&file, &report, is_valid)),
        }
    }
    if arguments.output == OutputFormat::Json {
        output::print_json(&json!({"valid": code == 0, "files": entries}));
    }
    ExitCode::from(code)
}

fn report(path: &Path) -> Result<Report, CliError> {
    let text = byzantine_resource::decode(&files::read(path)?);
    let text = text.map_err(|source| CliError::Manifest {
        path: path.to_owned(),
        source: Box::new(source),
    })?;
    Ok(byzantine_resource::check(&text))
}

fn print(file: &str, report: &Report, is_valid: bool) {
    for finding in &report.findings {
        output::print(format_args!("{file}:{}", describe(finding)));
    }
    let mut parts = Vec::new();
    if is_valid {
        parts.extend(report.services.iter().map(summary));
    } else {
        let findings = report.findings.iter();
        let errors = findings.filter(|it| it.severity == Severity::Error).count();
        let warnings = report.findings.len() - errors;
        let errors = counted(errors as u64, "error", "errors");
        let warnings = counted(warnings as u64, "warning", "warnings");
        parts.push(format!("{errors}, {warnings}"));
    }
    if report.skipped > 0 {
        let skipped = counted(report.skipped as u64, "other object", "other objects");
        parts.push(format!("skipped {skipped}"));
    }
    let verdict = if is_valid { "valid" } else { "invalid" };
    output::print(format_args!("{file}: {verdict}: {}", parts.join("; ")));
}

fn describe(finding: &Finding) -> String {
    let severity = match finding.severity {
        Severity::Error => "error",
        Severity::Warning => "warning",
    };
    let colon = if finding.path.is_empty() { "" } else { ": " };
    format!(
        "{}:{}: {severity}: {}{colon}{}\n  next: {}",
        finding.line, finding.column, finding.path, finding.cause, finding.next_step
    )
}

/// What was understood, so that a misread field is visible.
fn summary(service: &ByzantineService) -> String {
    let (metadata, spec) = (&service.metadata, &service.spec);
    let namespace = metadata.namespace.as_ref().map(|it| format!("{it}/"));
    let replicas = counted(spec.replica_count().into(), "replica", "replicas");
    let image = image(service).unwrap_or("from the pod template");
    format!(
        "{}{} ({replicas}, image {image}, state {:?})",
        namespace.unwrap_or_default(),
        metadata.name,
        spec.app.state.kind
    )
}

fn image(service: &ByzantineService) -> Option<&str> {
    Some(service.spec.app.image.as_str()).filter(|it| !it.is_empty())
}

fn entry(file: &str, report: &Report, is_valid: bool) -> Value {
    let services = report.services.iter().map(|service| {
        json!({
            "name": service.metadata.name,
            "namespace": service.metadata.namespace,
            "replicas": service.spec.replica_count(),
            "image": image(service),
            "stateType": service.spec.app.state.kind,
        })
    });
    json!({
        "file": file,
        "valid": is_valid,
        "services": services.collect::<Value>(),
        "skipped": report.skipped,
        "findings": report.findings,
    })
}
