// What gateways serve as byzantine-identity.js. Beside a current byzantine.js it re-exports from there.
// The code below runs only beside that of release f637b30f, which lacks it: in a page that was loaded
// before an upgrade, or from an older replica during one. Do not extend it.
//
// SPDX-License-Identifier: Apache-2.0
/* eslint no-unused-vars: ["error", { "args": "none" }] -- Tree shaking leaves some parameters. */

import * as bundle from './byzantine.js'
import { ByzantineError, parsePolicy } from './byzantine.js'

// ---- src/errors.js ----
// Helpers that throw and copy errors.

/**
 * Throws a `ByzantineError` unless the condition holds.
 * @param {unknown} condition
 * @param {Code} code
 * @param {string} message
 * @param {Details} [details]
 * @returns {asserts condition}
 */
function demand(condition, code, message, details) {
  if (!condition) throw new ByzantineError(code, message, details)
}

// ---- src/bytes.js ----
// Conversions between bytes, byte strings and text (§2).

/** @type {(byte: string) => string} */
const hexByte = (byte) => byte.charCodeAt(0).toString(16).padStart(2, '0')
/** @type {(bytes: Iterable<string>) => string} */
const hex = (bytes) => Array.from(bytes, hexByte).join('')
/** @type {(bytes: Iterable<string>) => bigint} */
const bigEndian = (bytes) => BigInt(`0x${hex(bytes)}`)
/** @type {(bytes: string) => bigint} */
const littleEndian = (bytes) => bigEndian([...bytes].reverse())

/**
 * Converts in slices, because a function call takes a limited number of arguments.
 * @param {ArrayBuffer | Uint8Array} buffer
 * @returns {string}
 */
function fromBytes(buffer) {
  const bytes = new Uint8Array(buffer)
  let string = ''
  for (let i = 0; i < bytes.length; i += 8192) {
    string += Reflect.apply(String.fromCharCode, null, bytes.subarray(i, i + 8192))
  }
  return string
}

/**
 * @param {string} string
 * @returns {Uint8Array<ArrayBuffer>}
 */
function toBytes(string) {
  const bytes = new Uint8Array(string.length)
  for (let i = 0; i < bytes.length; i++) bytes[i] = string.charCodeAt(i)
  return bytes
}

/**
 * Returns the result of `read`, or `undefined` if it throws.
 * @template T
 * @param {() => T} read
 * @returns {T | undefined}
 */
function tryTo(read) {
  try {
    return read()
  } catch {
    return undefined
  }
}

/**
 * Decodes canonical base64. Any other text gives an empty string.
 * @param {string} text
 * @returns {string}
 */
function fromBase64(text) {
  const bytes = tryTo(() => atob(text)) ?? ''
  return btoa(bytes) === text ? bytes : ''
}

/**
 * Decodes valid UTF-8. Any other bytes give an empty string.
 * @param {Uint8Array} bytes
 * @returns {string}
 */
function fromUtf8(bytes) {
  const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
  return tryTo(() => decoder.decode(bytes)) ?? ''
}

/**
 * Reads a whole stream, and fails if it has more than `limit` bytes.
 * @param {ReadableStream<Uint8Array> | null | undefined} stream
 * @param {number} limit
 * @param {() => Promise<number>} [raise] Asked once for a higher limit, when `limit` is exceeded.
 * @returns {Promise<Uint8Array<ArrayBuffer>>}
 */
async function readUpTo(stream, limit, raise) {
  /** @type {[chunk: Uint8Array, offset: number][]} */
  const chunks = []
  const reader = stream?.getReader()
  let length = 0
  for (let chunk; (chunk = (await reader?.read())?.value); length += chunk.length) {
    if (length + chunk.length > limit) {
      await reader?.cancel()
      throw new ByzantineError('E_TOO_LARGE', `the response exceeds ${limit} bytes`)
    }
    chunks.push([chunk, length])
  }
  const bytes = new Uint8Array(length)
  for (const [chunk, offset] of chunks) bytes.set(chunk, offset)
  return bytes
}

