//! The wallet as a library and as a process.

mod process;
mod state;
mod wallet_process;
