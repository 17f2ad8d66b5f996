//! Every public path of release `c1146d4` can still be imported. Never remove a line.
#![allow(
    unused_imports,
    deprecated,
    reason = "compiling the imports is the test"
)]

use std::any::TypeId;

#[test]
fn an_old_path_names_the_same_item_as_the_new_one() {
    assert_eq!(
        TypeId::of::<byzantine_sidecar::ledger::Ledger>(),
        TypeId::of::<byzantine_sidecar::storage::ledger::Ledger>()
    );
}

mod adversary {
    use byzantine_adversary::{Fault as _, Seed as _, UnknownFault as _, interposer as _};
}

mod consensus {
    use byzantine_consensus::limits::{
        ASK_AFTER as _, ASK_AT_LEAST as _, ASK_SOON as _, BATCH_BLOB_BYTES as _, BATCH_BYTES as _,
        BATCH_REQUESTS as _, BATCH_TIMEOUT as _, BLOB_BYTES as _, EMPTY_PERIOD as _,
        EMPTY_WINDOWS as _, FEW_DELAYS as _, GATEWAY_BYTES as _, GATEWAY_REQUESTS as _,
        GIVE_BYTES as _, HELD_BYTES as _, HELD_REQUESTS as _, INLINE_BYTES as _, KEY_GRACE as _,
        LIST_FRAME as _, MEASURED_REQUESTS as _, NAMES as _, NEW_VIEW_FRAME as _, OVERTAKEN as _,
        PIPELINE as _, PROMISE_BYTES as _, PROMISE_FRAME as _, PROMISED_FIELDS as _,
        QUESTION_BYTES as _, RECENT_DELAYS as _, REQUEST_BYTES as _, REQUEST_FIELDS as _,
        REQUEST_LIFETIME as _, SEQUENCES as _, SLOWNESS as _, SLOWNESS_DECAY as _,
        SLOWNESS_DOUBLINGS as _, SLOWNESS_FLOOR as _, STARVATION as _, STATUS_INTERVAL as _,
        TIMEOUT_DOUBLINGS as _, UNCERTIFIED_BYTES as _, UNCERTIFIED_BYTES_AT_MOST as _,
        VIEW_CHANGE_FRAME as _, VOTE_FRAME as _, WINDOW as _, frame_bytes as _,
        operation_bytes as _,
    };
    use byzantine_consensus::{
        Abstention as _, Answer as _, Ask as _, Attestation as _, Authority as _, Batch as _,
        BatchId as _, Blob as _, Body as _, Certificate as _, Certified as _,
        CheckpointCertificate as _, Config as _, Content as _, Digest as _, Disagreement as _,
        Dropped as _, Entries as _, Entry as _, Event as _, Evidence as _, Execution as _,
        ExecutionItem as _, Follower as _, Found as _, Frame as _, Give as _, Judgement as _,
        Keys as _, KnownRequest as _, LedgerState as _, Members as _, Membership as _,
        NewView as _, Notice as _, Outcome as _, Place as _, Prepared as _, Promise as _,
        PromisedAnswer as _, Reason as _, Recipients as _, Record as _, Recovered as _,
        Rejection as _, Remembered as _, Replica as _, ReplicaId as _, Request as _,
        RequestId as _, Resolution as _, ResultVote as _, Results as _, Sequence as _,
        Settled as _, SettledAnswer as _, Signatures as _, Signed as _, Standing as _,
        Statement as _, Status as _, Statuses as _, Stopped as _, Subject as _, Submitted as _,
        Suspicion as _, Suspicions as _, Time as _, TreeHead as _, UnixMillis as _,
        VerdictWriter as _, View as _, ViewChange as _, Vote as _, World as _, key_end as _,
        limits as _, request_id as _,
    };
}

mod determinism {
    use byzantine_determinism::{
        Key as _, Page as _, Secret as _, SecretError as _, Start as _, environment as _,
        install as _, is_static as _,
    };
}

