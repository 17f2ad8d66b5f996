//! What a successor changes, in words.

use std::time::Duration;

use byzantine_proof::{Configuration, HttpSettings, Member, Membership, Outcalls, Schedules};

/// A heading, one line for each difference, and the digest that administrators compare.
pub(crate) fn describe(current: &Configuration, next: &Configuration) -> String {
    let (before, after) = (current.membership(), next.membership());
    let mut lines = vec![format!(
        "{}: configuration {} -> {}",
        before.service(),
        current.number(),
        next.number()
    )];
    lines.extend(changed(sizes(before), sizes(after)));
    lines.extend(members(current, next));
    lines.extend(changed(http(current.http()), http(next.http())));
    lines.extend(schedules(current.schedules(), next.schedules()));
    lines.extend(changed(
        outcalls(current.outcalls()),
        outcalls(next.outcalls()),
    ));
    if let Some(switch) = next.switch() {
        let (old, new, by) = (current.app(), &switch.version, switch.handover.as_str());
        let pause = duration(switch.max_pause_ms);
        lines.push(format!(
            "app version: {old} -> {new} (handover: {by}; pause: at most {pause})"
        ));
    }
    lines.push(format!("digest: {}", next.digest()));
    lines.join("\n  ")
}

fn members(current: &Configuration, next: &Configuration) -> Vec<String> {
    let (before, after) = (current.membership().members(), next.membership().members());
    let mut lines = Vec::new();
    for number in 0..before.len().max(after.len()) {
        match (before.get(number), after.get(number)) {
            (_, None) => lines.push(format!("replica {number} leaves")),
            (None, Some(new)) => lines.push(format!("replica {number} joins{}", keys(new))),
            (Some(_), Some(new)) if !current.keeps(new.id, next) => {
                lines.push(format!("replica {number} is replaced{}", keys(new)));
            }
            (Some(old), Some(new)) if old != new => {
                lines.push(format!("replica {number} gets new keys{}", keys(new)));
            }
            _ => {}
        }
        let address = |it: &Configuration| it.seats().get(number)?.address.clone();
        if number < after.len() && address(current) != address(next) {
            let address = address(next).unwrap_or_else(|| "its entry in `peers`".to_owned());
            lines.push(format!("replica {number} is reached at {address}"));
        }
    }
    lines
}

fn schedules(before: &Schedules, after: &Schedules) -> Vec<String> {
    let removed = before.iter().filter(|it| after.get(it.name()).is_none());
    let removed = removed.map(|it| format!("schedule {} is removed", it.name()));
    let set = after.iter().filter(|it| before.get(it.name()) != Some(*it));
    let set = set.map(|it| {
        let (name, method, path, cron) = (it.name(), it.method(), it.path(), it.cron());
        let deadline = duration(it.deadline_ms());
        format!("schedule {name}: {method} {path} at \"{cron}\" in UTC, within {deadline}")
    });
    removed.chain(set).collect()
}

/// In the layout of `byz keygen`, for comparison with its output.
fn keys(member: &Member) -> String {
    let named = [
        ("vote", member.vote),
        ("cosigner", member.cosigner),
        ("link", member.link),
    ];
    let lines = named.map(|(name, key)| format!("\n    {name:<9} {}", key.to_base64()));
    lines.concat()
}

fn sizes(membership: &Membership) -> [(&'static str, String); 4] {
    [
        ("epoch", membership.epoch().to_string()),
        ("members", membership.n().to_string()),
        ("tolerated faults", membership.f().to_string()),
        (
            "signatures per proof",
            membership.reply_quorum().to_string(),
        ),
    ]
}

fn http(settings: &HttpSettings) -> [(&'static str, String); 7] {
    [
        ("HTTP behavior", settings.behavior.to_string()),
        ("maxBodyBytes", settings.max_body_bytes.to_string()),
        ("keyRetention", duration(settings.key_retention_ms)),
        ("dropRequestHeaders", list(&settings.drop_request_headers)),
        ("dropResponseHeaders", list(&settings.drop_response_headers)),
        ("hosts", list(&settings.hosts)),
        ("clientSignatures", settings.client_signatures.to_string()),
    ]
}

fn outcalls(settings: Option<&Outcalls>) -> [(&'static str, String); 3] {
    let key = settings.map_or_else(|| "none".to_owned(), |it| it.relay().to_base64());
    [
        ("calling paths", list(settings.map_or(&[], Outcalls::paths))),
        ("upstreams", list(settings.map_or(&[], Outcalls::upstreams))),
        ("relay key", key),
    ]
}

fn list(items: &[String]) -> String {
    format!("[{}]", items.join(", "))
}

fn changed<const N: usize>(
    before: [(&'static str, String); N],
    after: [(&'static str, String); N],
) -> impl Iterator<Item = String> {
    let different = before
        .into_iter()
        .zip(after)
        .filter(|(old, new)| old != new);
    different.map(|((name, old), (_, new))| format!("{name}: {old} -> {new}"))
}

fn duration(milliseconds: u64) -> String {
    humantime::format_duration(Duration::from_millis(milliseconds)).to_string()
}
