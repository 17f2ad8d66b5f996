//! Where each subcommand and option stands in the help and in the reference.

/// Titles, and the names of their subcommands.
pub(super) const GROUPS: [(&str, &str); 4] = [
    ("Start", "run call status doctor check bench completions"),
    ("Verify", "policy proxy verify evidence audit"),
    (
        "Operate",
        "reconfigure replace relay snapshot void keygen migrate",
    ),
    (
        "Data and backups",
        "exec export purge online-backup verify-backup recover backup restore",
    ),
];

/// The options of one command, by their long names.
pub(super) struct Layout {
    pub(super) command: &'static str,
    /// The options that `-h` shows, each with a summary that replaces its help there, unless it is empty.
    pub(super) common: &'static [(&'static str, &'static str)],
    /// The headings of `--help`, and their options. An option can also have a `help_heading` of its own.
    pub(super) sections: &'static [(&'static str, &'static str)],
}

pub(super) const LAYOUTS: [Layout; 11] = [
    RUN, DOCTOR, CALL, PROXY, VERIFY, POLICY, AUDIT, RECOVER, EXPORT, PROPOSE, APPLY,
];

const RUN: Layout = Layout {
    command: "run",
    common: &[
        ("file", ""),
        ("name", "The service's name [default: the program's name]"),
        ("state", "Where the app keeps its state [default: memory]"),
        ("port", ""),
        (
            "health-path",
            "A path that returns 2xx once the app has started",
        ),
        (
            "faults",
            "How many faulty replicas to tolerate [default: 1]",
        ),
        ("fault", "Make replica I faulty, as in 2=wrong-answer"),
        ("data", ""),
        (
            "switch",
            "Switch the service to a changed command or project",
        ),
        (
            "fresh",
            "Delete the service's data and keys, and start anew",
        ),
    ],
    sections: &[
        ("Project", "project no-project link seed-dir view"),
        (
            ISOLATION.0,
            "own-ports own-pids shared-home shared-path no-shared-paths",
        ),
        (
            "Apps with --state directory",
            "crash-safe state-exclude state-logs stop-grace restart-every restart-at-most readers",
        ),
        (
            "Determinism and replay",
            "determinism agreed-timing replay read-path no-read-paths applied-path exact-snapshots \
             outbound-direct outbound-replays database-port",
        ),
        (
            "Requests",
            "host cors-origin max-body-bytes client-signatures read-only-path tentative-execution \
             connections schedule no-schedules",
        ),
        (
            "Replicas and their ledgers",
            "replicas history archive no-archive public-ledger",
        ),
        (
            "Changing a service",
            "reconfigure no-switch refuse-writes max-pause compare-path confirm-conversion secret-generation",
        ),
        ("Logs", "log-level quiet"),
    ],
};

const DOCTOR: Layout = Layout {
    command: "doctor",
    common: &[
        (
            "request",
            "A request to send, as METHOD PATH [BODY]; may be repeated",
        ),
        ("header", "A header for every request; may be repeated"),
        ("file", "The manifest, for the app's settings and upstreams"),
        (
            "record",
            "Save your own client's requests, and examine them",
        ),
        ("state", "Where the app keeps its state, as in `byz run`"),
        (
            "health-path",
            "A path that returns 2xx once the app has started",
        ),
        ("output", ""),
    ],
    sections: &[
        (
            "Requests",
            "recording port host unordered-path read-path drop-response-header max-body-bytes",
        ),
        (
            "The app",
            "name crash-safe readers read-only-path determinism agreed-timing connections \
             outbound-direct outbound-replays database-port",
        ),
        ("Project", "project no-project link seed-dir view"),
        ISOLATION,
        ("Durations", "pause idle timeout time-limit"),
    ],
};

const CALL: Layout = Layout {
    command: "call",
    common: &[
        POLICY_FILE,
        NAMESPACE,
        ("request", "The request method"),
        ("json", "A JSON body, or @FILE"),
        ("data-binary", "The request body, or @FILE"),
        ("header", "A request header; may be repeated"),
        ("key", "The Idempotency-Key, with which a retry is safe"),
        ("include", "Also print the status, headers and proof"),
        ("output-file", "Write the response to a file"),
    ],
    sections: &[
        (
            "Request",
            "head get data data-raw data-urlencode upload-file user user-agent cookie identity \
             unordered-reads",
        ),
        ("Output", "output dump-header fail fail-with-body raw quiet"),
        VERIFICATION,
        ("Time limits", "max-time timeout max-pause"),
        KUBERNETES,
    ],
};

