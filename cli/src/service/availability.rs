//! How many replicas serve, and how many more may fail.

use byzantine_status::Status;

/// The first report of the newest configuration; that of a member, if any has enrolled.
pub(crate) fn newest(answers: &[Option<Status>]) -> Option<&Status> {
    let number = |it: &&Status| (it.configuration.as_ref().map(|it| it.number), it.quorum > 0);
    answers.iter().flatten().rev().max_by_key(number)
}

/// The reports of members.
pub(crate) fn members(answers: &[Option<Status>]) -> Vec<&Status> {
    let reports = answers.iter().flatten();
    reports.filter(|it| it.is_member()).collect()
}

/// f less the members that do not serve. One that was asked in vain counts as failed even while its
/// peers are still connected to it.
pub(crate) fn faults_left(answers: &[Option<Status>]) -> usize {
    let members = members(answers);
    let serving = members.iter().filter(|it| it.serves()).count();
    let silent = answers.iter().filter(|it| it.is_none()).count();
    newest(answers).map_or(0, |it| {
        let missing = it.members.saturating_sub(serving + unheard(&members));
        let failed = missing.max(silent + members.len() - serving);
        it.fault_tolerance.saturating_sub(failed)
    })
}

/// How many replicas gave no report, but are connected to all that did and that have a quorum.
pub(crate) fn unheard(members: &[&Status]) -> usize {
    let linked = members.iter().filter(|it| !it.is_cut_off());
    let linked: Vec<_> = linked.collect();
    let Some(first) = linked.iter().find(|it| !it.peers.is_empty()) else {
        return 0;
    };
    let reaches = |status: &Status, replica: u8| {
        let mut peers = status.peers.iter();
        peers.any(|peer| peer.replica == replica && peer.connected)
    };
    let peers = first.peers.iter().map(|peer| peer.replica);
    let silent = peers.filter(|replica| members.iter().all(|it| it.replica != *replica));
    let connected = silent.filter(|replica| linked.iter().all(|it| reaches(it, *replica)));
    connected.count()
}
