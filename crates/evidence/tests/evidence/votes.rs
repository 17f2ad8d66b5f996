//! The kind `double-vote`.

use byzantine_evidence::{Evidence, Statement, Trust, VerifyError};
use byzantine_proof::{Change, ReplicaId};

use crate::service::{Service, http};

const FORGED: VerifyError = VerifyError::Signature {
    replica: ReplicaId(0),
};

fn is_untrusted(evidence: &Evidence, trust: &Trust) -> bool {
    matches!(evidence.verify(trust), Err(VerifyError::Untrusted { .. }))
}

#[test]
fn two_batches_or_two_results_convict_their_signer() {
    let service = Service::new();
    let said = |evidence: Evidence| evidence.verify(&service.trust()).unwrap().to_string();
    assert_eq!(
        said(service.equivocation(0)),
        "replica 0 signed two batches for view 0, sequence 7"
    );
    let results = [["a"], ["b"]].map(|it| service.result(2, 9, &it));
    assert_eq!(
        said(service.results(results)),
        "replica 2 signed two results for sequence 9"
    );
}

#[test]
fn what_correct_replicas_sign_convicts_nobody() {
    let service = Service::new();
    let own = service.vote(0, (0, 7), "a");
    let (vote, result) = (Statement::Vote, Statement::Result);
    let lost = result(service.result(0, 7, &[""]));
    for pair in [
        [vote(own), vote(own)],
        [vote(own), vote(service.vote(0, (1, 7), "b"))],
        [vote(own), vote(service.vote(0, (0, 8), "b"))],
        [vote(own), vote(service.vote(1, (0, 7), "b"))],
        [vote(own), lost.clone()],
        // Its app crashed or is not deterministic, so its RESULT differs from the others'.
        [lost.clone(), result(service.result(1, 7, &["a"]))],
        [lost, result(service.result(0, 8, &["a"]))],
    ] {
        let evidence = Evidence::double_vote(service.chain.current(), pair);
        let verdict = evidence.verify(&service.trust());
        assert_eq!(verdict, Err(VerifyError::NoConflict), "{evidence:?}");
    }
}

#[test]
fn a_vote_in_another_replicas_name_convicts_nobody() {
    let service = Service::new();
    let own = service.vote(0, (0, 7), "a");
    let other = service.vote(0, (0, 7), "b").body;
    let forged = service.members(1).sign(ReplicaId(0), other);
    for pair in [[own, forged], [forged, own]] {
        assert_eq!(service.votes(pair).verify(&service.trust()), Err(FORGED));
    }
}

/// Views start over in each configuration, and proposals beyond its end are made again.
#[test]
fn votes_of_two_configurations_of_one_epoch_convict_nobody() {
    let before = Service::new();
    let after = before.after(Change::Http(http(1 << 21)));
    assert_eq!(before.membership(), after.membership());
    let pair = [before.vote(0, (0, 7), "a"), after.vote(0, (0, 7), "b")];
    for claimed in [&before, &after] {
        assert_eq!(claimed.votes(pair).verify(&before.trust()), Err(FORGED));
    }
    let verdict = after.equivocation(0).verify(&before.trust()).unwrap();
    assert_eq!((verdict.epoch, verdict.configuration), (0, Some(1)));
}

#[test]
fn a_membership_in_the_file_is_not_trusted() {
    let trust = Service::new().trust();
    // Replica 1 gives its own key the number 0, and equivocates.
    let swapped = Service::named("wallet", [1, 0, 2, 3]);
    assert!(is_untrusted(&swapped.equivocation(0), &trust));
    let same_keys = Service::named("shop", [0, 1, 2, 3]);
    assert!(is_untrusted(&same_keys.equivocation(0), &trust));
}

#[test]
fn a_conviction_follows_the_key_and_not_the_number() {
    let first = Service::new();
    let second = first.replacing(0, 4);
    let old = first.equivocation(0);
    assert!(is_untrusted(&old, &second.trust()));
    let [culprit] = old
        .verify(&Trust::of_chain(&second.chain))
        .unwrap()
        .culprits[..]
    else {
        panic!("one culprit");
    };
    assert!(culprit.is_in(first.membership()) && !culprit.is_in(second.membership()));
    // A replica that kept its key is convicted by the membership of either epoch.
    assert_eq!(
        second.equivocation(1).verify(&first.trust()).unwrap().epoch,
        1
    );
    assert_eq!(
        first.equivocation(1).verify(&second.trust()).unwrap().epoch,
        0
    );
}

#[test]
fn an_epochs_file_leads_to_the_keys_of_later_members() {
    let first = Service::new();
    let third = first.replacing(0, 4).replacing(1, 5);
    let proofs = third.chain.steps().iter().map(|it| it.proof().to_text());
    let (file, mut trust) = (proofs.collect::<String>(), first.trust());
    assert!(is_untrusted(&third.equivocation(1), &trust));
    assert!(trust.follow(&file[..file.len() - 20]).is_err());
    assert_eq!(trust, first.trust());
    trust.follow(&file).unwrap();
    assert_eq!(trust, Trust::of_chain(&third.chain));
    assert_eq!(third.equivocation(1).verify(&trust).unwrap().epoch, 2);
}
