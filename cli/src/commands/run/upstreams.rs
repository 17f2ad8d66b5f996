//! Keeps a restarted app from losing an upstream's variable. Without that, it may call a default
//! address, and a replay would repeat its calls there.

use byzantine_cli_base::files::paths::SERVING_FILE;
use byzantine_resource::Upstream;

use super::plan::Plan;
use crate::error::CliError;
use crate::local::versions::Description;

/// What an app's responses can depend on: the name and the variable of each upstream.
pub(super) fn wired(upstreams: &[Upstream]) -> impl Iterator<Item = (&str, &str)> {
    upstreams.iter().map(|it| (&*it.name, &*it.env))
}

/// The upstreams that an existing service has had, and whose variables the plan does not set.
pub(super) fn removed(plan: &Plan) -> Result<Vec<Upstream>, CliError> {
    let serving = Description::read(&plan.directory.join(SERVING_FILE))?;
    let earlier = serving.map(|it| [it.upstreams, it.removed_upstreams].concat());
    let mut earlier = earlier.unwrap_or_default();
    let has_port = |name: &str| plan.outbound().upstreams.iter().any(|it| it.env == name);
    earlier.retain(|it| !has_port(&it.env) && !is_given(plan, &it.env));
    Ok(earlier)
}

/// Refuses to remove an upstream unasked, or without a trial in which its calls fail.
pub(super) fn check(plan: &Plan) -> Result<(), CliError> {
    let serving = Description::read(&plan.directory.join(SERVING_FILE))?;
    let earlier = serving.map_or_default(|it| it.upstreams);
    let is_missing = |it: &(&str, &str)| !wired(&plan.outbound().upstreams).any(|now| now == *it);
    for (name, variable) in wired(&earlier).filter(is_missing) {
        let next = if !plan.has_manifest {
            "start with -f and the service's manifest"
        } else if is_given(plan, variable) {
            "list it in spec.outbound.upstreams, or switch to a version without that variable first"
        } else if plan.consent.switch != Some(true) {
            "list it in spec.outbound.upstreams, or add --switch to try the app without it"
        } else {
            continue;
        };
        let problem = format!(
            "the service has the upstream {name} in {variable}, and this run does not; a replay \
             needs it to answer the app's earlier outcalls"
        );
        return Err(CliError::Usage { problem, next });
    }
    Ok(())
}

fn is_given(plan: &Plan, variable: &str) -> bool {
    let mut given = plan.service.spec.app.env.iter();
    given.any(|it| it.name == variable && it.value.is_some())
}
