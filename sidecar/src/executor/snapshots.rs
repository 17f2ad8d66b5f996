//! Moves the app's state into and out of snapshots.

pub(super) mod io;
pub(super) mod restart_points;
pub(super) mod restore;
