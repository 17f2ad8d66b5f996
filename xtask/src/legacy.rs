//! Translates the command lines of earlier releases.

/// `cargo xtask NAME` is an alias of `cargo xtask bench NAME` for these.
pub(crate) const BENCHMARK_TASKS: [&str; 13] = [
    "audit",
    "compare",
    "determinism",
    "endurance",
    "failover",
    "fairness",
    "ingress",
    "large-bodies",
    "reads",
    "restarts",
    "signatures",
    "soak",
    "tentative",
];

/// Each module of the e2e tests, and its former name.
const E2E_MODULES: &[(&str, &str)] = &[
    ("installation", "s1_from_nothing"),
    ("conditions", "s2_conditions"),
    ("deployment_tools", "s2_deployment_tools"),
    ("faults", "s3_faults"),
    ("rollouts", "s4_rollouts"),
    ("ownership", "s5_ownership"),
    ("security", "s6_security"),
    ("prometheus", "s7_prometheus"),
    ("bad_input", "s8_bad_input"),
    ("chart", "s9_chart"),
    ("error_isolation", "s10_not_blind"),
    ("unmodified", "s11_unmodified"),
    ("launcher", "s12_launcher"),
    ("reconfiguration", "s13_reconfiguration"),
    ("switch", "s14_switch"),
    ("recovery", "s15_recovery"),
    ("several_operators", "s15_several_operators"),
    ("adoption", "s16_adoption"),
    ("operations", "s19_operations"),
    ("release", "s20_release"),
    ("accountability", "s21_accountability"),
    ("banks", "s22_banks"),
    ("app_faults", "s23_app_faults"),
    ("nodes", "s24_nodes"),
];

/// The options of the test harness whose value is not a filter.
const WITH_VALUE: [&str; 6] = [
    "--color",
    "--format",
    "--logfile",
    "--shuffle-seed",
    "--test-threads",
    "-Z",
];

/// Extends the harness's `arguments`, so that each filter also matches the e2e tests' former names,
/// as `s12` and `s15_long` do. `all` are the tests' names, and `long` those of the long tests.
pub(crate) fn e2e_filters(arguments: &[String], all: &[String], long: &[String]) -> Vec<String> {
    let exact = arguments.iter().any(|it| it == "--exact");
    let matching = |filter: &str| -> Vec<String> {
        let matches = |name: String| name == filter || (!exact && name.contains(filter));
        let selected = |name: &&String| former_name(name, long.contains(name)).is_some_and(matches);
        all.iter().filter(selected).cloned().collect()
    };
    let skipping = |filter: &str| {
        let names = matching(filter).into_iter();
        names.flat_map(|name| ["--skip".to_owned(), name])
    };
    let (mut added, mut words) = (Vec::new(), arguments.iter().map(String::as_str));
    while let Some(word) = words.next() {
        match word {
            "--skip" => added.extend(words.next().into_iter().flat_map(&skipping)),
            _ if let Some(filter) = word.strip_prefix("--skip=") => added.extend(skipping(filter)),
            _ if WITH_VALUE.contains(&word) => _ = words.next(),
            _ if word.starts_with('-') => {}
            filter => added.extend(matching(filter)),
        }
    }
    [&added, arguments].concat()
}

/// The module's number prefixed the function too, followed by `long` in a long test.
fn former_name(name: &str, long: bool) -> Option<String> {
    let (path, function) = name.rsplit_once("::")?;
    let (module, submodules) = path.split_at(path.find("::").unwrap_or(path.len()));
    let (_, former) = E2E_MODULES.iter().find(|(it, _)| *it == module)?;
    let (number, _) = former.split_once('_')?;
    let long = if long { "_long" } else { "" };
    Some(format!("{former}{submodules}::{number}{long}_{function}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::root;

    const GO: &str = "launcher::go_and_pypiserver_survive_kills";
    const DJANGO: &str = "launcher::django_restarts_in_bounded_time";
    const RESTORED: &str = "recovery::backup::restored_into_its_deleted_namespace";
    const ROLLOUTS: &str = "rollouts::rollouts_never_spend_the_fault_budget";

    fn added(line: &str) -> Vec<String> {
        let arguments: Vec<_> = line.split(' ').map(String::from).collect();
        let all = [GO, DJANGO, RESTORED, ROLLOUTS].map(String::from);
        let extended = e2e_filters(&arguments, &all, &[DJANGO, RESTORED].map(String::from));
        let added = extended.strip_suffix(arguments.as_slice());
        added.expect("the given arguments are kept").to_vec()
    }

    #[test]
    fn former_filters_select_the_renamed_tests() {
        let whole = "s15_recovery::backup::s15_long_restored_into_its_deleted_namespace";
        for (line, expected) in [
            ("s12", &[GO, DJANGO][..]),
            ("s15_long", &[RESTORED]),
            ("s4_rollouts s12_go", &[ROLLOUTS, GO]),
            ("_long_", &[DJANGO, RESTORED]),
            (whole, &[RESTORED]),
            (&format!("--exact {whole} s12"), &[RESTORED]),
            ("--skip s12_long", &["--skip", DJANGO]),
            ("--skip=s4", &["--skip", ROLLOUTS]),
            ("--test-threads 1", &[]),
            ("s17", &[]),
        ] {
            assert_eq!(added(line), expected, "{line}");
        }
    }

    #[test]
    fn every_renamed_module_exists() {
        for (module, _) in E2E_MODULES {
            let file = root().join(format!("e2e/tests/e2e/{module}.rs"));
            assert!(file.is_file(), "{} is missing", file.display());
        }
    }
}