// ---- src/crypto.js ----
// SHA-256 and strict Ed25519, on top of Web Crypto (§2).

const FIELD_PRIME = 2n ** 255n - 19n
const GROUP_ORDER = 2n ** 252n + 27742317777372353535851937790883648493n
atob('MC4CAQAwBQYDK2VwBCIEIA==')

/** @returns {SubtleCrypto} */
function subtle() {
  const message =
    'proofs cannot be checked without crypto.subtle, which browsers provide in secure contexts ' +
    'only. Load this page over HTTPS or from localhost, or use `byz proxy`'
  demand(globalThis.crypto?.subtle, 'E_NO_CRYPTO', message)
  return crypto.subtle
}

/** @type {(algorithm: string, bytes: Uint8Array) => Promise<string>} */
const digest = async (algorithm, bytes) =>
  fromBytes(await subtle().digest(algorithm, /** @type {BufferSource} */ (bytes)))
/** @type {(data: string | Uint8Array) => Promise<string>} */
const sha256 = (data) => digest('SHA-256', typeof data === 'string' ? toBytes(data) : data)
/** @type {(data: string | Uint8Array) => Promise<string>} */
const sha256Base64 = async (data) => btoa(await sha256(data))
/** @type {(point: string) => bigint} */
const yOf = (point) => littleEndian(point) % 2n ** 255n

/**
 * Whether a point is encoded canonically and is not of small order. Web Crypto need not check this.
 * The factors are zero for order 4, for orders 1 and 2, and for order 8 (where x² = −y²).
 * @param {string} point
 * @returns {boolean}
 */
function isStrong(point) {
  const y = yOf(point)
  const product = y * (y * y - 1n) * (121665n * y ** 4n - 121666n * (2n * y * y - 1n))
  return y < FIELD_PRIME && product % FIELD_PRIME !== 0n
}

/**
 * @param {CryptoKey} key
 * @param {string} signature
 * @param {string} message
 * @returns {Promise<boolean>}
 */
async function isSigned(key, signature, message) {
  const [r, s] = [signature.slice(0, 32), signature.slice(32)]
  const strict = signature.length === 64 && isStrong(r) && littleEndian(s) < GROUP_ORDER
  return strict && subtle().verify('Ed25519', key, toBytes(signature), toBytes(message))
}

// ---- src/grammar.js ----
// Building blocks for the line-based text formats (§2).

const DECIMAL = '(?:0|[1-9]\\d{0,18})'
const DIGEST = '[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]='
const ORIGIN = '[!-*,-~]{1,400}'

/**
 * Builds the pattern of a text that consists of exactly these lines.
 * @type {(...lines: string[]) => RegExp}
 */
const grammar = (...lines) => new RegExp(`^${textOf(lines)}$`)

/** @type {(lines: string[]) => string} */
const textOf = (lines) => lines.map((line) => `${line}\n`).join('')
/** @type {(number: string | bigint) => boolean} */
const fits63Bits = (number) => BigInt(number) < 2n ** 63n

/**
 * Removes outer spaces and tabs. The usual `[ \t]+$` takes quadratic time on hostile input.
 * @type {(value: string) => string}
 */
const trim = (value) => /[^ \t](?:.*[^ \t])?/s.exec(value)?.[0] ?? ''

// ---- src/headers.js ----
// Lookup in a list of header fields.

/**
 * @param {Fields} fields
 * @param {string} name
 * @returns {string[]}
 */
function valuesOf(fields, name) {
  return fields.filter(([other]) => other.toLowerCase() === name).map(([, value]) => trim(value))
}

/**
 * Returns the members of a field that is a list of tokens.
 * @param {Fields} fields
 * @param {string} name
 * @returns {string[]}
 */
function membersOf(fields, name) {
  return valuesOf(fields, name).flatMap((value) => value.toLowerCase().split(',').map(trim))
}

// ---- src/request.js ----
// Comparison of the request with the certified one (§5; steps 10 and 11).

/**
 * `hashing` is the body's SHA-256, if the caller has already started to compute it.
 * @typedef {OwnRequest & { hashing?: Promise<string> }} SentRequest
 */

