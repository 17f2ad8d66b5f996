//! The long form of the banks' settlement test: `cargo xtask settlement` builds and runs it.
//!
//! It sends 5,000 orders, 64 at a time, among three banks that each have a
//! faulty replica. Payers overdraw; receivers accept, reject, do both at once or let the order
//! expire; couriers drop, repeat, reorder and misdirect receipts; and one bank is killed every 230
//! orders. Every response must equal that of a model which shares no code with the bank. The sums
//! are checked every 50 orders, and at the end each order must have one outcome at all its banks,
//! and every wallet must equal the model's. `--seed` fixes the choices, but not the timing.

use std::num::NonZeroUsize;

use byzantine_adversary::Fault;
use byzantine_harness::banks::settlement::{FAULTS, Options, run};
use clap::Parser;

/// Sends random orders among three banks, each with a faulty replica, while couriers drop, repeat
/// and reorder receipts and bank V is killed. Checks every response and the sums of money.
#[derive(Parser)]
struct Arguments {
    /// The number of orders
    #[arg(long, default_value = "5000")]
    orders: NonZeroUsize,
    /// Decides the orders and what the couriers do
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The number of orders between two checks of the overall sum
    #[arg(long, default_value = "50", value_name = "ORDERS")]
    check_every: NonZeroUsize,
    /// The number of orders between two kills of all processes of V
    #[arg(long, default_value = "230", value_name = "ORDERS")]
    kill_every: NonZeroUsize,
    /// The fault of one replica of each bank
    #[arg(long, num_args = 3, value_names = ["A", "V", "B"], default_values_t = FAULTS)]
    faults: Vec<Fault>,
}

#[tokio::main]
async fn main() {
    let arguments = Arguments::parse();
    let faults = std::array::from_fn(|bank| arguments.faults[bank]);
    let (orders, seed, [a, v, b]) = (arguments.orders.get(), arguments.seed, faults);
    println!("{orders} orders with seed {seed}; faults: {a} at A, {v} at V, {b} at B");
    let options = Options {
        orders,
        seed,
        check_every: arguments.check_every.get(),
        kill_every: arguments.kill_every.get(),
        faults,
    };
    for (event, count) in run(options).await {
        println!("{count:>8}  {event}");
    }
    println!("passed: no escrow is left, and every wallet and order equals the model's");
}
