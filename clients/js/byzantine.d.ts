/** Creates a client that accepts a response from any gateway, but only with a valid proof. */
export function createClient(options: ClientOptions): Client

/**
 * Reads a policy for {@link verify}, from its text or from a file's contents (UTF-8, or UTF-16 with
 * a byte order mark). Rejects with `E_POLICY` or `E_NO_CRYPTO`.
 */
export function parsePolicy(text: string | Uint8Array): Promise<Policy>

/**
 * Checks one response, offline. Rejects with the error of the first step that fails. With
 * `conditions.request`, that is `E_EPOCH` if the policy says that a recovery has ended its epoch.
 */
export function verify(
  policy: Policy,
  response: Received,
  conditions?: Conditions,
): Promise<Certified>

/** Like {@link verify}, but also accepts the legacy format and ended epochs. Only for saved responses. */
export function verifySaved(
  policy: Policy,
  response: Received,
  conditions?: Conditions,
): Promise<(Certified & { legacy: false }) | CertifiedLegacy>

/**
 * Like `verify`, for a response with `Byzantine-Read-Proof`. `conditions.request` must be a GET
 * or HEAD with `Byzantine-Read: 1` and a key that was never sent before.
 */
export function verifyRead(
  policy: Policy,
  response: Received,
  conditions: Conditions,
): Promise<Certified>

/**
 * A trusted policy, and the policies that verified reconfiguration proofs derive from it. A recovery
 * record is followed only if the trusted policy has the line `# accept-recovery DIGEST`.
 * With `# recovery-ended-epoch NUMBER`, no live response verifies up to that epoch.
 */
export class Epochs {
  constructor(policy: Policy)
  /** The policy of the latest known epoch. */
  readonly current: Policy
  /** The verified proofs, in the format of an epochs file. */
  readonly text: string
  /** Verifies the proofs of an epochs file. Rejects with `E_EPOCH` or `E_RECOVERED`. */
  load(file: string): Promise<void>
  /** Enters the next epoch by the proof that ends the current one. Rejects like `load`. */
  extend(proof: string): Promise<void>
  /** Fetches and verifies the proofs up to the epoch of an origin. */
  follow(origin: string, source: EpochSource): Promise<void>
  /** The policy with this origin, if it is known. */
  find(origin: string): Policy | undefined
  /**
   * The policy that a saved response must be verified with. Rejects with `E_ORIGIN` if proofs are
   * missing and no `gateway` has them. `proof` is used instead of the `Byzantine-Proof` field.
   */
  policyOf(
    response: Pick<Received, 'headers'>,
    options?: EpochSource & { proof?: string | null },
  ): Promise<Policy>
}

export interface EpochSource {
  /** Any gateway; it need not be trusted. Without one, nothing is fetched. */
  gateway?: string | URL
  /** Ends the fetching. Default: a timeout of 30 seconds. */
  signal?: AbortSignal
  /** Replaces the global `fetch`. */
  fetch?: (url: string, init: RequestInit) => Promise<Response>
}