const IN_FIRST_DIGEST = ['authorization', 'content-type']

const NEVER_FORWARDED = new RegExp(
  '^(accept-encoding|byzantine-.*|cache-control|cdn-loop|connection|content-length|expect|' +
    'forwarded|host|http2-settings|idempotency-key|keep-alive|origin|pragma|priority|' +
    'proxy-authenticate|proxy-authorization|proxy-connection|referer|sec-.*|te|traceparent|' +
    'tracestate|trailer|transfer-encoding|upgrade|via|x-forwarded-.*|x-real-ip|x-request-id|' +
    'x-varnish)$',
)

/** @type {(key: string) => string} */
const quoteKey = (key) => `"${key.replace(/["\\]/g, '\\$&')}"`

/**
 * Returns the header fields of the signature base.
 * @param {Fields} headers
 * @returns {Fields}
 */
function baseFields(headers) {
  const present = IN_FIRST_DIGEST.filter((name) => valuesOf(headers, name).length > 0)
  return present.map((name) => [name, requestValue(headers, name)])
}

/**
 * @param {Fields} headers
 * @param {string} field
 * @returns {string}
 */
function requestValue(headers, field) {
  const value = valuesOf(headers, field).join(field === 'cookie' ? '; ' : ', ')
  const invalid = `the field \`${field}\` has a character that HTTP does not allow`
  demand(/^[\t -~\x80-\xff]*$/.test(value), 'E_REQUEST', invalid, { field })
  return value
}

/**
 * Returns the sorted names of the fields that the second request digest covers.
 * @param {Fields} headers
 * @param {string[]} dropped
 * @returns {string[]}
 */
function forwardedNames(headers, dropped) {
  const apart = [...IN_FIRST_DIGEST, ...membersOf(headers, 'connection')]
  /** @param {string} name */
  const hyphenated = (name) => name.replaceAll('_', '-')
  /** @param {string} name */
  const isDropped = (name) => NEVER_FORWARDED.test(name) || dropped.map(hyphenated).includes(name)
  const names = [...new Set(headers.map(([name]) => name.toLowerCase()))].sort()
  return names.filter((name) => !apart.includes(name) && !isDropped(hyphenated(name)))
}

// ---- src/client/epochs.js ----
// Loads the second module, which only a reconfigured service needs (§15).

const loadEpochs = () => import('./byzantine-epochs.js')

// ---- src/proof.js ----
// Parsing of proofs (§9, §10; steps 1 and 2).

/** @typedef {{ text: string, origin: string, size: bigint, root: string }} Checkpoint */

/** @typedef {{ name: string, id: string, bytes: string }} SignatureLine */

/**
 * @typedef {object} Proof
 * @property {string} text
 * @property {string} leaf
 * @property {string} block
 * @property {bigint} index
 * @property {string[]} path
 * @property {Checkpoint} checkpoint
 * @property {SignatureLine[]} signatures
 */

const WELL_KNOWN = '/.well-known/byzantine'
const PROOF_RELATION = 'rel="https://byzantine.dev/rel/proof"'
const CHECKPOINT = grammar(`(${ORIGIN})`, `(${DECIMAL})`, `(${DIGEST})`)

/**
 * @param {unknown} condition
 * @param {string} part
 * @returns {asserts condition}
 */
function demandForm(condition, part) {
  demand(condition, 'E_PROOF_FORMAT', `the proof's ${part} is malformed`)
}

/**
 * @param {string} text
 * @returns {Checkpoint}
 */
function parseCheckpoint(text) {
  const [, origin, size, root] = CHECKPOINT.exec(text) ?? []
  demandForm(origin && fits63Bits(size), 'checkpoint')
  return { text, origin, size: BigInt(size), root: atob(root) }
}

/**
 * @param {string} line
 * @returns {SignatureLine}
 */
function parseSignature(line) {
  const [, name, encoded] = /^\u2014 ([^\p{White_Space}+]+) (.+)$/u.exec(line) ?? []
  const bytes = fromBase64(encoded ?? '')
  demandForm(bytes.length > 4, 'signature line')
  return { name, id: bytes.slice(0, 4), bytes: bytes.slice(4) }
}

