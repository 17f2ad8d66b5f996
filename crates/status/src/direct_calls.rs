//! What the sidecar, `byz` and the operator say about an app's direct connections.

/// The reason for a refusal.
pub const WHY_REFUSED: &str =
    "every replica would make each call, and every replay would repeat it";

/// For a destination that is not known to be a database.
pub const IF_SERVICE: &str = "list the service in spec.outbound.upstreams of a manifest, and the \
    calling requests in spec.outbound.paths, so that a relay makes each call once; for slow or bulk \
    calls, use a worker outside the service";

/// For a database server.
pub const IF_DATABASE: &str = "a shared database gets each write from every replica and every \
    replay, so give each replica its own: SQLite in the app's directory, or a server that the app's \
    command starts. If each replica has its own already, connect over TCP and list the port \
    in spec.outbound.databasePorts (--database-port)";

const TO_ALLOW: &str = "If the calls are safe to repeat, set spec.outbound.direct to Allow \
    (--outbound-direct allow), which takes a switch to a new app version";

/// The ways on, given for each destination whether it is a database.
pub fn advice(databases: impl IntoIterator<Item = bool>, is_refused: bool) -> String {
    let kinds: Vec<_> = databases.into_iter().collect();
    let parts = [
        (kinds.contains(&false), IF_SERVICE),
        (kinds.contains(&true), IF_DATABASE),
    ];
    let parts = parts
        .into_iter()
        .filter_map(|(applies, it)| applies.then_some(it));
    let advice = parts.collect::<Vec<_>>().join("; ");
    if is_refused {
        format!("{advice}. {TO_ALLOW}")
    } else {
        advice
    }
}

/// How a message names a destination.
pub fn name(address: &str, is_database: bool) -> String {
    let kind = is_database.then_some("the shared database at ");
    format!("{}{}", kind.unwrap_or_default(), address.escape_debug())
}

/// What was refused, and why.
pub fn refusal(address: &str, is_database: bool) -> String {
    let name = name(address, is_database);
    format!("refused the app's connection to {name}: {WHY_REFUSED}")
}

/// Why an app with provided determinism does not become ready, although it listens.
pub const UNREACHED: &str = "neither the preloaded library nor the launcher reaches the app's \
    server, so it would have its own time and random numbers, and every replica would make each of \
    its calls to other services";

/// The ways on. A service can change neither field.
pub const IF_UNREACHED: &str = "start a Go or static program with the launcher (on Kubernetes, \
    spec.app.launcher: true and spec.app.command), and let scripts pass on LD_PRELOAD and \
    BYZANTINE_*; or, if the app is safe without them, set spec.app.determinism to Own \
    (--determinism own). A change of launcher or determinism needs a new service; an existing one \
    can switch with spec.outbound.direct: Allow (--outbound-direct allow)";
