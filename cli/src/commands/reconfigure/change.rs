//! The options that describe a change, and the successor that they give.

use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

use byzantine_cli_base::files;
use byzantine_cli_base::output::instant::milliseconds;
use byzantine_proof::{
    Change, Configuration, Handover, HttpSettings, Member, Membership, ReplicaId, Seat, Switch,
    is_version_label,
};
use byzantine_resource::{
    Application, ByzantineService, DurationText, MAX_FAULTS, MAX_REPLICAS, Schedule,
};
use clap::{Args, ValueEnum, value_parser};

use super::IncompleteCopy;
use crate::error::CliError;
use crate::local::error::ReconfigurationError;
use crate::local::manifest;
use crate::local::reconfiguration::{
    Local, change_of_schedules, invalid_outcalls, next_membership, refusal, replica_id,
};
use crate::service::data::Size;

const MEMBERS: &str = "Members";
const HTTP: &str = "HTTP settings";
const SCHEDULES: &str = "Schedules";
const OUTCALLS: &str = "Outcalls";
const APP: &str = "App version";

/// What a successor changes.
#[derive(Debug, Args)]
pub(super) struct ChangeArguments {
    /// Give number I to a new replica, which starts without data; may be repeated
    #[arg(long, value_name = "I[=KEYS]", help_heading = MEMBERS)]
    replace: Vec<Numbered>,
    /// Give replica I new keys; may be repeated; `all` means every replica of `byz run`
    #[arg(long, value_name = "I[=KEYS]", help_heading = MEMBERS)]
    rotate: Vec<Numbered>,
    /// Add a member with the next free number; may be repeated
    #[arg(long, value_name = "KEYS", help_heading = MEMBERS)]
    add: Vec<PathBuf>,
    /// The number of members, 4 to 22; the highest numbers leave [default: 3f+1 with --faults]
    #[arg(long, value_name = "N", help_heading = MEMBERS)]
    #[arg(value_parser = value_parser!(u32).range(4..=i64::from(MAX_REPLICAS)))]
    replicas: Option<u32>,
    /// The number of faulty members to tolerate, f; 1 to 7
    #[arg(long, value_name = "F", help_heading = MEMBERS)]
    #[arg(value_parser = value_parser!(u32).range(1..=i64::from(MAX_FAULTS)))]
    faults: Option<u32>,
    /// The number of signatures in a proof, k [default: a quorum, if n or f changes]
    #[arg(long, value_name = "K", help_heading = MEMBERS)]
    reply_quorum: Option<u8>,
    /// The peer address of replica I; required for an added member; may be repeated
    #[arg(long, value_name = "I=HOST:PORT", help_heading = MEMBERS)]
    address: Vec<Numbered>,
    /// The size limit of request and response bodies, such as 500MB
    #[arg(long, visible_alias = "max-body", value_name = "SIZE", help_heading = HTTP)]
    #[arg(value_parser = crate::local::byte_size::parse)]
    max_body_bytes: Option<u64>,
    /// How long an Idempotency-Key is remembered, such as 2h
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration, help_heading = HTTP)]
    key_retention: Option<Duration>,
    /// All request headers to remove, separated by commas; '' for none
    #[arg(long, value_name = "NAMES", help_heading = HTTP)]
    drop_request_headers: Option<String>,
    /// All response headers to remove, separated by commas; '' for none
    #[arg(long, value_name = "NAMES", help_heading = HTTP)]
    drop_response_headers: Option<String>,
    /// All hosts by which clients reach the service, separated by commas; '' for the default
    #[arg(long, value_name = "HOSTS", help_heading = HTTP)]
    hosts: Option<String>,
    /// Whether replicas verify client signatures
    #[arg(long, value_name = "SETTING", value_parser = ["on", "off"], help_heading = HTTP)]
    client_signatures: Option<String>,
    /// The least behavior version, 1 to 9; the replicas adopt the latest one without it
    #[arg(long, value_name = "N", help_heading = HTTP)]
    #[arg(value_parser = value_parser!(u32).range(1..=i64::from(HttpSettings::LATEST_BEHAVIOR)))]
    behavior: Option<u32>,
    /// A job, as 'NAME=CRON [METHOD] PATH [DEADLINE]' in UTC; repeat it for all jobs, since any
    /// other is removed
    #[arg(long = "schedule", value_name = "JOB", help_heading = SCHEDULES)]
    #[allow(rustdoc::broken_intra_doc_links, reason = "it is a help text")]
    schedules: Vec<Schedule>,
    /// Remove all schedules
    #[arg(long, conflicts_with = "schedules", help_heading = SCHEDULES)]
    no_schedules: bool,
    /// Take the calling paths, the upstreams' names and the relay's key from spec.outbound of this
    /// manifest; `byz run` applies its own at each start
    #[arg(long, value_name = "MANIFEST", help_heading = OUTCALLS)]
    outcalls: Option<PathBuf>,
    /// Allow no more outcalls
    #[arg(long, conflicts_with = "outcalls", help_heading = OUTCALLS)]
    no_outcalls: bool,
    /// Switch to the app version with this label, which no earlier attempt has used
    #[arg(long, value_name = "LABEL", value_parser = label, requires = "handover", help_heading = APP)]
    app_version: Option<String>,
    /// How the new version gets the state
    #[arg(long, value_enum, requires = "app_version", help_heading = APP)]
    handover: Option<HandoverOption>,
    /// How long the service may pause before it returns to the old version
    #[arg(long, value_name = "TIME", default_value = "2m", help_heading = APP)]
    #[arg(value_parser = humantime::parse_duration, requires = "app_version")]
    max_pause: Duration,
}

