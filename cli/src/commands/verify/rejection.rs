//! How `byz verify` reports a response that does not verify.

use std::path::Path;
use std::process::ExitCode;

use byzantine_cli_base::output::{self, OutputFormat};
use byzantine_proof::{READ_PROOF_HEADER, SavedResponse, VerifyError};
use serde_json::json;

use super::EXAMINED_BYTES;
use crate::client::explanation;

const CANNOT_DECIDE: u8 = 3;

const SAVE: &str = "save the headers and the body together: curl -si -o FILE URL";

/// A cause and a next step that are more specific than those of the error.
pub(super) type Advice = (String, String);

/// Advice for the response to an unordered read, which has another kind of proof.
pub(super) fn unordered(saved: &SavedResponse<'_>, error: &VerifyError) -> Option<Advice> {
    let cause = "the response is marked as an unordered read (Byzantine-Read-Proof), which is in no \
                 log; only the client that asked for it verifies such a proof";
    let next = "send the request again without the Byzantine-Read header, and verify that \
                response: `curl -si -o FILE URL` or `byz call -i -o FILE URL`";
    let has_no_proof = matches!(error, VerifyError::NoProof { link: None });
    let is_read = saved.field(READ_PROOF_HEADER).is_some();
    (has_no_proof && is_read).then(|| (cause.to_owned(), next.to_owned()))
}

/// Advice for a response without a proof whose body is another response.
pub(super) fn preceded(saved: &SavedResponse<'_>, error: &VerifyError) -> Option<Advice> {
    let has_no_proof = matches!(error, VerifyError::NoProof { link: None });
    (has_no_proof && SavedResponse::parse(saved.body).is_ok()).then(|| {
        (
            format!(
                "the file holds a response with status {} and no proof, followed by another one",
                saved.status
            ),
            "if your own proxy sent the first, delete its lines, or save with curl \
             --suppress-connect-headers; otherwise keep the file as evidence and use another gateway"
                .to_owned(),
        )
    })
}

pub(super) fn refused(
    format: OutputFormat,
    error: &VerifyError,
    advice: Option<Advice>,
) -> ExitCode {
    let (mut message, mut document) = (error.to_string(), explanation::refused_json(error));
    if let Some((cause, next)) = advice {
        let lines = [
            Some(format!("{}: {cause}", error.name())),
            error.certified().map(|it| format!("certified: {it}")),
            error.received().map(|it| format!("received:  {it}")),
            Some(format!("next:      {next}")),
        ];
        message = lines.into_iter().flatten().collect::<Vec<_>>().join("\n  ");
        document["message"] = message.as_str().into();
        document["cause"] = cause.into();
        document["nextStep"] = next.into();
    }
    match format {
        OutputFormat::Json => output::print_json(&document),
        OutputFormat::Text => output::note(message),
    }
    let VerifyError::NoProof { link: Some(link) } = error else {
        return ExitCode::FAILURE;
    };
    if format == OutputFormat::Text {
        output::note(format_args!(
            "  then: curl -s -o proof http://GATEWAY{link}, and add --proof proof"
        ));
    }
    // Without the linked proof there is no evidence against the response either.
    ExitCode::from(CANNOT_DECIDE)
}

/// For a wrong body, which need not be the gateway's fault.
pub(super) fn altered(error: &VerifyError) -> Advice {
    let next = "if an editor or a tool may have changed the file, save it again with \
                `curl -si -o FILE URL`; otherwise keep it as evidence, and use another gateway";
    (error.meaning().to_owned(), next.to_owned())
}

/// For a wrong body whose headers have a `Content-Encoding`.
pub(super) fn coded() -> Advice {
    let cause = "the body is not the certified content, nor one compressed stream of it that no \
                 program would read as something else, such as a ZIP archive";
    let next = "save it with curl --compressed, or decompress it; verify and use the result. If that \
                fails too, it was altered: keep it as evidence, and use another gateway";
    (cause.to_owned(), next.to_owned())
}

/// Only the start of such a file is decoded, and the rest must not go unchecked.
pub(super) fn long_utf16(format: OutputFormat, path: &Path) -> ExitCode {
    let cause = format!("it is UTF-16 and larger than {} MiB", EXAMINED_BYTES >> 20);
    let name = VerifyError::NoProof { link: None }.name();
    unreadable(format, path, name, &cause)
}

/// A file that holds no response at all.
pub(super) fn unreadable(format: OutputFormat, path: &Path, name: &str, cause: &str) -> ExitCode {
    match format {
        OutputFormat::Json => output::print_json(&json!({
            "verified": false, "error": name, "message": cause, "nextStep": SAVE,
        })),
        OutputFormat::Text => output::note(format_args!(
            "{name}: {} is not an HTTP response: {cause}\n  next: {SAVE}",
            path.display()
        )),
    }
    ExitCode::FAILURE
}