// ---- src/signatures.js ----
// The checkpoint's signatures (steps 3 to 5).

/** @type {(line: SignatureLine, key: VerifierKey) => boolean} */
const belongsTo = (line, key) => line.name === key.name && line.id === key.id

/**
 * @param {CryptoKey} key
 * @param {string} bytes
 * @param {Checkpoint} checkpoint
 * @returns {Promise<boolean>}
 */
async function isCosigned(key, bytes, checkpoint) {
  const time = bigEndian(bytes.slice(0, 8))
  const message = `cosignature/v1\ntime ${time}\n${checkpoint.text}`
  return fits63Bits(time) && isSigned(key, bytes.slice(8), message)
}

// ---- src/client/exchange.js ----
// One HTTP exchange with one gateway.

const PROOF_LINK = new RegExp(
  `(?:^|, )(<${WELL_KNOWN}/proof/[0-9a-f]{64}/[0-9a-f]{64}>; ${PROOF_RELATION})(?:, |$)`,
)

/**
 * Reads a whole response of at most `limit` bytes. Unverified redirects are never followed.
 * @param {Partial<Pick<Settings, 'fetch' | 'partial'>>} settings
 * @param {string} url
 * @param {RequestInit} init
 * @param {number} limit
 * @param {(headers: Fields) => Promise<number>} [raise] Gives a higher limit for a longer body.
 * @returns {Promise<Received>}
 */
async function exchange(settings, url, init, limit, raise) {
  const send = settings.fetch ?? fetch
  try {
    const response = await send(url, { ...init, redirect: 'manual', cache: 'no-store' })
    const hidden = 'browsers hide the proof of a redirect. Request its target instead'
    demand(response.type !== 'opaqueredirect' && !response.redirected, 'E_REDIRECTED', hidden)
    const headers = [...response.headers].flatMap(withProofLinkApart)
    const body = await readUpTo(response.body, limit, raise && (() => raise(headers)))
    return { status: response.status, headers, body, partial: settings.partial }
  } catch (cause) {
    if (cause instanceof ByzantineError) throw cause
    // Node reports the network error as the cause of a generic `TypeError`.
    const error = /** @type {Error & { cause?: Error }} */ (cause)
    throw new ByzantineError('E_UNREACHABLE', (error?.cause ?? error)?.message, { cause })
  }
}

/**
 * Separates the gateway's proof link from the app's links, which `Headers` has joined.
 * @param {Fields[number]} field
 * @returns {Fields}
 */
function withProofLinkApart([name, value]) {
  const lines = name === 'link' && value ? value.split(PROOF_LINK).filter(Boolean) : [value]
  return lines.map((line) => [name, line])
}

// ---- src/client/timeout.js ----
// Timeouts and cancellation.

/**
 * Runs `work` with a signal that aborts when `outer` does, after `ms`, or when the work ends.
 * @template T
 * @param {number} ms
 * @param {AbortSignal | undefined} outer
 * @param {(signal: AbortSignal) => Promise<T>} work
 * @returns {Promise<T>}
 */
async function within(ms, outer, work) {
  outer?.throwIfAborted()
  const inner = new AbortController()
  const follow = () => inner.abort(outer?.reason)
  const expire = () => inner.abort(new ByzantineError('E_TIMEOUT', `no response within ${ms} ms`))
  const timer = setTimeout(expire, Math.min(ms, 2 ** 31 - 1))
  outer?.addEventListener('abort', follow)
  try {
    return await Promise.race([aborted(inner.signal), work(inner.signal)])
  } finally {
    clearTimeout(timer)
    outer?.removeEventListener('abort', follow)
    inner.abort('over')
  }
}

/**
 * @param {AbortSignal} signal
 * @returns {Promise<never>}
 */
function aborted(signal) {
  return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
}

