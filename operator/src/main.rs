//! `byzantine-operator`: looks after the services of a cluster.

use std::process::ExitCode;

use byzantine_operator::error::OperatorError;
use byzantine_operator::runtime::environment::Environment;
use byzantine_operator::runtime::program;
use tracing_subscriber::filter::LevelFilter;

#[tokio::main]
async fn main() -> ExitCode {
    let argument = std::env::args_os().nth(1).unwrap_or_default();
    if argument == "--version" || argument == "-V" {
        println!("byzantine-operator {}", byzantine_version::VERSION);
        return ExitCode::SUCCESS;
    }
    match begin().await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("byzantine-operator: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn begin() -> Result<(), OperatorError> {
    let environment = Environment::read(|name| std::env::var(name).ok())?;
    log(&environment);
    // Only the first installation counts; a library that came before chose the same.
    #[expect(deprecated, reason = "ring has no post-quantum key exchange")]
    let _ = rustls::crypto::ring::default_provider().install_default();
    program::run(environment).await
}

fn log(environment: &Environment) {
    let level = environment.log_level.parse().unwrap_or(LevelFilter::INFO);
    let subscriber = tracing_subscriber::fmt().with_max_level(level);
    if environment.log_json {
        subscriber.json().init();
    } else {
        subscriber.init();
    }
}