mod journal {
    use byzantine_journal::{
        Damage as _, DamageKind as _, Disk as _, DiskFile as _, Journal as _, JournalError as _,
        Limits as _, RealDisk as _, Recovered as _, SECTOR_BYTES as _, TornTail as _,
    };
}

mod operator {
    use byzantine_operator::action::{Action as _, Note as _, Plan as _, Statement as _};
    use byzantine_operator::assess::{
        Reason as _, after as _, is_unsettled as _, notes as _, problems as _, refused as _,
        shortened as _, status as _,
    };
    use byzantine_operator::cluster::{Cluster as _, Service as _};
    use byzantine_operator::controller::{Context as _, Memories as _, Memory as _, run as _};
    use byzantine_operator::crd::schema::{definition as _, yaml as _};
    use byzantine_operator::crd::status::{
        AppVersionStatus as _, Member as _, MemberState as _, MembershipStatus as _, Phase as _,
        Replacement as _, Status as _,
    };
    use byzantine_operator::crd::{
        ByzantineServiceSpec as _, Status as _, schema as _, status as _,
    };
    use byzantine_operator::digest::short as _;
    use byzantine_operator::enrolment::{
        Authority as _, AuthorityError as _, EnrolmentContext as _, GENESIS as _,
        MEMBERSHIP_KEY as _, POLICY_KEY as _, Reason as _, Refusal as _, membership_of as _,
        serve as _,
    };
    use byzantine_operator::environment::Environment as _;
    use byzantine_operator::error::OperatorError as _;
    use byzantine_operator::facts::{Facts as _, count as _};
    use byzantine_operator::health::{Health as _, serve as _};
    use byzantine_operator::membership::Pinned as _;
    use byzantine_operator::metrics::Metrics as _;
    use byzantine_operator::names::{
        ADMIN_PORT as _, ENROLMENT_PORT as _, FAILED_ANNOTATION as _, FIELD_MANAGER as _,
        HTTP_PORT as _, INCARNATION_ANNOTATION as _, MONITORING_LABEL as _, PEER_PORT as _,
        REPLICA_LABEL as _, REVISION_ANNOTATION as _, SERVICE_LABEL as _, TOKEN_AUDIENCE as _,
        app_claim as _, config_map as _, enrolment_config_map as _, epoch_config_map as _,
        labels as _, lasting_labels as _, ledger_claim as _, pod as _, replica as _,
        replica_labels as _, replica_selector as _, secret as _, selector as _, volume_labels as _,
    };
    use byzantine_operator::object::{
        APPLIED_ANNOTATION as _, Existing as _, Kind as _, Object as _, compact as _,
    };
    use byzantine_operator::observed::{Objects as _, Observed as _};
    use byzantine_operator::plan::{
        ClaimTrouble as _, Claims as _, Course as _, Desired as _, HeldBack as _, Situation as _,
        Step as _, plan as _,
    };
    use byzantine_operator::pod::{PodView as _, Trouble as _};
    use byzantine_operator::program::run as _;
    use byzantine_operator::reconcile::{Target as _, carry_out as _};
    use byzantine_operator::refusals::{Refusal as _, Refusals as _, pause as _};
    use byzantine_operator::render::{
        AppVersion as _, KEY as _, Revision as _, Subject as _, Volume as _, claim as _,
        client_service as _, config_map as _, disruption_budget as _, network_policy as _,
        peer_service as _, secret as _, sidecar_config as _, size_of as _, stateful_set as _,
    };
    use byzantine_operator::report::{
        Divergence as _, EnrolmentReport as _, EnrolmentState as _, MAX_REPORT_BYTES as _,
        Observation as _, PeerReport as _, Report as _,
    };
    use byzantine_operator::revisions::{Kept as _, Revisions as _};
    use byzantine_operator::settings::Settings as _;
    use byzantine_operator::sidecars::Sidecars as _;
    use byzantine_operator::{
        action as _, assess as _, cluster as _, controller as _, crd as _, digest as _,
        enrolment as _, environment as _, error as _, facts as _, health as _, membership as _,
        metrics as _, names as _, object as _, observed as _, plan as _, pod as _, program as _,
        reconcile as _, refusals as _, render as _, report as _, revisions as _, settings as _,
        sidecars as _,
    };
}

