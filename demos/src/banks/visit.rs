//! What a person or a program needs to use the banks that `--keep` leaves running.

use std::path::Path;

use byzantine_harness::banks::{A, Banks, NAMES};
use byzantine_harness::programs::program;
use byzantine_harness::service::Part;
use serde_json::{Map, Value, json};

/// Stands for the visitor's public key in the command that funds a wallet.
const KEY: &str = "{key}";

pub(crate) fn invite(banks: &Banks) {
    println!("\nThe banks and the courier keep running until Ctrl-C. Their pages:");
    for (name, service) in NAMES.iter().zip(&banks.services) {
        println!("  {}  {}/", name.to_uppercase(), service.gateway(0));
    }
    let quoted = |word: &String| {
        let plain = |it: char| it.is_ascii_alphanumeric() || "-_./:".contains(it);
        if word.chars().all(plain) {
            return word.clone();
        }
        format!(
            "'{}'",
            word.replace('\'', r"'\''").replace(KEY, "'\"$KEY\"'")
        )
    };
    let command: Vec<String> = fund(banks).iter().map(quoted).collect();
    println!("\nOpen A's page and copy your address. To get 100 EUR, run this in another");
    println!("terminal, and accept the order on the page:\n");
    println!("  ADDRESS=your-address; KEY=${{ADDRESS%@*}}");
    println!("  {}", command.join(" "));
    println!("\nThen open B's page, and pay its wallet from A through V.");
}

/// Writes the file under another name first, so that a reader never sees a part of it.
pub(crate) fn describe(banks: &Banks, file: &Path) {
    let bank = |bank: usize| {
        let service = &banks.services[bank];
        let replicas = service.replicas().map(|replica| {
            let pid = |part| service.pid(replica, part).map(nix::unistd::Pid::as_raw);
            let gateway = service.gateway(replica);
            json!({ "gateway": gateway, "sidecar": pid(Part::Sidecar), "app": pid(Part::App) })
        });
        let description = json!({
            "origin": banks.clients[bank].origin(),
            "policy": service.policy_file(),
            "data": service.data(),
            "administrator": banks.administrators[bank].file,
            "page": format!("{}/", service.gateway(0)),
            "replicas": replicas.collect::<Value>(),
        });
        (NAMES[bank].to_owned(), description)
    };
    let description = json!({
        "byz": program("byz"),
        "currency": banks.currencies[0],
        "funder": banks.administrators[A].file,
        "fund": fund(banks),
        "banks": (0..NAMES.len()).map(bank).collect::<Map<_, _>>(),
    });
    let partial = file.with_added_extension("partial");
    let written = std::fs::write(&partial, format!("{description:#}\n"));
    if let Err(error) = written.and_then(|()| std::fs::rename(&partial, file)) {
        let file = file.display();
        panic!("cannot write {file}: {error}; give --describe a file in a writable directory");
    }
}

/// The command by which A's administrator orders 100 EUR for the wallet [`KEY`] at A.
fn fund(banks: &Banks) -> Vec<String> {
    let service = &banks.services[A];
    let order = json!({ "receiver": KEY, "amount": 100, "currency": banks.currencies[0] });
    let (byz, policy) = (program("byz"), service.policy_file());
    [
        &*byz.to_string_lossy(),
        "call",
        &format!("{}/orders", service.gateway(0)),
        &service.gateway(1),
        "--fail-with-body",
        "--policy",
        &policy.to_string_lossy(),
        "--identity",
        &banks.administrators[A].file.to_string_lossy(),
        "--json",
        &order.to_string(),
    ]
    .map(str::to_owned)
    .into()
}