// ---- src/identity/agreed-time.js ----
// The time from which the key of a signed request expires.
//
// The agreed time never goes back, so it stays ahead of clocks that were wrong, and a key that
// expires by the client's clock has already ended. The time is read before signing: to sign again
// after a refusal could run a request twice. It is taken from cosignatures, so that no gateway can
// prolong a signature.

/** Far more than a checkpoint with all its signatures takes. */
const MAX_NOTE_BYTES = 64 * 1024

/** How long the gateways get to send their checkpoints. After that, the local clock must do. */
const ASK_TIMEOUT_MS = 2000

/** How long their answer is used. */
const FRESH_FOR_MS = 10_000

/**
 * The latest certified time, and the last round of questions with its start.
 * @typedef {{ latest: number, asked: number, round?: Promise<void> }} Known
 */

/** @type {WeakMap<Context, Known>} */
const times = new WeakMap()

/**
 * The local clock or the agreed time in milliseconds, whichever is later.
 * @param {Context} client
 * @param {AbortSignal} [signal] Ends the wait, but not the round, which other calls share.
 * @returns {Promise<number>}
 */
async function serviceTime(client, signal) {
  const known = times.get(client) ?? { latest: 0, asked: -Infinity }
  times.set(client, known)
  if (performance.now() - known.asked > FRESH_FOR_MS) {
    known.asked = performance.now()
    const limit = Math.min(ASK_TIMEOUT_MS, client.settings.timeoutMs)
    known.round = within(limit, undefined, (it) => askAll(client, known, it)).catch(() => {})
  }
  await within(Infinity, signal, async () => known.round)
  return Math.max(Date.now(), known.latest)
}

/**
 * Hears more gateways than may be faulty, since one can send an old checkpoint.
 * @param {Context} client
 * @param {Known} known
 * @param {AbortSignal} signal
 * @returns {Promise<void>}
 */
function askAll(client, known, signal) {
  const { settings, policy } = client
  let missing = Math.floor((policy.replicas.length - 1) / 3) + 1
  return new Promise((resolve) => {
    const asked = settings.servers.map(async (gateway) => {
      const url = `${gateway}${WELL_KNOWN}/checkpoint`
      const { status, body } = await exchange(settings, url, { signal }, MAX_NOTE_BYTES)
      // Before the first request there is no checkpoint. Any other error says nothing.
      if (status !== 404) {
        const time = await certifiedTime(client, gateway, fromUtf8(body), signal)
        known.latest = Math.max(known.latest, time)
      }
      if (--missing === 0) resolve()
    })
    Promise.allSettled(asked).then(() => resolve())
  })
}

/**
 * The latest time that a quorum has cosigned in this note; 0 if there is none.
 * @param {Context} client
 * @param {string} gateway
 * @param {string} note
 * @param {AbortSignal} signal
 * @returns {Promise<number>}
 */
async function certifiedTime(client, gateway, note, signal) {
  const [text, signatures] = note.split('\n\n')
  const checkpoint = parseCheckpoint(`${text}\n`)
  const lines = signatures.trimEnd().split('\n').map(parseSignature)
  if (checkpoint.origin !== client.policy.origin) {
    await (await loadEpochs()).policyAt(client, gateway, checkpoint.origin, signal)
  }
  const { replicas, quorum } = /** @type {ParsedPolicy} */ (client.policy)
  const cosigned = replicas.map(async (replica) => {
    const line = lines.find((it) => belongsTo(it, replica))
    const valid = line && (await isCosigned(replica.key, line.bytes, checkpoint))
    return valid ? Number(bigEndian(line.bytes.slice(0, 8))) : 0
  })
  const seconds = (await Promise.all(cosigned)).sort((one, other) => other - one)
  return 1000 * seconds[quorum - 1]
}

// ---- src/identity/index.js ----
// Signs requests (§16). `npm run build` bundles it into ../../byzantine-identity.js.

/** How far ahead a random key expires. */
const LIFETIME_MS = 5 * 60 * 1000

const EXPIRY = /^until-\d{13}-/

/** Fields that the signature replaces, or that have a fixed place in it. */
const REPLACED = ['content-digest', 'signature', 'signature-input']

