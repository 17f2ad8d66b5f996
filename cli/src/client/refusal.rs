//! A gateway's refusal of a request. It has no proof, so one gateway's alone decides nothing.

use http::StatusCode;

/// The statuses with which a gateway, or a proxy in front of it, refuses a request for what it is.
const STATUSES: [u16; 11] = [400, 403, 410, 411, 413, 414, 417, 421, 431, 501, 505];

/// What a gateway said; the texts are empty where it sent no problem document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub(crate) status: StatusCode,
    pub(crate) type_url: String,
    pub(crate) title: String,
    pub(crate) detail: String,
    pub(crate) next_step: String,
}

pub(super) fn is_refusal(status: StatusCode) -> bool {
    STATUSES.contains(&status.as_u16())
}

/// The refusals of one round, at most one from each gateway.
pub(super) struct Tally<'a> {
    pub(super) refusals: Vec<&'a Refusal>,
    /// How many gateways the client knows.
    pub(super) gateways: usize,
    /// How many of them may be faulty.
    pub(super) faults: usize,
}

impl Tally<'_> {
    /// The refusal of more gateways than may be faulty, or of all that the client knows.
    pub(super) fn agreed(&self) -> Option<Refusal> {
        let count =
            |same: &dyn Fn(&Refusal) -> bool| self.refusals.iter().filter(|it| same(it)).count();
        let support =
            |one: &Refusal| (count(&|it| it.status == one.status), count(&|it| it == one));
        let best = self.refusals.iter().copied().max_by_key(|it| support(it))?;
        let (alike, _) = support(best);
        (alike > self.faults || alike == self.gateways).then(|| best.clone())
    }

    /// Whether a correct gateway refuses, and all that have not refused may be faulty.
    pub(super) fn is_final(&self) -> bool {
        let refusing = self.refusals.len();
        refusing > self.faults && refusing + self.faults >= self.gateways && self.agreed().is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decide(gateways: usize, said: &[(u16, &str)]) -> (Option<(u16, String)>, bool) {
        let refusal = |(status, detail): &(u16, &str)| Refusal {
            status: StatusCode::from_u16(*status).unwrap(),
            type_url: String::new(),
            title: String::new(),
            detail: (*detail).to_owned(),
            next_step: String::new(),
        };
        let refusals: Vec<Refusal> = said.iter().map(refusal).collect();
        let tally = Tally {
            refusals: refusals.iter().collect(),
            gateways,
            faults: 1,
        };
        let agreed = tally.agreed().map(|it| (it.status.as_u16(), it.detail));
        (agreed, tally.is_final())
    }

    #[test]
    fn one_gateway_decides_neither_outcome_nor_status_nor_text() {
        let (honest, agreed) = ((413, "large"), Some((413, "large".to_owned())));
        assert_eq!(decide(4, &[honest]), (None, false));
        assert_eq!(decide(2, &[honest, (403, "")]), (None, false));
        assert_eq!(decide(4, &[honest; 2]), (agreed.clone(), false));
        assert_eq!(
            decide(4, &[honest, honest, (403, "")]),
            (agreed.clone(), true)
        );
        assert_eq!(
            decide(4, &[honest, honest, (413, "lie")]),
            (agreed.clone(), true)
        );
        // One address may be a load balancer, so it is asked again.
        assert_eq!(decide(1, &[honest]), (agreed, false));
    }
}
