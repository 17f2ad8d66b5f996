//! A cron expression, a flag's line and a tick are read back, ticks lie where the expression says, and a job's path
//! is reserved in any spelling.

use byzantine_proof::{Cron, Schedule, Tick};

/// A moment in 2027.
const NOW: u64 = 1_798_772_412_345;

pub(super) fn check(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    if let Some(tick) = Tick::parse(&text) {
        assert_eq!(tick.to_string(), text);
    }
    if let Ok(line) = text.parse::<byzantine_resource::Schedule>() {
        assert_eq!(line.to_string().parse(), Ok(line));
    }
    if let Ok(cron) = Cron::parse(&text) {
        assert_eq!(Cron::parse(cron.as_str()).as_ref(), Ok(&cron));
        let (latest, next) = cron.latest(NOW).zip(cron.next(NOW)).expect("it has ticks");
        assert!(latest <= NOW && NOW < next && next.is_multiple_of(60_000));
        assert_eq!(cron.next(latest), Some(next));
        assert_eq!(cron.latest(next - 1), Some(latest));
    }
    let job = |path| Schedule::new("job", Cron::parse("0 3 * * *")?, path);
    let known = job("/jobs/invoices").expect("it is valid");
    assert_eq!(
        known.reserves(&text),
        known.reserves(&text.to_ascii_uppercase())
    );
    assert!(known.reserves(&format!("/jobs/invoices/{text}")));
    if let Ok(own) = job(&text) {
        assert!(own.reserves(&text) && own.reserves(&text.replace('/', "//")));
    }
}
