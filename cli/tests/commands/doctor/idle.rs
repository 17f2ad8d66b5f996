//! The doctor finds timers in an idle period.

use super::{APP, kinds, report};

#[test]
#[ignore = "slow; CI runs it with an optimized `byz`"]
fn a_timer_is_a_problem_but_the_time_that_passes_is_none() {
    let requests = ["POST /order", "GET /order", "GET /clock"];
    let (code, report) = report("--idle=3s --state=memory", &requests, &APP);
    assert_eq!(
        kinds(&report["findings"]),
        ["timer GET /order"],
        "{report:#}"
    );
    assert_eq!(kinds(&report["warnings"]), ["timer -"]);
    assert_eq!(report["warnings"][0]["path"], "settled");
    assert_eq!(code, 1);
}