const PROXY: Layout = Layout {
    command: "proxy",
    common: &[
        POLICY_FILE,
        NAMESPACE,
        ("data", ""),
        ("listen", ""),
        ("quiet", ""),
    ],
    sections: &[
        (
            "Requests",
            "identity unordered-reads timeout max-pause max-spool-bytes",
        ),
        VERIFICATION,
        KUBERNETES,
    ],
};

const VERIFY: Layout = Layout {
    command: "verify",
    common: &[POLICY_FILE, ("url", ""), ("max-age", ""), ("output", "")],
    sections: &[
        (
            "The request that the proof must match",
            "request header key json data-binary data data-raw data-urlencode upload-file user \
             user-agent cookie all-headers client",
        ),
        ("Proofs", "proof gateway epochs"),
    ],
};

const POLICY: Layout = Layout {
    command: "policy",
    common: &[NAMESPACE, ("data", ""), ("epoch", ""), ("compare", "")],
    sections: &[
        ("Offline verification", "proofs"),
        (
            "Accepting a recovery",
            "accept-recovery policy epochs checkpoint receipt",
        ),
        KUBERNETES,
    ],
};

const AUDIT: Layout = Layout {
    command: "audit",
    common: &[
        ("data", ""),
        ("replay", ""),
        ("membership", ""),
        ("output", ""),
    ],
    sections: &[
        ("Comparing logs", "checkpoint evidence"),
        ("The ledger to replay", "config archive accept-recovery"),
        (
            "The app to replay it on",
            "file name app-version timeout agreed-timing connections \
             outbound-direct outbound-replays database-port",
        ),
        (
            "Project",
            "recorded-base project no-project link seed-dir view",
        ),
        ISOLATION,
    ],
};

const EXPORT: Layout = Layout {
    command: "export",
    common: &[
        NAMESPACE,
        ("data", "The data directory of `byz run`"),
        ("no-snapshot", ""),
        ("backup", ""),
        (
            "identity",
            "The file of age-keygen that decrypts the backup",
        ),
        ("policy", "The trusted policy that verifies the backup"),
        ("output", ""),
    ],
    sections: &[
        ("Time limits", "timeout"),
        ("One sidecar", "config replica"),
        KUBERNETES,
    ],
};

const RECOVER: Layout = Layout {
    command: "recover",
    common: &[
        NAMESPACE,
        ("data", "The data directory of `byz run`"),
        ("backup", "Recover from this file of `byz online-backup`"),
        (
            "identity",
            "The file of age-keygen that decrypts the backup",
        ),
        ("policy", "The trusted policy that verifies the backup"),
        (
            "from-files",
            "Continue from the apps' files, if they or replays differ",
        ),
        ("yes", ""),
        ("accept-loss", ""),
    ],
    sections: &[
        ("Survivors", "without"),
        ("After a loss", "accept-repeated-randomness"),
        ("With --from-files", "replica digest timeout config"),
        ("Kubernetes", "context kubeconfig image scratch-on-nodes"),
    ],
};

const PROPOSE: Layout = Layout {
    command: "reconfigure propose",
    common: &[
        ("config", ""),
        ("data", ""),
        ("replace", ""),
        ("rotate", ""),
        ("faults", ""),
    ],
    sections: &[("The service", "replica admin")],
};

const APPLY: Layout = Layout {
    command: "reconfigure apply",
    common: &[
        ("data", ""),
        ("replace", ""),
        ("rotate", ""),
        ("faults", ""),
        ("no-wait", ""),
    ],
    sections: &[],
};

const POLICY_FILE: (&str, &str) = ("policy", "The trusted policy, from `byz policy`");

const NAMESPACE: (&str, &str) = (
    "namespace",
    "The namespace of NAME [default: the context's]",
);

const ISOLATION: (&str, &str) = (
    "Isolation of the app",
    "own-ports own-pids shared-home shared-path",
);

const KUBERNETES: (&str, &str) = ("Kubernetes", "context kubeconfig");

const VERIFICATION: (&str, &str) = (
    "Verification",
    "max-age checkpoint discard-checkpoint-after epochs",
);
