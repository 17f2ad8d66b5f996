//! One module for each thing that the doctor looks for.

pub(super) mod agreed_timing;
pub(super) mod concurrent_clients;
pub(super) mod counters;
pub(super) mod crash_safety;
pub(super) mod differing_files;
pub(super) mod history;
pub(super) mod logs;
pub(super) mod other_services;
pub(super) mod outcalls;
pub(super) mod outside_files;
pub(super) mod preloaded_library;
pub(super) mod random_sources;
pub(super) mod readers;
pub(super) mod reads_by_post;
pub(super) mod rejected_host;
pub(super) mod replay;
pub(super) mod restart_point;
pub(super) mod reused_connections;
pub(super) mod slow_requests;
pub(super) mod snapshots;
pub(super) mod state_type;
pub(super) mod timers;
pub(super) mod two_instances;
pub(super) mod unordered_paths;
pub(super) mod warm_up;
