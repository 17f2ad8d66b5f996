//! The demos of `cargo xtask demo`. Each asserts what it shows, so CI runs them as tests.

mod banks;
mod index;
mod narration;
mod wallet;

use clap::{Parser, Subcommand};

/// Runs the wallet on four replicas, kills one, and checks every proof.
#[derive(Parser)]
#[group(skip)]
#[command(
    bin_name = "cargo xtask demo",
    args_conflicts_with_subcommands = true,
    after_help = "`cargo xtask demo kind` runs the wallet on a kind cluster."
)]
struct Arguments {
    #[command(flatten)]
    wallet: wallet::Arguments,
    #[command(subcommand)]
    other: Option<Demo>,
}

#[derive(Subcommand)]
enum Demo {
    Banks(banks::Arguments),
    Index(index::Arguments),
}

fn main() {
    let Arguments { wallet, other } = Arguments::parse();
    let advice = match other {
        Some(_) => "",
        None => "\nThis must never happen: please report it.",
    };
    // A reader wants the message of a failed assertion, not its place in the source.
    std::panic::set_hook(Box::new(move |panic| {
        let what = panic.payload_as_str().unwrap_or("something went wrong");
        eprintln!("\nerror: {what}{advice}");
    }));
    match other {
        None => wallet::run(&wallet),
        Some(Demo::Banks(it)) => banks::run(&it),
        Some(Demo::Index(it)) => index::run(&it),
    }
}