/// `--handover`.
#[derive(Debug, Clone, Copy, ValueEnum)]
enum HandoverOption {
    /// The app is stateless
    Nothing,
    /// It loads the old version's snapshot
    Snapshot,
    /// It executes every earlier request again
    Replay,
}

/// `I`, `I=VALUE` or `all`.
#[derive(Debug, Clone)]
struct Numbered {
    /// `None` stands for all members.
    replica: Option<u8>,
    value: Option<String>,
}

impl FromStr for Numbered {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (number, value) = match text.split_once('=') {
            Some((number, value)) => (number, Some(value.to_owned())),
            None => (text, None),
        };
        let replica = (text != "all").then(|| number.trim_start_matches('r').parse());
        let replica = replica.transpose();
        let replica = replica.map_err(|_| format!("`{number}` is not a replica number"))?;
        Ok(Self { replica, value })
    }
}

impl ChangeArguments {
    /// Checks that exactly one kind of change is given, and warns about surprising schedules.
    pub(super) fn check(&self) -> Result<(), CliError> {
        let warnings = self.schedules.iter().filter_map(Schedule::warning);
        warnings.for_each(byzantine_cli_base::output::warn);
        let members = self.changes_members() || !self.address.is_empty();
        let kinds = [
            members,
            self.changes_http(),
            self.changes_schedules(),
            self.no_outcalls || self.outcalls.is_some(),
            self.app_version.is_some(),
        ];
        let (problem, next) = match kinds.into_iter().filter(|given| *given).count() {
            1 => return Ok(()),
            0 => (
                "no change is given",
                "add an option such as --replace 2 or --max-body-bytes 500MB; --help lists all",
            ),
            _ => (
                "one step changes either the members, the HTTP settings, the schedules, the outcalls or the app's version",
                "make one change at a time",
            ),
        };
        let problem = problem.to_owned();
        Err(CliError::Usage { problem, next })
    }

    /// The configuration that makes this change. `local` generates the keys that are not given.
    pub(super) fn successor(
        &self,
        current: &Configuration,
        local: Option<&Local>,
    ) -> Result<Configuration, CliError> {
        let change = if let Some(switch) = self.switch() {
            Change::Pause(switch)
        } else if self.changes_http() {
            Change::Http(self.http(current.http())?)
        } else if self.changes_schedules() {
            change_of_schedules(&self.schedules)?
        } else if let Some(file) = &self.outcalls {
            change_of_outcalls(file)?
        } else if self.no_outcalls {
            Change::Outcalls(None)
        } else if self.changes_members() {
            self.members(current, local)?
        } else {
            Change::Addresses(self.addressed(current.seats().to_vec())?)
        };
        let next = current.successor(change);
        Ok(next.map_err(ReconfigurationError::Succession)?)
    }

    /// Whether it asks only for a behavior version that the service has reached.
    pub(super) fn is_adopted(&self, current: &Configuration) -> bool {
        let is_same = |it: HttpSettings| it.normalized() == *current.http();
        self.behavior.is_some() && self.http(current.http()).is_ok_and(is_same)
    }

    fn changes_members(&self) -> bool {
        !(self.replace.is_empty() && self.rotate.is_empty() && self.add.is_empty())
            || self.replicas.or(self.faults).is_some()
            || self.reply_quorum.is_some()
    }

    fn changes_schedules(&self) -> bool {
        self.no_schedules || !self.schedules.is_empty()
    }

    fn changes_http(&self) -> bool {
        let lists = [
            &self.drop_request_headers,
            &self.drop_response_headers,
            &self.hosts,
        ];
        lists.into_iter().any(Option::is_some)
            || self.max_body_bytes.is_some()
            || self.key_retention.is_some()
            || self.behavior.is_some()
            || self.client_signatures.is_some()
    }