export interface ClientOptions {
  /** The gateways' origins, such as `https://r0.example`; each gateway once. */
  servers: Iterable<string | URL>
  /** The policy, as {@link parsePolicy} takes it. Get it from whoever operates the service. */
  policy: string | Uint8Array
  /**
   * An Ed25519 key pair that signs every request; the private key need not be extractable. The
   * service must have `http.clientSignatures` on.
   */
  identity?: { privateKey: SigningKey; publicKey: SigningKey }
  /**
   * Asks for GET and HEAD requests to be answered without ordering, unless they are signed or have
   * your own `Idempotency-Key`. Such a response is as current, but is in no log. Default: false.
   */
  unorderedReads?: boolean
  /** The timeout per gateway in the first round; it doubles in each later one. Default: 3000. */
  timeoutMs?: number
  /** How long a request is retried with one idempotency key. Default: 30000. */
  deadlineMs?: number
  /** The size limit for a response body. Default: 8 MiB, or the length in a valid proof. */
  maxBodyBytes?: number
  /** The result of {@link Client.checkpoint} in an earlier run. */
  checkpoint?: string
  /**
   * Called if the gateways have pruned the hashes for the client's checkpoint. Return `true` to
   * discard it and go on; otherwise the call fails with `E_CHECKPOINT_EXPIRED`.
   */
  discardExpired?: (checkpoint: string) => boolean
  /** The contents of an epochs file: what {@link onEpochs} got in an earlier run. Verified again. */
  epochs?: string
  /** Called after the client has entered a later epoch, with all proofs since its policy. */
  onEpochs?: (epochs: string) => void
  /** Called for each step of each call. */
  onEvent?: (event: CallEvent) => void
  /** Replaces the global `fetch`. It must not add header fields that reach the app. */
  fetch?: (url: string, init: RequestInit) => Promise<Response>
}

/** A `CryptoKey`, under whichever name the runtime's declarations have it. */
type SigningKey = Parameters<typeof crypto.subtle.sign>[1]

export interface Client {
  /** Like the global `fetch`, for a path, or a URL at any of the servers. */
  fetch(this: void, input: string | URL | Request, init?: RequestInit): Promise<VerifiedResponse>
  /** The gateways that have failed or sent an invalid response so far. */
  noticed(): Noticed[]
  /** The largest checkpoint seen; every response so far is in its log. */
  checkpoint(): string | undefined
}

/** Status, fields and body are the certified ones. */
export interface VerifiedResponse extends Response {
  readonly certified: Answer
  clone(): VerifiedResponse
}

export interface Answer extends Certified {
  /** The gateway that delivered the response. */
  gateway: string
  /** The request's idempotency key, without quotes. After a redirect, that of the last request. */
  key: string
  /** Hexadecimal digests of the request and response bodies. Verification never uses SHA-1. */
  digests(algorithm?: 'SHA-256' | 'SHA-1'): Promise<{ input: string; output: string }>
}

export interface Noticed {
  gateway: string
  /** Attempts that gave no usable response, including `lies`. */
  failures: number
  failedAtMs: number
  /** Calls in which its response failed verification and another gateway's passed. */
  lies: number
  /** The error of the last such call, with its `evidence`. */
  lastLie?: ByzantineError
}

export type CallEvent = { gateway: string; key: string } & (
  | { type: 'sent' | 'answered' | 'verified' }
  | { type: 'signature'; replica: number; valid: boolean }
  | { type: 'failed'; error: ByzantineError }
)

export interface Policy {
  readonly origin: string
  readonly service: string
  /** How many replicas must sign. */
  readonly quorum: number
  /** Indexed by replica number; keys are in base64. */
  readonly replicas: readonly { readonly name: string; readonly publicKey: string }[]
}

/** Field lines in order. A value has one character for each byte, as in `Headers`. */
export type Fields = [name: string, value: string][]

export interface Received {
  status: number
  headers: Fields
  body: Uint8Array
  /** Fields may be hidden, as in a browser: absent certified fields are not an error. */
  partial?: boolean
  /** The runtime has dropped the body, as `fetch` does for a 205: none is compared or returned. */
  bodyHidden?: boolean
}

export interface OwnRequest {
  method: string
  /** A URL, or a path with its query. */
  url: string
  headers?: Fields
  body?: Uint8Array
  /** Without quotes; absent if the gateway chose the key. */
  key?: string | null
  /** The signer's public key in base64, or `-`. */
  client?: string
  /** More fields may have been sent than `headers` has. */
  partial?: boolean
}

