//! Names, types and labels of the metrics are an interface; `BYZANTINE_REWRITE=1` rewrites it.

use byzantine_base::telemetry::Telemetry;
use byzantine_base::telemetry::status::ScheduleStatus;

use crate::support::Members;

#[test]
fn the_metrics_are_those_of_the_golden_file() {
    let directory = tempfile::tempdir().unwrap();
    let members = Members::new(directory.path());
    let telemetry = Telemetry::new(&members.membership).unwrap();
    let mut schedule = ScheduleStatus::default();
    schedule.name.push_str("NAME");
    telemetry.set_schedules(vec![schedule]);
    telemetry.expect_outcalls(["NAME"]);
    let text = String::from_utf8(telemetry.metrics().to_text().unwrap()).unwrap();
    let series = text.lines().filter(|line| !line.contains("_bucket{"));
    let names: String = series.map(|line| name(line) + "\n").collect();
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/metrics.txt");
    if std::env::var_os("BYZANTINE_REWRITE").is_some() {
        std::fs::write(path, &names).unwrap();
    }
    assert_eq!(names, std::fs::read_to_string(path).unwrap());
}

/// The line without a sample's value, which tells nothing here.
fn name(line: &str) -> String {
    if line.starts_with('#') {
        line.to_owned()
    } else {
        line.rsplit_once(' ')
            .map_or(line, |(name, _)| name)
            .to_owned()
    }
}
