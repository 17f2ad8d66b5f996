//! Building and verifying proofs: what replicas sign, and how anyone checks it offline.
//!
//! Everything here is a function of its arguments: no files, sockets, clocks or randomness. Each
//! signed text has exactly one accepted form, so that no two verifiers read it differently.
//! The formats are specified in `docs/proof-format.md`; most are the transparency-log
//! community's (<https://c2sp.org>), so that stock verifiers accept them.

mod bare_stream;
mod base64_text;
mod batch_leaf;
mod chain;
mod checked_lines;
mod checkpoint;
mod client_signature;
mod configuration;
mod content;
mod copied;
mod cosignature;
mod decoding;
mod digest;
mod encoding;
mod enrolment;
mod epochs;
mod error;
mod error_code;
mod fields;
mod forwarding;
mod header;
mod header_list;
mod idempotency_key;
mod keys;
mod leaf;
mod legacy;
mod membership;
mod note;
mod note_signature;
mod outcalls;
mod pending;
mod policy;
mod read_proof;
mod reconfiguration;
mod recovery;
mod replica_id;
mod request_digest;
mod request_fields;
mod request_target;
mod saved_file;
mod saved_response;
mod schedule;
mod service;
mod sha256;
mod text;
mod tile;
mod tlog_proof;
pub mod tree;
mod verify;
mod verify_error;
mod verify_read;
mod verify_saved;

pub use batch_leaf::BatchLeaf;
pub use chain::{Chain, ChainError, Step};
pub use checkpoint::Checkpoint;
pub use client_signature::{
    CLIENT_HEADER, ClientSignature, ClientSignatureError, OrderedRequest, SIGNED_LIFETIME_MS,
    SignatureInput,
};
pub use configuration::{
    Change, Configuration, Handover, HttpSettings, INITIAL_VERSION, MAX_CONFIGURATION_BYTES,
    MAX_RECONFIGURATIONS, Seat, SuccessionError, Switch, is_version_label,
};
pub use content::{Content, ContentHasher};
pub use cosignature::{Cosignature, CosignerKey};
pub use decoding::{content_decoder, decode_content};
pub use digest::Digest;
pub use encoding::{EncodingError, decode_text};
pub use enrolment::{Enrolment, Possession};
pub use epochs::{EpochError, Epochs, MAX_EPOCHS_BYTES, claimed_origin};
pub use error::ProofError;
pub use error_code::{ERROR_CODES, ErrorCode};
pub use fields::{Field, FieldBlock};
pub use forwarding::{forwarded, is_forwarded, is_hop_by_hop};
pub use header::{
    MAX_INLINE_BYTES, PROOF_HEADER, PROOF_RELATION, decode_header, encode_header, linked_proof,
    proof_link, proof_path,
};
pub use header_list::Headers;
pub use idempotency_key::{IdempotencyKey, key_expiry_ms};
pub use keys::{PublicKey, SecretKey, Signature};
pub use leaf::{Client, LeafKind, MAX_LEAF_BYTES, ResponseLeaf, key_hash};
pub use legacy::{LegacyBlock, LegacyKind, LegacyLeaf};
pub use membership::{MAX_MEMBERS, Member, Membership};
pub use note::{LogKey, SignedCheckpoint, SignedNote};
pub use note_signature::{KeyId, NoteSignature};
pub use outcalls::{MAX_CALLING_PATHS, MAX_UPSTREAMS, Outcalls, OutcallsError};
pub use pending::Pending;
pub use policy::Policy;
pub use read_proof::{READ_HEADER, READ_PROOF_HEADER, ReadProof, read_statement};
pub use reconfiguration::{MAX_RECONFIGURATION_BYTES, Reconfiguration, ReconfigurationError};
pub use recovery::{MAX_CARRIED, Recovery};
pub use replica_id::ReplicaId;
pub use request_digest::{RequestBase, RequestParts};
pub use request_fields::{FieldNames, RequestFields};
pub use request_target::split_url;
pub use saved_file::SavedFile;
pub use saved_response::{SavedResponse, SavedResponseError};
pub use schedule::{
    Cron, MAX_SCHEDULES, SCHEDULE_HEADER, Schedule, ScheduleError, Schedules, TICK_DELAY_MS,
    TICK_MEMORY_MS, Tick,
};
pub use service::{Origin, ServiceName};
pub use tile::Tile;
pub use tlog_proof::TlogProof;
pub use verify::{
    Conditions, Freshness, MaxAge, OwnRequest, ReceivedResponse, SeenCheckpoint, Verified,
    check_continuity, verify, verify_head,
};
pub use verify_error::{FieldsMismatch, RequestMismatch, VerifyError};
pub use verify_read::{VerifiedRead, verify_read, verify_read_head};
pub use verify_saved::{VerifiedLegacy, VerifiedSaved, verify_saved, verify_saved_head};
