//! `byz bench`: latency and throughput of a running service, beside the bare app.

mod bare;
mod load;
mod machine;
mod sample;
mod stages;
mod statuses;

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use bare::BareApp;
use byzantine_cli_base::output::{self, OutputFormat};
use byzantine_host::app::interruption::interruptible;
use clap::Args;
use http::HeaderMap;
use load::{Target, Throughput};
use machine::Machine;
use sample::Sample;
use serde_json::json;
use stages::{Breakdown, Totals};
use statuses::Statuses;

use crate::client::request::parse_headers;
use crate::error::CliError;
use crate::local::exchange::Exchange;
use crate::service::data::{self, ServiceRecord};

const NO_STAGES: &str = "No times by stage: the first replica did not order these requests, \
                         restarted, or runs an older release.";

/// Arguments of `byz bench`.
#[derive(Debug, Args)]
#[command(after_help = "\
The service must be running under `byz run`. Requests alternate between the service and a separate,
unreplicated instance of its app, so both are measured under the same conditions. A request to the
service counts once its response has arrived with a proof. These are real requests: what they write
stays in the service.

The unreplicated instance starts in a temporary view of the project and seed that the service
recorded, with the manifest's variables that all replicas share. It has none of the service's later
state, and its {replica} is the first unused number.

The mean latency of one client is divided into ordering, the app and certification, as timed by the
first replica. Other requests to its gateway during the run are included in these means. With
tentative execution, the part of the app's time before the commit counts as ordering.

{i} in a request is replaced by a unique number.

Examples:
  byz bench
  byz bench --request 'GET /accounts' -H 'Byzantine-Read: 1'
  byz bench --request 'POST /accounts {\"name\":\"a{i}\"}' --output json")]
pub(crate) struct BenchArguments {
    /// The data directory of `byz run` [default: the only one in .byzantine]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// The request: METHOD PATH [BODY]
    #[arg(long, default_value = "GET /", value_name = "REQUEST")]
    request: String,
    /// A request to send to both targets before measuring; may be repeated
    #[arg(long, value_name = "REQUEST")]
    setup: Vec<String>,
    /// A header field for every request, such as 'Authorization: Bearer …'; may be repeated.
    /// 'Byzantine-Read: 1' asks for unordered reads
    #[arg(short = 'H', long = "header", value_name = "NAME: VALUE")]
    headers: Vec<OsString>,
    /// The number of requests in the latency test, which uses one client; 10 to 1000000
    #[arg(long, default_value_t = 1000)]
    #[arg(value_parser = clap::value_parser!(u32).range(10..=1_000_000))]
    requests: u32,
    /// The number of clients in the throughput test; 1 to 4096
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..=4096))]
    clients: u32,
    /// The duration of the throughput test
    #[arg(long, default_value = "10s", value_name = "DURATION")]
    duration: humantime::Duration,
    /// The output format; text is a Markdown table
    #[arg(long, value_enum, default_value_t)]
    output: OutputFormat,
}

pub(crate) async fn execute(arguments: BenchArguments) -> Result<ExitCode, CliError> {
    let request = Exchange::parse(&arguments.request)?;
    let setup: Result<Vec<Exchange>, CliError> = arguments
        .setup
        .iter()
        .map(|text| Exchange::parse(text))
        .collect();
    let setup = setup?;
    let fields = fields(&arguments.headers)?;
    let directory = data::find(arguments.data.as_deref())?;
    let record = ServiceRecord::read(&directory)?;
    let unused_number = record.gateways().len();
    let service = Target::service(record.gateways(), fields.clone());
    let admin = record.admins().into_iter().next().unwrap_or_default();
    let measuring = async {
        let app = BareApp::start(&directory, &record.identity.command, unused_number).await?;
        let bare = Target::bare(app.port(), fields);
        let results = measure(&arguments, &setup, &request, &service, &admin, &bare).await;
        Ok::<_, CliError>((app, results))
    };
    let (app, results) = match interruptible(Box::pin(measuring)).await {
        Ok(measured) => measured?,
        Err(code) => return Ok(code),
    };
    app.stop().await;
    let results = results?;
    match arguments.output {
        OutputFormat::Text => output::print(results.markdown(&record)),
        OutputFormat::Json => output::print_json(&results.json(&record)),
    }
    Ok(ExitCode::SUCCESS)
}

/// Parses `-H`. With one key for all requests, the service would only repeat its first response.
fn fields(headers: &[OsString]) -> Result<HeaderMap, CliError> {
    let fields = parse_headers(headers)?;
    let mut generated = ["Idempotency-Key", "Content-Length", "Transfer-Encoding"].into_iter();
    match generated.find(|name| fields.contains_key(*name)) {
        None => Ok(fields),
        Some(name) => Err(CliError::Option {
            option: "--header",
            given: name.to_owned(),
            why: "byz bench sets the key and the length of each request".to_owned(),
            next: "remove this header".to_owned(),
        }),
    }
}