    fn switch(&self) -> Option<Switch> {
        Some(Switch {
            version: self.app_version.clone()?,
            handover: match self.handover? {
                HandoverOption::Nothing => Handover::Nothing,
                HandoverOption::Snapshot => Handover::Snapshot,
                HandoverOption::Replay => Handover::Replay,
            },
            max_pause_ms: milliseconds(self.max_pause),
        })
    }

    fn http(&self, current: &HttpSettings) -> Result<HttpSettings, CliError> {
        let list = |given: &Option<String>, current: &[String]| match given {
            None => current.to_vec(),
            Some(text) => {
                let items = text.split([',', ' ']).filter(|item| !item.is_empty());
                items.map(str::to_ascii_lowercase).collect()
            }
        };
        let retention = self.key_retention.map(milliseconds);
        let signs = self.client_signatures.as_ref().map(|it| it == "on");
        let settings = HttpSettings {
            behavior: byzantine_behavior::adopted(current.behavior, self.behavior),
            max_body_bytes: self.max_body_bytes.unwrap_or(current.max_body_bytes),
            key_retention_ms: retention.unwrap_or(current.key_retention_ms),
            drop_request_headers: list(&self.drop_request_headers, &current.drop_request_headers),
            drop_response_headers: list(
                &self.drop_response_headers,
                &current.drop_response_headers,
            ),
            hosts: list(&self.hosts, &current.hosts),
            client_signatures: signs.unwrap_or(current.client_signatures),
        };
        check_http(&settings).map(|()| settings)
    }

    fn members(&self, current: &Configuration, local: Option<&Local>) -> Result<Change, CliError> {
        let size = self.size(current.membership());
        let mut members = current.membership().members().to_vec();
        let mut seats = current.seats().to_vec();
        members.truncate(size.replicas);
        for file in &self.add {
            members.push(read_keys(replica_id(members.len()), file)?);
        }
        let staying = current.membership().n().min(size.replicas);
        for (option, given) in [("--replace", &self.replace), ("--rotate", &self.rotate)] {
            let is_new = option == "--replace";
            for (replica, file) in expand(option, given, staying)? {
                members[replica] = match (file, local) {
                    (Some(file), _) => read_keys(replica_id(replica), Path::new(file))?,
                    (None, Some(local)) if is_new => local.joining_keys(replica_id(replica))?,
                    (None, Some(local)) => local.rotated_keys(replica_id(replica))?,
                    (None, None) => return Err(keys_missing(option, replica)),
                };
                if members[replica] == current.membership().members()[replica] {
                    let why = format!("replica {replica} already has these keys");
                    let next = "wait until it has adopted its last change, then generate new keys";
                    return Err(refusal(why, next));
                }
                seats[replica].incarnation += u64::from(is_new);
            }
        }
        let membership = next_membership(current, members, size, local)?;
        seats.resize(size.replicas, Seat::default());
        let seats = self.addressed(seats)?;
        let unaddressed = (staying..size.replicas).find(|added| seats[*added].address.is_none());
        if let Some(added) = unaddressed.filter(|_| local.is_none()) {
            let next = format!("add --address {added}=HOST:PORT");
            return Err(refusal(format!("replica {added} has no address"), next));
        }
        let before = current.membership();
        if membership.members() == before.members() && size == Size::of(before) {
            return Ok(Change::Addresses(seats));
        }
        Ok(Change::Members(membership, seats))
    }

    fn size(&self, current: &Membership) -> Size {
        let before = Size::of(current);
        let faults = self.faults.map_or(before.faults, |given| given as usize);
        let replicas = match self.replicas {
            Some(given) => given as usize,
            None if self.add.is_empty() && faults != before.faults => 3 * faults + 1,
            None => before.replicas + self.add.len(),
        };
        let default = if (replicas, faults) == (before.replicas, before.faults) {
            before.reply_quorum
        } else {
            (replicas + faults + 1).div_ceil(2)
        };
        Size {
            replicas,
            faults,
            reply_quorum: self.reply_quorum.map_or(default, usize::from),
        }
    }

    fn addressed(&self, mut seats: Vec<Seat>) -> Result<Vec<Seat>, CliError> {
        for (replica, address) in expand("--address", &self.address, seats.len())? {
            let has_port = |it: &&str| {
                let port = it.rsplit_once(':').map(|(_, port)| port.parse::<u16>());
                !it.contains('/') && matches!(port, Some(Ok(1..)))
            };
            let address = address.filter(has_port).ok_or_else(|| CliError::Option {
                option: "--address",
                given: format!("{replica}={}", address.unwrap_or_default()),
                why: "it is not a host and a port".to_owned(),
                next: format!("write --address {replica}=HOST:PORT, with the peer port"),
            })?;
            seats[replica].address = Some(address.to_owned());
        }
        Ok(seats)
    }
}