/**
 * The public key and the origin of each client. The origin is that of the trusted policy, so that a
 * retry in a later epoch has the same bytes.
 * @type {WeakMap<Settings, { client: string, origin: string }>}
 */
const signers = new WeakMap()

/**
 * Returns the request with a key that expires, signed with every field that a gateway forwards.
 * @param {Settings} settings
 * @param {Outgoing} request
 * @param {Context} [context] Missing if a gateway of an earlier release served byzantine.js.
 * @param {AbortSignal} [signal]
 * @returns {Promise<Outgoing & { client: string }>}
 */
async function sign(settings, request, context, signal) {
  const { privateKey } = /** @type {CryptoKeyPair} */ (settings.identity)
  const { client, origin } = signers.get(settings) ?? (await signerOf(settings))
  const [given] = valuesOf(request.headers, 'content-digest')
  const digest = given ?? `sha-256=:${await sha256Base64(request.body)}:`
  const headers = request.headers.filter(([name]) => !REPLACED.includes(name))
  const now = context && !request.key ? await serviceTime(context, signal) : Date.now()
  const key = expiringKey(request, now)
  const covered = components({ ...request, headers }, key, digest)
  const names = covered.map(([name]) => `"${name}"`).join(' ')
  const parameters = `(${names});keyid="${client}";tag="${origin}"`
  const lines = [...covered, ['@signature-params', parameters]]
  const base = lines.map(([name, value]) => `"${name}": ${value}`).join('\n')
  const signature = btoa(fromBytes(await crypto.subtle.sign('Ed25519', privateKey, toBytes(base))))
  headers.push(
    ['content-digest', digest],
    ['signature-input', `byzantine=${parameters}`],
    ['signature', `byzantine=:${signature}:`],
  )
  return { ...request, headers, key, client }
}

/**
 * @param {Settings} settings
 * @returns {Promise<{ client: string, origin: string }>}
 */
async function signerOf(settings) {
  const { privateKey, publicKey } = settings.identity ?? {}
  if (privateKey?.algorithm?.name !== 'Ed25519' || !publicKey?.extractable) {
    throw new TypeError(
      "`identity` must be an Ed25519 key pair, as from generateKey('Ed25519', false, ['sign'])",
    )
  }
  const client = btoa(fromBytes(await crypto.subtle.exportKey('raw', publicKey)))
  const signer = { client, origin: (await parsePolicy(settings.policy)).origin }
  signers.set(settings, signer)
  return signer
}

/**
 * A caller's key must bring its own expiry: one that differs between the caller's retries would make
 * each of them run. It is noted on the request, because the keys of its redirects need it too.
 * @param {Outgoing} request
 * @param {number} now
 * @returns {string}
 */
function expiringKey(request, now) {
  const { key, expiry } = request
  if (!key) {
    const random = hex(fromBytes(crypto.getRandomValues(new Uint8Array(16))))
    return `until-${now + LIFETIME_MS}-${random}`
  }
  if (expiry) return expiry + key
  request.expiry = EXPIRY.exec(key)?.[0]
  if (request.expiry) return key
  throw new TypeError(
    'the Idempotency-Key of a signed request must have the form until-<Unix time in ms>-<text>',
  )
}

/**
 * @param {Outgoing} request
 * @param {string} key
 * @param {string} digest
 * @returns {Fields}
 */
function components({ method, url, headers }, key, digest) {
  const [path] = url.split('?', 1)
  /** @type {Fields} */
  const others = forwardedNames(headers, []).map((name) => [name, valuesOf(headers, name)[0]])
  return [
    ['@method', method],
    ['@path', path],
    ['@query', url.slice(path.length) || '?'],
    ['idempotency-key', quoteKey(key)],
    ['content-digest', digest],
    ...[...baseFields(headers), ...others].sort(([one], [other]) => (one < other ? -1 : 1)),
  ]
}

const chosen = bundle.internal ? { ...bundle.internal, ...bundle } : { sign }
const chosenSign = chosen.sign

export {
  chosenSign as sign,
}