mod proof {
    use byzantine_proof::tree::{
        Frontier as _, Node as _, consistency_path as _, inclusion_path as _, leaf_hash as _,
        node_hash as _, verify_consistency as _, verify_inclusion as _,
    };
    use byzantine_proof::{
        BatchLeaf as _, Checkpoint as _, Client as _, Conditions as _, Cosignature as _,
        CosignerKey as _, Digest as _, Enrolment as _, Field as _, FieldBlock as _,
        FieldNames as _, FieldsMismatch as _, Freshness as _, Headers as _, IdempotencyKey as _,
        KeyId as _, LeafKind as _, LogKey as _, MAX_INLINE_BYTES as _, MAX_LEAF_BYTES as _,
        MAX_MEMBERS as _, MaxAge as _, Member as _, Membership as _, NoteSignature as _,
        Origin as _, OwnRequest as _, PROOF_HEADER as _, PROOF_RELATION as _, Policy as _,
        Possession as _, ProofError as _, PublicKey as _, ReceivedResponse as _, ReplicaId as _,
        RequestBase as _, RequestFields as _, RequestMismatch as _, RequestParts as _,
        ResponseLeaf as _, SavedResponse as _, SavedResponseError as _, SecretKey as _,
        SeenCheckpoint as _, ServiceName as _, Signature as _, SignedCheckpoint as _,
        SignedNote as _, Tile as _, TlogProof as _, Verified as _, VerifyError as _,
        check_continuity as _, decode_content as _, decode_header as _, encode_header as _,
        forwarded as _, is_forwarded as _, is_hop_by_hop as _, key_hash as _, linked_proof as _,
        proof_link as _, proof_path as _, split_url as _, tree as _, verify as _,
    };
}

mod resource {
    use byzantine_resource::format::Format as _;
    use byzantine_resource::{
        API_VERSION as _, AppRollout as _, Application as _, ByzantineService as _, Consensus as _,
        Cors as _, Determinism as _, DurationText as _, EnvironmentVariable as _, Exposure as _,
        ExposureType as _, FileMount as _, Http as _, KIND as _, LOCAL_COMMAND_ANNOTATION as _,
        LedgerStorage as _, LogFormat as _, MAX_FAULTS as _, MAX_MANIFEST_BYTES as _,
        MAX_REPLICAS as _, Metadata as _, NetworkPolicy as _, OWN_PORTS as _, OnFailure as _,
        Problem as _, Proofs as _, Quantity as _, ReplicaOverride as _, ResourceError as _,
        Retention as _, Rollout as _, SecurityContext as _, Sidecar as _, Spec as _, State as _,
        StateType as _, Storage as _, Template as _, Transport as _, Volume as _, format as _,
        read as _, read_named as _,
    };
}