fn change_of_outcalls(file: &Path) -> Result<Change, CliError> {
    let service = manifest::read(file, None)?;
    let outbound = &service.spec.outbound;
    let lacks = |what, next| CliError::Usage {
        problem: format!("{} has no spec.outbound.{what}", file.display()),
        next,
    };
    if outbound.upstreams.is_empty() {
        return Err(lacks("upstreams", "list them, or use --no-outcalls"));
    }
    let next = "add its address, and the publicKey that `byz keygen --relay FILE` prints";
    let key = outbound
        .relay
        .as_ref()
        .and_then(byzantine_resource::Relay::key);
    let agreed = outbound.agreed(key.ok_or_else(|| lacks("relay", next))?);
    let agreed = agreed.map_err(|it| invalid_outcalls(&it))?;
    Ok(Change::Outcalls(agreed.map(Box::new)))
}

/// Applies the manifest's rules, so that no sidecar is given settings that it cannot use.
pub(super) fn check_http(settings: &HttpSettings) -> Result<(), CliError> {
    let mut service = ByzantineService::new("service".to_owned(), Application::new("local"));
    let http = &mut service.spec.http;
    http.max_body_bytes = settings.max_body_bytes;
    http.key_retention = DurationText::new(format!("{}s", settings.key_retention_ms / 1000));
    http.drop_request_headers
        .clone_from(&settings.drop_request_headers);
    http.drop_response_headers
        .clone_from(&settings.drop_response_headers);
    http.hosts.clone_from(&settings.hosts);
    http.client_signatures = settings.client_signatures;
    let Some(problem) = service.problems().into_iter().next() else {
        return Ok(());
    };
    let field = problem.path.trim_start_matches("spec.");
    let why = format!("{field} is {}: {}", problem.given, problem.why);
    Err(refusal(why, problem.next_step))
}

/// Each replica number that an option names, with its value.
fn expand<'a>(
    option: &'static str,
    given: &'a [Numbered],
    count: usize,
) -> Result<Vec<(usize, Option<&'a str>)>, CliError> {
    let mut all = Vec::new();
    for Numbered { replica, value } in given {
        let numbers = replica.map_or(0..count, |it| usize::from(it)..usize::from(it) + 1);
        for number in numbers {
            if number >= count || all.iter().any(|(earlier, _)| *earlier == number) {
                return Err(CliError::Option {
                    option,
                    given: number.to_string(),
                    why: format!("the numbers are 0 to {}, and each is given once", count - 1),
                    next: "check the replica's number".to_owned(),
                });
            }
            all.push((number, value.as_deref()));
        }
    }
    Ok(all)
}

fn read_keys(id: ReplicaId, file: &Path) -> Result<Member, CliError> {
    Ok(
        Member::from_bytes(id, &files::read(file)?).map_err(|source| IncompleteCopy {
            path: file.to_owned(),
            what: "the public keys of a replica",
            command: "byz keygen",
            source,
        })?,
    )
}

fn keys_missing(option: &'static str, replica: usize) -> CliError {
    CliError::Option {
        option,
        given: replica.to_string(),
        why: "the new public keys are missing".to_owned(),
        next: format!("write {option} {replica}=FILE, with the output of `byz keygen` in FILE"),
    }
}

fn label(text: &str) -> Result<String, &'static str> {
    let label = is_version_label(text).then(|| text.to_owned());
    label.ok_or("use up to 63 lowercase letters, digits, hyphens and dots, such as v2")
}

#[cfg(test)]
mod tests {
    use byzantine_proof::SecretKey;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_proposal_takes_the_outcalls_and_the_key_from_a_manifest() {
        let (file, key) = (
            tempfile::NamedTempFile::new().unwrap(),
            SecretKey::from_seed(&[7; 32]).public_key(),
        );
        let mut manifest = json!({
            "apiVersion": "byzantine.dev/v1alpha1", "kind": "ByzantineService",
            "metadata": {"name": "shop"},
            "spec": {"app": {"image": "shop"}, "outbound": {
                "paths": ["/pay"],
                "upstreams": [{"name": "mail", "env": "MAIL_URL", "url": "https://mail.example"}],
            }},
        });
        std::fs::write(&file, manifest.to_string()).unwrap();
        let refusal = change_of_outcalls(file.path()).unwrap_err().to_string();
        assert!(refusal.contains("byz keygen --relay"), "{refusal}");

        let relay = json!({"address": "relay:15084", "publicKey": key.to_base64()});
        manifest["spec"]["outbound"]["relay"] = relay;
        std::fs::write(&file, manifest.to_string()).unwrap();
        let agreed = byzantine_proof::Outcalls::new(key, vec!["/pay".into()], vec!["mail".into()]);
        let expected = Change::Outcalls(Some(Box::new(agreed.unwrap())));
        assert_eq!(change_of_outcalls(file.path()).unwrap(), expected);
    }
}
