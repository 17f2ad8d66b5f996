//! All attacks by name.

use super::false_entries::false_entries;
use super::false_records::false_records;
use super::false_ticks::false_ticks;
use super::forge_client::forge_client;
use super::forged_views::forged_views;
use super::hoard_certificates::hoard_certificates;
use super::late_copies::late_copies;
use super::near_valid::near_valid;
use super::prepare_at_one::prepare_at_one;
use super::spoiled_requests::spoiled_requests;
use super::stale_reads::stale_reads;
use super::unasked::unasked;
use super::{
    Attack, answers, noise, proposals, requests, resolutions, sides, successors, views, votes,
    withheld,
};
use crate::random::Random;

/// Makes the enumeration, the names and the constructors from one table.
macro_rules! catalogue {
    ($($kind:ident $name:literal $attack:expr;)*) => {
        /// Which attack.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum AttackKind {
            $($kind,)*
        }

        impl AttackKind {
            pub const ALL: &'static [Self] = &[$(Self::$kind),*];

            /// The word on the command line.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$kind => $name,)*
                }
            }

            pub fn attack(self) -> Box<dyn Attack> {
                match self {
                    $(Self::$kind => Box::new($attack),)*
                }
            }
        }
    };
}

catalogue! {
    AlterReproposals "alter-reproposals" votes::alter_reproposals();
    BadCosignature "bad-cosignature" answers::bad_cosignature();
    BadSignature "bad-signature" noise::bad_signature();
    BypassPrimary "bypass-primary" requests::bypass_primary();
    Censor "censor" proposals::censor();
    CommitToOne "commit-to-one" withheld::commit_to_one();
    CommitUnprepared "commit-unprepared" votes::commit_unprepared();
    CorruptReply "corrupt-reply" answers::CorruptReply;
    Counterfeit "counterfeit" views::counterfeit();
    DoubleVote "double-vote" votes::double_vote();
    DripFeed "drip-feed" withheld::drip_feed();
    DuplicateViewChanges "duplicate-view-changes" views::duplicate_view_changes();
    Equivocate "equivocate" proposals::equivocate();
    ExhaustSequences "exhaust-sequences" votes::exhaust_sequences();
    FalseAbstention "false-abstention" noise::false_abstention();
    FalseEntries "false-entries" false_entries();
    FalseHeight "false-height" noise::false_height();
    FalsePromise "false-promise" answers::false_promise();
    FloodRequests "flood-requests" requests::flood_requests();
    ForgedPrepared "forged-prepared" views::forged_prepared();
    ForgedViews "forged-views" forged_views();
    ForgetDemanded "forget-demanded" withheld::forget_demanded();
    FutureViews "future-views" votes::future_views();
    HoardCertificates "hoard-certificates" hoard_certificates();
    Impersonate "impersonate" noise::impersonate();
    InventRequest "invent-request" proposals::invent_request();
    KeepCertificate "keep-certificate" withheld::keep_certificate();
    KeyTwice "key-twice" requests::key_twice();
    LastSequence "last-sequence" votes::last_sequence();
    LastWeek "last-week" proposals::last_week();
    LostResults "lost-results" withheld::LostResults;
    LyingGateway "lying-gateway" answers::LyingGateway;
    ManyBodies "many-bodies" requests::many_bodies();
    MixedCertificate "mixed-certificate" views::mixed_certificate();
    Mute "mute" withheld::Mute;
    MutePrimary "mute-primary" withheld::mute_primary();
    NearValid "near-valid" near_valid();
    OmitCertificate "omit-certificate" views::omit_certificate();
    PrepareBoth "prepare-both" proposals::prepare_both();
    PromiseAhead "promise-ahead" answers::promise_ahead();
    ProposeToSome "propose-to-some" withheld::propose_to_some();
    ReorderClients "reorder-clients" proposals::reorder_clients();
    RepeatRecent "repeat-recent" proposals::repeat_recent();
    ReplayBatch "replay-batch" proposals::replay_batch();
    ReplayOld "replay-old" noise::replay_old();
    ResolveAgain "resolve-again" resolutions::resolve_again();
    RetransmitStorm "retransmit-storm" requests::retransmit_storm();
    SilentResults "silent-results" withheld::silent_results();
    SkipOne "skip-one" withheld::skip_one();
    SplitResults "split-results" answers::split_results();
    SpoiledRequests "spoiled-requests" spoiled_requests();
    StaleCheckpoint "stale-checkpoint" views::stale_checkpoint();
    Stall "stall" withheld::stall();
    SuspectAlways "suspect-always" views::suspect_always();
    TalkToSome "talk-to-some" withheld::talk_to_some();
    TellOne "tell-one" requests::tell_one();
    Unasked "unasked" unasked();
    Undecodable "undecodable" noise::undecodable();
    UnjustifiedResolve "unjustified-resolve" resolutions::unjustified_resolve();
    Usurp "usurp" votes::usurp();
    WhisperSuspicion "whisper-suspicion" views::whisper_suspicion();
    WithholdBody "withhold-body" withheld::withhold_body();
    WithholdNewView "withhold-new-view" withheld::withhold_new_view();
    WrongRoot "wrong-root" answers::wrong_root();
    WrongTime "wrong-time" proposals::wrong_time();
    // Last, since `draw` leaves them to the plan.
    VaryContext "vary-context" requests::vary_context();
    ForgeClient "forge-client" forge_client();
    PrepareAtOne "prepare-at-one" prepare_at_one();
    StaleReads "stale-reads" stale_reads();
    EmptyBatches "empty-batches" proposals::empty_batches();
    BothSides "both-sides" sides::both_sides();
    FalseMarks "false-marks" sides::false_marks();
    LateResults "late-results" sides::LateResults;
    FalseFiles "false-files" answers::FalseFiles;
    FalseTicks "false-ticks" false_ticks();
    FalseRecords "false-records" false_records();
    LateCopies "late-copies" late_copies();
    SkewTimes "skew-times" proposals::skew_times();
    CertifyAtOne "certify-at-one" successors::certify_at_one();
    ForceSuccessor "force-successor" successors::force_successor();
    GiveOnlyProof "give-only-proof" successors::give_only_proof();
    OrderInPause "order-in-pause" successors::order_in_pause();
    PostponeSuccessor "postpone-successor" successors::PostponeSuccessor;
    ReplayConfiguration "replay-configuration" successors::replay_configuration();
}

impl AttackKind {
    /// These attack a reconfiguration.
    pub const ON_CHANGES: &[Self] = Self::ALL.split_at(Self::CertifyAtOne as usize).1;

    /// These attack the settling of responses that differ.
    pub const ON_RESPONSES: &[Self] = &[
        Self::BothSides,
        Self::BothSides,
        Self::FalseMarks,
        Self::FalseMarks,
        Self::LateResults,
        Self::SilentResults,
    ];

    /// The attack on times, and those whose rejections it would otherwise make too rare.
    pub const WITH_TIMES: &[Self] = &[
        Self::SkewTimes,
        Self::FloodRequests,
        Self::Undecodable,
        Self::Undecodable,
    ];

    /// These are drawn more often: they alone cause some of the rejections.
    const FREQUENT: &[Self] = &[
        Self::FloodRequests,
        Self::Undecodable,
        Self::Undecodable,
        Self::Unasked,
        Self::AlterReproposals,
    ];

    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|kind| kind.name() == name)
    }

    pub fn draw(random: &mut Random) -> Self {
        let among = if random.chance(120) {
            Self::FREQUENT
        } else {
            &Self::ALL[..Self::VaryContext as usize]
        };
        random.pick(among)
    }
}