mod sidecar {
    use byzantine_sidecar::admin::{
        Admin as _, EXCERPTS_FILE as _, Excerpts as _, Reporter as _, WaitingAdmin as _,
    };
    use byzantine_sidecar::blobs::BlobStore as _;
    use byzantine_sidecar::canonical::RequestRules as _;
    use byzantine_sidecar::config::{
        App as _, AppState as _, Config as _, ConfigError as _, Consensus as _, Determinism as _,
        Enrolment as _, Http as _, Listen as _, Log as _, LogFormat as _, MAX_BODY_LIMIT as _,
        ProofTransport as _, Proofs as _, StateKind as _, Storage as _,
    };
    use byzantine_sidecar::data::check as _;
    use byzantine_sidecar::difference::differences as _;
    use byzantine_sidecar::driver::{
        CallHistory as _, DriverParts as _, Inbox as _, JournalLog as _, Opening as _,
        Replays as _, Retained as _, Snapshot as _, WorldParts as _, spawn as _,
    };
    use byzantine_sidecar::durable::write as _;
    use byzantine_sidecar::enrolment::{Credentials as _, Enroller as _};
    use byzantine_sidecar::error::SidecarError as _;
    use byzantine_sidecar::executor::{
        Executor as _, ExecutorParts as _, LATE_TIMEOUT as _, SNAPSHOT_CHECKPOINTS as _,
    };
    use byzantine_sidecar::gateway::reply::{Reply as _, head as _, name_key as _, problem as _};
    use byzantine_sidecar::gateway::{
        Gateway as _, GatewayParts as _, Pages as _, reply as _, strict_head as _,
    };
    use byzantine_sidecar::idempotency::{KEY_HEADER as _, key_of as _};
    use byzantine_sidecar::inputs::Inputs as _;
    use byzantine_sidecar::interposer::{
        Honest as _, Interposer as _, Isolation as _, Outbound as _, Outgoing as _,
    };
    use byzantine_sidecar::keystore::{Keystore as _, KeystoreError as _};
    use byzantine_sidecar::ledger::{
        Dispensable as _, Kept as _, Ledger as _, LedgerError as _, Sequence as _, StoredEntry as _,
    };
    use byzantine_sidecar::listeners::accept as _;
    use byzantine_sidecar::logging::start as _;
    use byzantine_sidecar::peers::{
        Neighbourhood as _, PeerEvent as _, PeerEvents as _, Peers as _,
    };
    use byzantine_sidecar::problem::{PROBLEM_MEDIA_TYPE as _, Problem as _, ProblemKind as _};
    use byzantine_sidecar::program::{Arguments as _, run as _};
    use byzantine_sidecar::respond::{AppBody as _, AppResponse as _, Place as _, Responder as _};
    use byzantine_sidecar::room::{Room as _, RoomWatch as _};
    use byzantine_sidecar::shutdown::Signals as _;
    use byzantine_sidecar::sidecar::{run as _, run_until as _};
    use byzantine_sidecar::snapshots::{
        CHUNK_BYTES as _, MAX_SNAPSHOT_BYTES as _, Manifest as _, Part as _, SnapshotError as _,
        SnapshotReport as _, SnapshotWriter as _, Snapshots as _, Stored as _,
    };
    use byzantine_sidecar::status::{
        AppStatus as _, Counters as _, Differs as _, Divergence as _, EnrolmentState as _,
        EnrolmentStatus as _, Observation as _, ObservationKind as _, PastStatus as _,
        PeerStatus as _, Status as _,
    };
    use byzantine_sidecar::submission::{
        AppHealth as _, Diverged as _, Driver as _, ExecutorPort as _, History as _,
        NotAccepted as _, OutcomeSender as _, Proved as _, Reply as _, Submission as _,
        SubmitError as _,
    };
    use byzantine_sidecar::telemetry::{
        Metrics as _, Sighting as _, Telemetry as _, unix_milliseconds as _,
    };
    use byzantine_sidecar::transfer::{
        Command as _, Delivered as _, MAX_OFFERS as _, Message as _, Transfer as _,
        TransferParts as _,
    };
    use byzantine_sidecar::{
        Config as _, Honest as _, Interposer as _, SidecarError as _, admin as _, blobs as _,
        canonical as _, config as _, data as _, difference as _, driver as _, durable as _,
        enrolment as _, error as _, executor as _, gateway as _, idempotency as _, inputs as _,
        interposer as _, keystore as _, ledger as _, listeners as _, logging as _, peers as _,
        problem as _, program as _, respond as _, room as _, shutdown as _, sidecar as _,
        snapshots as _, status as _, submission as _, telemetry as _, transfer as _,
    };
}