export interface Conditions {
  /** Without it, a proof shows only that this is the response to some request. */
  request?: OwnRequest | null
  /** The proof's text; used instead of the `Byzantine-Proof` field. */
  proof?: string | null
  redirected?: boolean
  maxAgeMs?: number | null
  nowMs?: number | null
  /** A checkpoint seen before, and the consistency path between it and the proof's, in base64. */
  seen?: { checkpoint: string; path: string[] } | null
  onSignature?: (signature: { replica: number; valid: boolean }) => void
}

export interface Certified {
  status: number
  fields: Fields
  body: Uint8Array
  /** `app`, or why the replicas generated the response themselves (502, 422, 408). */
  kind: 'app' | 'verdict' | 'reused' | 'late'
  /** The request's place in the agreed order: its batch, and its `index` in that. */
  sequence: number
  index: number
  /** The agreed time. */
  timeMs: number
  /** Until when the request can be repeated under its key without running again. */
  untilMs: number
  signers: number[]
  freshness: 'unbound' | 'gateway-key' | 'own-key'
  /** Request fields that reached the app with values that could not be checked. */
  unchecked: string[]
  /** An unordered read. It is in no log: `checkpoint` and `path` are empty, and `position` is -1. */
  unordered?: true
  /** The whole proof, to keep. The members below are parts of it. */
  proof: string
  leaf: string
  checkpoint: string
  /** The leaf's place in the log. */
  position: number
  /** Its siblings up to the root, in base64. */
  path: { hash: string; side: 'left' | 'right' }[]
}

/** What a proof in the legacy format certifies. It has no request id and no expiry of the key. */
export interface CertifiedLegacy extends Omit<Certified, 'kind' | 'untilMs'> {
  legacy: true
  /** `limit` is a certified 429. */
  kind: 'app' | 'verdict' | 'reused' | 'limit'
  /** The only request fields covered. A gateway may have added, changed or removed any other. */
  covered: string[]
}

/** The steps of docs/proof-format.md §11 and §15. */
export type VerificationCode =
  | 'E_POLICY'
  | 'E_NO_PROOF'
  | 'E_PROOF_FORMAT'
  | 'E_ORIGIN'
  | 'E_SIGNATURE'
  | 'E_QUORUM'
  | 'E_LEAF'
  | 'E_INCLUSION'
  | 'E_FIELDS'
  | 'E_REDIRECTED'
  | 'E_KEY'
  | 'E_REQUEST'
  | 'E_STATUS'
  | 'E_BODY'
  | 'E_STALE'
  | 'E_ROLLBACK'
  | 'E_EPOCH'
  | 'E_RECOVERED'

/** Explained in README.md. */
export type ClientCode =
  | 'E_NO_CRYPTO'
  | 'E_TIMEOUT'
  | 'E_KEY_TAKEN'
  | 'E_TOO_LARGE'
  | 'E_UNREACHABLE'
  | 'E_BUSY'
  | 'E_CHECKPOINT_EXPIRED'

export class ByzantineError extends Error {
  private constructor()
  readonly code: VerificationCode | ClientCode
  /**
   * For a failed call: the idempotency key with which to retry it, also after a redirect. Once a
   * request was sent, or if the caller chose the key, errors of other classes have it too.
   */
  readonly key?: string
  /** For a failed call: the last error of each gateway. */
  readonly attempts?: ByzantineError[]
  readonly gateway?: string
  /** The header field that was altered, lost or added. */
  readonly field?: string
  /** The status of a response without a proof. Not verified. */
  readonly status?: number
  /** For a failed call: the gateways agree in refusing the request with `status`. Not verified. */
  readonly refused?: boolean
  /** The response that failed verification, as received; `proof` if that was behind a link. */
  readonly evidence?: { response: Received; proof?: string }
  /** For `E_ROLLBACK` and `E_CHECKPOINT_EXPIRED`: the two checkpoints. */
  readonly checkpoints?: [string, string]
  /** For `E_ROLLBACK`: whether they contradict each other outright. */
  readonly proven?: boolean
}

/** Only for the package's other modules. */
export const internal: unknown
