//! What `byz` advises about an app that connects to other services.

macro_rules! advice {
    ($before:literal, $after:literal) => {
        concat!(
            $before,
            "list the service in spec.outbound.upstreams of a manifest, and the calling requests in \
             spec.outbound.paths, so that a relay makes each call once; for slow or bulk calls, use \
             a worker outside the service",
            $after
        )
    };
}

/// For a destination that replays reach.
pub(crate) const IF_ALLOWED: &str = advice!(
    "",
    ". Or keep replays away with --outbound-replays block. If it is the replica's own database, \
     name its port with --database-port"
);

/// For a destination that starts and replays cannot reach.
pub(crate) const IF_BLOCKED: &str = advice!(
    "if the app needs that connection to respond to a write, ",
    ". Or use --outbound-replays allow if it is safe to repeat. If it is the replica's own \
     database, name its port with --database-port"
);
