//! What the authors of cron expressions are told.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use byzantine_proof::Cron;
use byzantine_resource::{Application, ByzantineService, Schedule};

fn flag(cron: &str) -> Result<Schedule, String> {
    format!("job={cron} /job").parse()
}

#[test]
fn a_flag_and_a_manifest_name_the_mistake() {
    for (cron, cause) in [
        ("0 22-2 * * *", "two ranges: `22-23,0-2`"),
        ("0 3 * * fri-mon", "two ranges: `5-6,0-1`"),
        ("0 3 * NOV-FEB *", "two ranges: `11-12,1-2`"),
        ("CRON_TZ=Europe/Paris 0 3 * * *", "always in UTC"),
        ("0 3 * * * Europe/Paris", "always in UTC"),
        ("0 3 * * * UTC", "always in UTC"),
        ("0 0 3 * * MON", "five fields but 6, and seconds"),
        ("0 0 3 * * MON 2030", "five fields but 7"),
        ("0 3 * *", "five fields but 4"),
        ("@daily", "`0 0 * * *`"),
        (
            "0 24 * * *",
            "in the hour, `24` is not a value from 0 to 23",
        ),
        ("0 3 * * MONDAY", "or from SUN to SAT"),
        ("0 3 L * SAT-SUN", "in the day of the month, `L`"),
        ("0 3 ? * MON", "`?` must be written as `*`"),
        ("5/10 * * * *", "`5-59/10`"),
        ("*/120 * * * *", "from 1 to 99"),
        ("0 0 *,1 * *", "part of a list"),
        ("0 0 30 2 SAT-SUN,8", "`8` is not a value"),
        ("0 0 30 2 *", "no date matches"),
    ] {
        let error = flag(cron).unwrap_err();
        assert!(error.contains(cause), "{error}");
        let mut service = ByzantineService::new("a", Application::new("a"));
        service.spec.schedules = vec![Schedule::new("job", cron, "/job")];
        let problems = service.problems();
        assert!(problems[0].why.contains(cause), "{problems:?}");
    }
}

#[test]
fn only_surprising_expressions_get_a_warning() {
    for (cron, cause) in [
        ("0 3 */1 * WED", "either"),
        ("0 3 15 * */1", "either"),
        ("0 3 1-7 * MON", "either"),
        ("*/90 * * * *", "only 0 matches"),
        ("0 9-17/12 * * *", "only 9 matches"),
        ("0 0 */45 * *", "only 1 matches"),
        ("*/45 * * * *", "starts again at minute 0"),
        ("0 0 */10 * *", "starts again at day of the month 1"),
    ] {
        let warning = flag(cron).unwrap().warning().unwrap();
        assert!(warning.why.contains(cause), "{warning}");
    }
    let plain = "* * * * *|*/15 */6 * */3 *|*/60 * * * *|0 3 */1 * *|0-45/45 3 * * SAT-SUN";
    for cron in plain.split('|') {
        assert_eq!(flag(cron).unwrap().warning(), None, "{cron}");
    }
}

#[test]
fn explanations_change_no_verdict_and_their_advice_is_valid() {
    const ITEMS: &str = "* * * * * * * * 0 1 7 12 */2 */90 */0 1-5 5-1 7-1 FRI-MON SAT-SUN DEC-JAN \
                         3/2 1,2 1, ? é -";
    let items: Vec<_> = ITEMS.split(' ').collect();
    let (mut random, mut valid, mut advised) = (fastrand::Rng::with_seed(1), 0, 0);
    for _ in 0..2000 {
        let mut fields = [(); 5].map(|()| *random.choice(&items).unwrap());
        let text = fields.join(" ");
        let read = flag(&text);
        assert_eq!(read.is_ok(), Cron::parse(&text).is_ok(), "{text}");
        let Err(error) = read else {
            valid += usize::from(read.unwrap().warning().is_none());
            continue;
        };
        let names = [
            "minute",
            "hour",
            "day of the month",
            "month",
            "day of the week",
        ];
        let place = names.map(|it| format!("in the {it}, the range"));
        if let Some(at) = place.iter().position(|it| error.contains(it)) {
            fields = ["*"; 5];
            fields[at] = error.split('`').nth(1).unwrap();
            assert!(flag(&fields.join(" ")).is_ok(), "{error}");
            advised += 1;
        }
    }
    assert!(valid > 20 && advised > 20, "{valid} {advised}");
}
