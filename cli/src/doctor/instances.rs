//! Two instances of a program, asked the same one after the other.

use std::path::Path;
use std::time::Duration;

use byzantine_determinism::{Page, Secret, Start};
use byzantine_resource::Determinism;

use super::comparison::Answered;
use super::exchange::{Exchange, seed, time};
use crate::error::CliError;
use crate::http_client::HttpClient;
use crate::run::{Instance, TEMPORARY, Template, provided};

/// Longer than the second that most clocks show.
const PAUSE: Duration = Duration::from_millis(1100);

const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

/// Every request is sent so often to each instance: what is random may be equal once.
pub(super) const ROUNDS: usize = 3;

/// Asks both. The second is another process in another directory, more than a second later.
pub(super) async fn ask_two(
    template: &Template,
    determinism: Determinism,
    exchanges: &[Exchange],
) -> Result<[Vec<Answered>; 2], CliError> {
    let directory = tempfile::tempdir().map_err(|source| CliError::Runtime { source })?;
    let place = |number: usize| directory.path().join(number.to_string());
    let first = ask(template, determinism, 0, &place(0), exchanges).await?;
    tokio::time::sleep(PAUSE).await;
    let second = ask(template, determinism, 1, &place(1), exchanges).await?;
    Ok([first, second])
}

/// The answers of one instance: all requests, and again.
async fn ask(
    template: &Template,
    determinism: Determinism,
    number: usize,
    place: &Path,
    exchanges: &[Exchange],
) -> Result<Vec<Answered>, CliError> {
    std::fs::create_dir_all(place).map_err(|source| CliError::Runtime { source })?;
    let mut inputs = match determinism {
        Determinism::Own => None,
        Determinism::Provided => Some(Inputs::lay_out(place)?),
    };
    let variables = inputs.iter().flat_map(|inputs| inputs.variables.clone());
    let variables: Vec<_> = variables.collect();
    let instance = Instance::start(template, number, place, &variables).await?;
    let address = format!("http://127.0.0.1:{}", instance.port());
    let (client, mut answers) = (HttpClient::new(), Vec::new());
    let sent = exchanges.iter().cycle().take(ROUNDS * exchanges.len());
    for (ordinal, exchange) in (1..).zip(sent) {
        let request = exchange.stamped(&address, ordinal)?;
        inputs
            .as_mut()
            .map_or(Ok(()), |inputs| inputs.begin(ordinal))?;
        let answer = client.send(&request, ANSWER_TIMEOUT).await;
        answers.push(answer.map_err(|error| error.to_string()));
    }
    instance.stop().await;
    Ok(answers)
}

/// The time and randomness of one instance, as a sidecar would provide them.
struct Inputs {
    secret: Secret,
    page: Page,
    variables: Vec<(String, String)>,
}

impl Inputs {
    fn lay_out(place: &Path) -> Result<Self, CliError> {
        let failed = |source| CliError::Runtime { source };
        let (library, page) = (place.join("libbyzantine.so"), place.join("page"));
        // It guards nothing here, but must be the same for both.
        let secret = Secret::new([0; 32]);
        let (time, key) = (time(0), secret.start_key());
        byzantine_determinism::install(&library).map_err(failed)?;
        std::fs::create_dir_all(place.join(TEMPORARY)).map_err(failed)?;
        Ok(Self {
            page: Page::open(&page, &Start::Agreed { time, key }, ANSWER_TIMEOUT)
                .map_err(failed)?,
            variables: provided(&library, &page, &[]),
            secret,
        })
    }

    fn begin(&mut self, ordinal: u64) -> Result<(), CliError> {
        let key = self.secret.key(seed(ordinal).as_bytes());
        let begun = self.page.begin(time(ordinal), &key);
        begun.map_err(|source| CliError::Runtime { source })
    }
}
