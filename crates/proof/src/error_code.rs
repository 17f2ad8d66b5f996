//! The error codes of verifiers, as listed in the error reference.

/// An error code that verifiers report, with a general explanation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct ErrorCode {
    /// The code, such as `E_BODY`; it is the same in every verifier.
    pub code: &'static str,
    /// What the code means.
    pub meaning: &'static str,
    /// What to do about it.
    pub next_step: &'static str,
}

const RETRY_ELSEWHERE: &str = "Send the request to another gateway with the same idempotency key, \
                               and keep this response as evidence.";

/// Every code, in the order of the checks: `E_POLICY`, those of
/// [`VerifyError::name`](crate::VerifyError::name), and `E_KEY_TAKEN`, `E_EPOCH`,
/// `E_RECOVERED` and `E_CHECKPOINT_EXPIRED`, which clients report.
pub const ERROR_CODES: &[ErrorCode] = &[
    ErrorCode {
        code: "E_POLICY",
        meaning: "The policy file is empty, malformed or in an unsupported encoding.",
        next_step: "Get the policy again from the operator of the service, who prints it with \
                  `byz policy`.",
    },
    ErrorCode {
        code: "E_NO_PROOF",
        meaning: "The response has no proof, or only a link to one. Errors from the gateway \
                  itself (such as 429, 503 and 504) and responses from `byz proxy` never have a \
                  proof.",
        next_step: "Fetch the linked proof if there is one. Otherwise save a gateway's response with \
                  its headers, or send the request again with the same idempotency key.",
    },
    ErrorCode {
        code: "E_PROOF_FORMAT",
        meaning: "The proof is malformed, or the response has more than one.",
        next_step: RETRY_ELSEWHERE,
    },
    ErrorCode {
        code: "E_ORIGIN",
        meaning: "The proof is for a different service than the policy, or for an epoch that \
                  the verifier cannot reach from it. Recreating a service, as `byz run --fresh` \
                  does, also changes its origin.",
        next_step: "For a saved response of a later epoch, add `--gateway` or `--epochs` to `byz \
                  verify`. Otherwise get the policy from the operator of the service, not from a \
                  gateway. The request may have run, so repeat it with the same idempotency key.",
    },
    ErrorCode {
        code: "E_SIGNATURE",
        meaning: "A signature in the proof does not match the checkpoint, so one of them was \
                  altered.",
        next_step: RETRY_ELSEWHERE,
    },
    ErrorCode {
        code: "E_QUORUM",
        meaning: "The proof does not have exactly the required number of signatures from \
                  distinct replicas in the policy.",
        next_step: RETRY_ELSEWHERE,
    },
    ErrorCode {
        code: "E_LEAF",
        meaning: "The certified log entry is not a response from this service, or it has the \
                  legacy format, which is accepted only for saved responses.",
        next_step: RETRY_ELSEWHERE,
    },
    ErrorCode {
        code: "E_INCLUSION",
        meaning: "The log entry is not in the tree that the replicas signed, so the entry or \
                  its inclusion path was altered.",
        next_step: RETRY_ELSEWHERE,
    },
    ErrorCode {
        code: "E_REDIRECTED",
        meaning: "The HTTP client followed a redirect, so the response is not for the URL that \
                  was requested.",
        next_step: "Turn off automatic redirects. If you trust the target of the redirect, \
                  request it with a new idempotency key.",
    },
    ErrorCode {
        code: "E_KEY",
        meaning: "The proof is for a request with a different idempotency key or client.",
        next_step: "Verify with the key that was sent. If you did, the gateway is replaying an \
                  old response: use another gateway.",
    },
    ErrorCode {
        code: "E_REQUEST",
        meaning: "The proof is for a different request: the method, path, query, body or a \
                  header differs from yours.",
        next_step: "Check that you gave the verifier the request exactly as it was sent. If you \
                  did, the gateway or a proxy in front of it altered the request.",
    },
    ErrorCode {
        code: "E_STATUS",
        meaning: "The status code differs from the one that the replicas certified.",
        next_step: RETRY_ELSEWHERE,
    },
    ErrorCode {
        code: "E_FIELDS",
        meaning: "A response header that the replicas certified was changed or removed.",
        next_step: RETRY_ELSEWHERE,
    },
    ErrorCode {
        code: "E_BODY",
        meaning: "The body differs from the one that the replicas certified.",
        next_step: "If the response was saved by a tool that reformats text, save it again with \
                  `curl -si -o FILE URL`. Otherwise send the request to another gateway with \
                  the same idempotency key, and keep this response as evidence.",
    },
    ErrorCode {
        code: "E_STALE",
        meaning: "The response is authentic, but older than the maximum age that you set.",
        next_step: "Send the request again with a new idempotency key.",
    },
    ErrorCode {
        code: "E_ROLLBACK",
        meaning: "The signed log is inconsistent with a checkpoint that this client saw \
                  earlier. It was rolled back, or different clients are shown different \
                  histories.",
        next_step: "Keep both checkpoints as evidence and report them to the operator of the \
                  service.",
    },
    ErrorCode {
        code: "E_KEY_TAKEN",
        meaning: "A different request already ran under the random idempotency key that the \
                  client generated. Someone who saw your request may have submitted an altered \
                  copy.",
        next_step: "Check what that request changed before you send yours again with a new key.",
    },
    ErrorCode {
        code: "E_EPOCH",
        meaning: "A reconfiguration proof, from a gateway or from the epochs file, does not lead \
                  from the policy to the next epoch. Or a live response is from an epoch that \
                  has ended.",
        next_step: "Send the request to another gateway with the same idempotency key. If all \
                  fail, the service may have been recreated: get its policy from the operator. \
                  Restore or delete an epochs file that is damaged, or has a reconfiguration that \
                  a recovery lost.",
    },
    ErrorCode {
        code: "E_RECOVERED",
        meaning: "A gateway or the epochs file says that the service lost its quorum and was \
                  recovered with new keys, and the policy does not accept that recovery. Anybody \
                  can make this claim. If it is true, the latest writes may be lost.",
        next_step: "Ask the operator of the service for the digest of the recovery and the epoch \
                  that it ended, without going through a gateway. Then run `byz policy URL \
                  --policy FILE --accept-recovery DIGEST`, or add the lines `# accept-recovery \
                  DIGEST` and `# recovery-ended-epoch NUMBER` to the policy.",
    },
    ErrorCode {
        code: "E_CHECKPOINT_EXPIRED",
        meaning: "The response is authentic, but the gateways have pruned the hashes that link it \
                  to the checkpoint that this client saved. This is no evidence of a fork, but \
                  one since that checkpoint cannot be ruled out.",
        next_step: "The request has run. If the checkpoint is old enough to have been pruned, \
                  discard it, and repeat the request with the same idempotency key. Otherwise \
                  keep it, and ask the operator of the service.",
    },
];
