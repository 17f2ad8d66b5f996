//! What `byz void`, `byz snapshot`, `byz recover --from-files` and `byz exec` run in a pod, since the
//! images have no shell.

use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use byzantine_config::{CommandResult, Config};
use byzantine_recovery::{Order, OrderKind};
use byzantine_store::orders::Orders;
use clap::Parser;

use super::tool::{exit_code, subcommand};

/// Store an order of the administrator, or print the result of the last `byz exec`. Only `byz` runs
/// this.
#[derive(Debug, Parser)]
struct Command {
    /// The order's arguments.
    arguments: Vec<String>,
    /// Approve files even if they lack an acknowledged write.
    #[arg(long)]
    accept_loss: bool,
    /// The sidecar's configuration.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Which replica this is, where all share one configuration.
    #[arg(long, value_name = "N")]
    replica: Option<u8>,
}

/// Runs the subcommand of an [`Order`], or `command-result`, if the process was started with it.
pub fn run_order_tool() -> Option<ExitCode> {
    if let Some(command) = subcommand::<Command>("command-result") {
        return Some(exit_code(
            "cannot print it: ",
            command.in_data(print_result),
        ));
    }
    let name = std::env::args_os().nth(1)?.into_string().ok()?;
    let kind = OrderKind::of_subcommand(&name)?;
    let command: Command = subcommand(&name)?;
    let order = Order::of_command(kind, &command.arguments.join(" "), command.accept_loss);
    let order = order.ok_or_else(|| {
        format!("the arguments of `{name}` are not valid; use the byz of the sidecar's release")
    });
    let given = order.and_then(|order| command.in_data(|data| Orders::of(data).give(order)));
    Some(exit_code("cannot record it: ", given))
}

impl Command {
    fn in_data(&self, act: impl FnOnce(&Path) -> io::Result<()>) -> Result<(), String> {
        let config = Config::load_for(&self.config, self.replica);
        let data = config.map_err(|error| error.to_string())?.data;
        act(&data).map_err(|error| format!("{}: {error}", data.display()))
    }
}

fn print_result(data: &Path) -> io::Result<()> {
    let copy = |mut file| io::copy(&mut file, &mut io::stdout()).map(drop);
    let file = std::fs::File::open(data.join(CommandResult::FILE));
    byzantine_files::ignore_missing(file.and_then(copy))
}
