//! When to renew `status.checkedAt`, the time at which the operator last confirmed the status.
//!
//! An operator that has stopped cannot report that, so clients detect a stale status by this time.

use jiff::Timestamp;
use kube::api::DynamicObject;

use crate::crd::schema::CHECKED_AT;

/// Seconds after which the time is renewed.
const PERIOD: i64 = 60;

/// Whether `status.checkedAt` is missing, or at least one period before or after `now`.
pub(super) fn is_due(service: &DynamicObject, now: i64) -> bool {
    let checked = service.data["status"][CHECKED_AT].as_str();
    let checked = checked.and_then(|it| it.parse::<Timestamp>().ok());
    checked.is_none_or(|it| now.abs_diff(it.as_second()) >= PERIOD.unsigned_abs())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_time_is_renewed_once_a_minute() {
        let at = |time: &str| {
            let service = json!({"metadata": {}, "status": {"checkedAt": time}});
            serde_json::from_value::<DynamicObject>(service).unwrap()
        };
        let checked = at("1970-01-01T00:10:00Z");
        let due = [500, 600, 659, 660].map(|now| is_due(&checked, now));
        assert_eq!(due, [true, false, false, true]);
        assert!(is_due(&at(""), 0));
    }
}