struct Results {
    request: String,
    service: Sample,
    bare: Sample,
    stages: Option<Breakdown>,
    many: Throughput,
    many_bare: Throughput,
    clients: u32,
    /// The response statuses of the service, and of the bare app.
    statuses: [Statuses; 2],
    machine: Machine,
}

async fn measure(
    arguments: &BenchArguments,
    setup: &[Exchange],
    request: &Exchange,
    service: &Target,
    admin: &str,
    bare: &Target,
) -> Result<Results, CliError> {
    for exchange in setup {
        service.send(exchange, 0).await?;
        bare.send(exchange, 0).await?;
        checked_statuses(exchange, service, bare).await;
    }
    let (mut through, mut straight) = (Vec::new(), Vec::new());
    // The first ones open connections and fill caches.
    let warm_up = arguments.requests / 10;
    let mut before = None;
    for number in 0..warm_up + arguments.requests {
        if number == warm_up {
            before = Totals::fetch(admin).await;
        }
        let (ours, theirs) = (
            service.send(request, 0).await?,
            bare.send(request, 0).await?,
        );
        if number >= warm_up {
            through.push(ours);
            straight.push(theirs);
        }
    }
    let through = Sample::new(through);
    let totals = before.zip(Totals::fetch(admin).await);
    let duration: Duration = arguments.duration.into();
    Ok(Results {
        request: arguments.request.clone(),
        stages: totals.and_then(|(before, after)| Breakdown::between(before, after, &through)),
        service: through,
        bare: Sample::new(straight),
        many: load::throughput(service, request, arguments.clients, duration).await,
        many_bare: load::throughput(bare, request, arguments.clients, duration).await,
        clients: arguments.clients,
        statuses: checked_statuses(request, service, bare).await,
        machine: Machine::here(),
    })
}

/// Takes the statuses that `request` got from both targets, and warns of errors among them.
async fn checked_statuses(request: &Exchange, service: &Target, bare: &Target) -> [Statuses; 2] {
    let (service, bare) = (service.take_statuses().await, bare.take_statuses().await);
    if service.has_errors() || bare.has_errors() {
        output::warn(format_args!(
            "{request} got error responses: {service} from the service, and {bare} from the bare \
             app\n  next: check the request; -H adds a header, and --setup creates state in both"
        ));
    }
    [service, bare]
}

impl Results {
    fn ratio(&self) -> f64 {
        self.service.median().as_secs_f64() / self.bare.median().as_secs_f64().max(f64::EPSILON)
    }

    fn markdown(&self, record: &ServiceRecord) -> String {
        let identity = &record.identity;
        format!(
            "`{}` on {} replicas of {} (f = {}), app state {}, {} requests by one client\n\n\
             | one client | p50 ms | p99 ms | max ms |\n|---|---:|---:|---:|\n{}\n{}\n\n\
             p50 is {:.1} times that of the bare app.\n\n\
             | {} | requests/s | p50 ms | p99 ms | max ms | failed |\n\
             |---|---:|---:|---:|---:|---:|\n{}\n{}\n\n{}\n\n\
             Statuses: {} through Byzantine; {} from the bare app.\n\n{}",
            self.request,
            identity.replicas,
            identity.name,
            identity.fault_tolerance,
            identity.state,
            self.service.count(),
            latency_row("through Byzantine", &self.service),
            latency_row("the bare app", &self.bare),
            self.ratio(),
            output::counted(self.clients.into(), "client", "clients"),
            throughput_row("through Byzantine", &self.many),
            throughput_row("the bare app, one at a time", &self.many_bare),
            self.stages
                .as_ref()
                .map_or(NO_STAGES.to_owned(), Breakdown::markdown),
            self.statuses[0],
            self.statuses[1],
            self.machine,
        )
    }

    fn json(&self, record: &ServiceRecord) -> serde_json::Value {
        json!({
            "request": self.request,
            "replicas": record.identity.replicas,
            "faultTolerance": record.identity.fault_tolerance,
            "oneClient": {
                "service": self.service.to_json(),
                "bareApp": self.bare.to_json(),
                "medianRatio": self.ratio(),
                "stages": self.stages.as_ref().map(Breakdown::to_json),
            },
            "manyClients": {
                "clients": self.clients,
                "service": self.many.to_json(),
                "bareApp": self.many_bare.to_json(),
            },
            "statuses": {
                "service": self.statuses[0],
                "bareApp": self.statuses[1],
            },
            "machine": self.machine,
        })
    }
}

fn latency_row(name: &str, sample: &Sample) -> String {
    let [median, high, largest] = sample.in_milliseconds();
    format!("| {name} | {median:.2} | {high:.2} | {largest:.2} |")
}

fn throughput_row(name: &str, of: &Throughput) -> String {
    let [median, high, largest] = of.latency.in_milliseconds();
    format!(
        "| {name} | {:.0} | {median:.2} | {high:.2} | {largest:.2} | {} |",
        of.per_second(),
        of.failed
    )
}
