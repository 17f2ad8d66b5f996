//! Reads `app.detail` of an earlier sidecar's status. New code reads [`byzantine_status::Cause`].

pub use byzantine_status::legacy::{
    awaits_body, awaits_restart_point, is_blocked, speaks_only_http2, stopped_write,
};
pub use byzantine_status::without_advice;
