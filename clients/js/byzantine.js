// A `fetch` that accepts only responses that a quorum of a Byzantine service's replicas signed.
//
// Generated from src/ by `npm run build`; do not edit. It has no dependencies.
// Sections (§) and steps refer to docs/proof-format.md.
// Keys, hashes and field values are byte strings, as in `atob` and `Headers`: one character per byte.
//
// SPDX-License-Identifier: Apache-2.0
// @ts-self-types="./byzantine.d.ts"

// ---- src/errors.js ----
// The error class, and helpers that throw and copy errors.

/** @typedef {Declared['code']} Code */

/**
 * The optional properties of an error.
 * @typedef {Omit<Declared, 'code' | keyof Error> & { cause?: unknown, retryAfterMs?: number }} Details
 */

/** Declares the details without class fields, which would put all of them on every error. */
const DetailedError = /** @type {new (message: string) => Error & Details} */ (Error)

class ByzantineError extends DetailedError {
  name = 'ByzantineError'

  /**
   * @param {Code} code
   * @param {string} message
   * @param {Details} [details]
   */
  constructor(code, message, details) {
    super(`${code}: ${message}`)
    Object.assign(this, details)
    this.code = code
  }
}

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

/**
 * Copies an error, and adds details and message lines.
 * @param {ByzantineError} error
 * @param {Details} details
 * @param {string[]} [notes]
 * @returns {ByzantineError}
 */
function amended(error, details, notes = []) {
  const message = [error.message.slice(`${error.code}: `.length), ...notes].join('\n')
  return new ByzantineError(error.code, message, { ...error, ...details })
}

/**
 * Gives any error a `key`. Calls can share an error, as the reason of their signal, so one that
 * has another key or is frozen is replaced by a copy of the same class.
 * @param {any} error
 * @param {string | undefined} key
 * @returns {unknown}
 */
function withKey(error, key) {
  if (Object(error) !== error) return error
  const property = { value: key, enumerable: !!key, configurable: true, writable: true }
  if (!('key' in error)) Reflect.defineProperty(error, 'key', property)
  if (error.key === key) return error
  const copy =
    error.constructor === DOMException
      ? new DOMException(error.message, error.name)
      : Object.create(new Proxy(error, { get: fromOriginal }))
  return Object.defineProperties(copy, { key: property, cause: { value: error } })
}

/**
 * Runs getters and methods on the original, because only that has the private fields.
 * @param {any} error
 * @param {string | symbol} name
 * @returns {unknown}
 */
function fromOriginal(error, name) {
  const value = error[name]
  const isMethod = typeof value === 'function' && !Object.hasOwn(error, name)
  return isMethod && name !== 'constructor' ? value.bind(error) : value
}

// ---- src/bytes.js ----
// Conversions between bytes, byte strings and text (§2).

const EMPTY = new Uint8Array()
/** @type {(text: string) => Uint8Array} */
const toUtf8 = (text) => new TextEncoder().encode(text)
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
    if (raise && length + chunk.length > limit) {
      limit = Math.max(limit, await raise())
      raise = undefined
    }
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

// ---- src/grammar.js ----
// Building blocks for the line-based text formats (§2).

const DECIMAL = '(?:0|[1-9]\\d{0,18})'
const DIGEST = '[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]='
const TOKEN = "[a-z0-9!#$%&'*+.^_`|~-]+"
const LABEL = '(?!-)[a-z0-9-]{1,63}(?<!-)'
const SERVICE = `(?=.{1,253}\n)${LABEL}(?:\\.${LABEL}){2,}`
const ORIGIN = '[!-*,-~]{1,400}'

/**
 * Builds the pattern of a text that consists of exactly these lines.
 * @type {(...lines: string[]) => RegExp}
 */
const grammar = (...lines) => new RegExp(`^${textOf(lines)}$`)

/** @type {(lines: string[]) => string} */
const textOf = (lines) => lines.map((line) => `${line}\n`).join('')
/** @type {(text: string) => string[]} */
const linesOf = (text) => text.split('\n').slice(0, -1)
/**
 * The words of lines that each follow a line feed.
 * @type {(text: string) => string[][]}
 */
const wordsAfter = (text) =>
  text
    .split('\n')
    .slice(1)
    .map((line) => line.split(' '))
/** @type {(number: string | bigint) => boolean} */
const fits63Bits = (number) => BigInt(number) < 2n ** 63n
/** @type {(items: string[] | number[] | bigint[]) => boolean} */
const ascends = (items) => items.every((item, i) => i === 0 || items[i - 1] < item)
/** @type {(text: string) => boolean} */
const isPrintable = (text) => /^[ -~]*$/.test(text)
/** @type {(text: string) => boolean} */
const isFieldValue = (text) => /^[\t -~\x80-\xff]*$/.test(text)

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

const MAX_PROOF_BYTES = 160 * 1024
const MAX_HEADER_BYTES = 192 * 1024
const CHECKPOINT = grammar(`(${ORIGIN})`, `(${DECIMAL})`, `(${DIGEST})`)

const PROOF = grammar(
  'c2sp\\.org/tlog-proof@v1',
  'extra (?<extra>.+)',
  `index (?<index>${DECIMAL})`,
  `(?<path>(?:${DIGEST}\n){0,63})`,
  '(?<checkpoint>(?:.+\n){3})',
  '(?<signatures>.+(?:\n.+){0,15})',
)

/**
 * @param {unknown} condition
 * @param {string} part
 * @returns {asserts condition}
 */
function demandForm(condition, part) {
  demand(condition, 'E_PROOF_FORMAT', `the proof's ${part} is malformed`)
}

/**
 * Returns the text of the proof in the `Byzantine-Proof` field.
 * @type {(headers: Fields) => string}
 */
const proofIn = (headers) => proofOf(valuesOf(headers, 'byzantine-proof'))

/**
 * The same for the lines of a field.
 * @param {string[]} lines
 * @returns {string}
 */
function proofOf([value, ...more]) {
  demand(value !== undefined, 'E_NO_PROOF', 'the response has no proof')
  demandForm(more.length === 0 && value.length <= MAX_HEADER_BYTES && isPrintable(value), 'header')
  const text = tryTo(() => decodeURIComponent(value.slice(2, -1))) ?? ''
  const escaped = fromBytes(toUtf8(text)).replace(/[^ !#$&-~]/g, (byte) => `%${hexByte(byte)}`)
  demandForm(value === `%"${escaped}"`, 'header')
  return text
}

/**
 * @param {string} text
 * @returns {Proof}
 */
function parseProof(text) {
  const parts = toUtf8(text).length <= MAX_PROOF_BYTES && PROOF.exec(text)?.groups
  demandForm(parts && fits63Bits(parts.index), 'text')
  return {
    text,
    ...parseExtra(parts.extra),
    index: BigInt(parts.index),
    path: linesOf(parts.path).map(fromBase64),
    checkpoint: parseCheckpoint(parts.checkpoint),
    signatures: parts.signatures.split('\n').map(parseSignature),
  }
}

/**
 * @param {string} encoded
 * @returns {{ leaf: string, block: string }}
 */
function parseExtra(encoded) {
  const extra = /^(.*?\n)\n(.*)$/s.exec(fromUtf8(toBytes(fromBase64(encoded))))
  demandForm(extra, '`extra`')
  return { leaf: extra[1], block: extra[2] }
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

// ---- src/exchange.js ----
// One HTTP exchange with one gateway.

const PROOF_LINK = new RegExp(
  `(?:^|, )(<${WELL_KNOWN}/proof/[0-9a-f]{64}/[0-9a-f]{64}>; ${PROOF_RELATION})(?:, |$)`,
)

/**
 * Reads a whole response of at most `limit` bytes. Unverified redirects are never followed.
 * @param {Pick<ClientOptions, 'fetch'> & Pick<Received, 'partial'>} settings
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
    const { status } = response
    // `fetch` drops the body of a 205, which an app may send although HTTP forbids it.
    return { status, headers, body, partial: settings.partial, bodyHidden: status === 205 }
  } catch (cause) {
    if (cause instanceof ByzantineError) throw cause
    // Node reports the network error as the cause of a generic `TypeError`.
    const error = /** @type {Error & { cause?: Error }} */ (cause)
    const message = (error?.cause ?? error)?.message + corsHint(settings, url)
    throw new ByzantineError('E_UNREACHABLE', message, { cause })
  }
}

/**
 * A browser reports a request that it has blocked like a gateway that is down.
 * @param {Pick<Received, 'partial'>} settings
 * @param {string} url
 * @returns {string}
 */
function corsHint({ partial }, url) {
  const { origin } = globalThis
  if (!partial || !origin || url.startsWith(`${origin}/`)) return ''
  return (
    `. If the gateway is up, the browser may have blocked the request (CORS): allow ${origin} ` +
    'with `byz run --cors-origin` or spec.http.cors.allowOrigins'
  )
}

/**
 * Reads one of a gateway's own pages.
 * @param {Pick<ClientOptions, 'fetch'>} settings
 * @param {string} gateway
 * @param {string} name
 * @param {AbortSignal} signal
 * @param {number} limit
 * @returns {Promise<{ status: number, text: string }>}
 */
async function page(settings, gateway, name, signal, limit) {
  const { status, body } = await exchange(
    settings,
    `${gateway}${WELL_KNOWN}/${name}`,
    { signal },
    limit,
  )
  return { status, text: fromUtf8(body) }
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

// ---- src/recent.js ----
// Shares checks between calls.

/** The most recent checks that have passed or are pending, by name. A failure is never kept. */
class RecentChecks {
  /** @type {Map<string, Promise<boolean>>} */
  #checks = new Map()
  #limit

  /** @param {number} limit */
  constructor(limit) {
    this.#limit = limit
  }

  /**
   * @param {string} name Everything that the result depends on.
   * @param {() => Promise<boolean>} check
   * @returns {Promise<boolean>}
   */
  once(name, check) {
    const known = this.#checks.get(name)
    if (known) return known
    const result = check()
    const forget = () => this.#checks.get(name) === result && this.#checks.delete(name)
    result.then((passed) => passed || forget(), forget)
    this.#checks.set(name, result)
    const [oldest] = this.#checks.keys()
    if (this.#checks.size > this.#limit) this.#checks.delete(oldest)
    return result
  }

  clear() {
    this.#checks.clear()
  }
}

// ---- src/crypto.js ----
// SHA-256 and strict Ed25519, from the platform (§2).

const FIELD_PRIME = 2n ** 255n - 19n
const GROUP_ORDER = 2n ** 252n + 27742317777372353535851937790883648493n
const PKCS8_BEFORE_SEED = atob('MC4CAQAwBQYDK2VwBCIEIA==')

/** Up to this length, hashing at once costs less than a job of Web Crypto, and delays nothing. */
const SHORT_BYTES = 16 * 1024
const SIGNATURES_PER_KEY = 64

/** Only in Node, not where it is emulated. Browsers could not load an import of it. */
const nodeCrypto =
  /^Node/.test(globalThis.navigator?.userAgent ?? 'Node') &&
  /** @type {any} */ (globalThis).process?.getBuiltinModule?.('node:crypto')

/**
 * The responses of a batch have the same signatures.
 * @type {WeakMap<CryptoKey, RecentChecks>}
 */
const signatures = new WeakMap()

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
const sha256 = async (data) =>
  nodeCrypto && data.length <= SHORT_BYTES
    ? nodeCrypto.createHash('sha256').update(data, 'latin1').digest('latin1')
    : digest('SHA-256', typeof data === 'string' ? toBytes(data) : data)
/** @type {(data: string | Uint8Array) => Promise<string>} */
const sha256Base64 = async (data) => btoa(await sha256(data))
/** @type {() => string} */
const randomKey = () => hex(fromBytes(crypto.getRandomValues(new Uint8Array(16))))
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
 * Whether x² = (y² − 1) / (d·y² + 1) has a solution, by Euler's criterion.
 * @param {string} point
 * @returns {boolean}
 */
function isOnCurve(point) {
  const y = yOf(point)
  let base = 121666n * (y * y - 1n) * (121666n + (FIELD_PRIME - 121665n) * y * y)
  let power = 1n
  for (let exponent = FIELD_PRIME / 2n; exponent > 0n; exponent /= 2n) {
    if (exponent % 2n) power = (power * base) % FIELD_PRIME
    base = (base * base) % FIELD_PRIME
  }
  return power === 1n
}

/**
 * @param {'raw' | 'pkcs8'} format
 * @param {string} bytes
 * @param {KeyUsage} usage
 * @returns {Promise<CryptoKey>}
 */
async function importKey(format, bytes, usage) {
  try {
    return await subtle().importKey(format, toBytes(bytes), 'Ed25519', true, [usage])
  } catch (cause) {
    const remedy = 'Use Chrome 137, Firefox 129, Safari 17, Node 26 or later, or `byz proxy`'
    throw new ByzantineError('E_NO_CRYPTO', `crypto.subtle does not support Ed25519. ${remedy}`, {
      cause,
    })
  }
}

/**
 * @param {string} seed
 * @returns {Promise<string>}
 */
async function publicKeyOf(seed) {
  const secret = await importKey('pkcs8', PKCS8_BEFORE_SEED + seed, 'sign')
  const { x = '' } = await subtle().exportKey('jwk', secret)
  return atob(x.replaceAll('-', '+').replaceAll('_', '/'))
}

/**
 * @param {CryptoKey} key
 * @param {string} signature
 * @param {string} message
 * @returns {Promise<boolean>}
 */
async function isSigned(key, signature, message) {
  // With a fixed length, the name below stands for one signature and one message.
  if (signature.length !== 64) return false
  const recent = signatures.get(key) ?? new RecentChecks(SIGNATURES_PER_KEY)
  signatures.set(key, recent)
  return recent.once(signature + message, async () => {
    const strict =
      isStrong(signature.slice(0, 32)) && littleEndian(signature.slice(32)) < GROUP_ORDER
    return strict && verifies(key, toBytes(signature), toBytes(message))
  })
}

/**
 * In Node both ways lead to the same function of OpenSSL, but a job costs more than the check.
 * @param {CryptoKey} key
 * @param {Uint8Array<ArrayBuffer>} signature
 * @param {Uint8Array<ArrayBuffer>} message
 * @returns {boolean | Promise<boolean>}
 */
function verifies(key, signature, message) {
  if (subtle() !== nodeCrypto?.subtle) return subtle().verify('Ed25519', key, signature, message)
  return nodeCrypto.verify(null, message, nodeCrypto.KeyObject.from(key), signature)
}

// ---- src/policy-text.js ----
// Decoding of a policy as editors, Git and Windows save it (§4).

const MAX_POLICY_BYTES = 64 * 1024
const PASS_CONTENTS = "Pass the policy's text as a string, or the file's contents as bytes"

/**
 * @param {unknown} condition
 * @param {string} problem
 * @param {string} [remedy]
 * @returns {asserts condition}
 */
function demandOfPolicy(
  condition,
  problem,
  remedy = 'Get it again from whoever operates the service',
) {
  demand(condition, 'E_POLICY', `the policy ${problem}. ${remedy}`)
}

/**
 * Returns the lines that are neither blank nor comments, with single spaces between their words,
 * the digests of the recoveries that the comments accept, and the epochs that they say have ended.
 * @param {unknown} input
 * @returns {{ statements: string[], recoveries: string[], endedEpochs: bigint[] }}
 */
function readPolicy(input) {
  demandOfPolicy(input != null, 'is missing', PASS_CONTENTS)
  const isFile = ArrayBuffer.isView(input)
  demandOfPolicy(isFile || typeof input === 'string', 'is not a string', PASS_CONTENTS)
  const text = isFile ? decodePolicy(input) : input.replace(/^\ufeff/, '')
  demandOfPolicy(toUtf8(text).length <= MAX_POLICY_BYTES, 'is larger than 64 KiB')
  demandOfPolicy(!text.includes('\0'), 'has NUL bytes and is probably UTF-16', 'Save it as UTF-8')
  demandOfPolicy(/[^ \t\n\f\r]/.test(text), 'is empty')
  const lines = text.split(/\r\n?|\n/).map((line) => trim(line).replace(/[ \t]+/g, ' '))
  const statements = lines.flatMap(statementIn)
  const mayBePath = !/[\r\n]|^(log |#)/.test(text)
  demandOfPolicy(!mayBePath, 'is a single line, perhaps a path', PASS_CONTENTS)
  /** @param {string} pattern */
  const comments = (pattern) => lines.flatMap((line) => line.match(`^# ${pattern}$`)?.[1] ?? [])
  return {
    statements,
    recoveries: comments('accept-recovery ([0-9a-f]{64})'),
    endedEpochs: comments(`recovery-ended-epoch (${DECIMAL})`).filter(fits63Bits).map(BigInt),
  }
}

/**
 * @param {ArrayBufferView} view
 * @returns {string}
 */
function decodePolicy(view) {
  const bytes = new Uint8Array(view.buffer, view.byteOffset, view.byteLength)
  const encoding = { 0xfffe: 'UTF-16LE', 0xfeff: 'UTF-16BE' }[bytes[0] * 256 + bytes[1]] ?? 'UTF-8'
  const text = tryTo(() => new TextDecoder(encoding, { fatal: true }).decode(bytes))
  demandOfPolicy(text !== undefined, `is not valid ${encoding}`, 'Save it as UTF-8')
  return text
}

/**
 * @param {string} statement
 * @param {number} index
 * @returns {string[]} One statement, or none.
 */
function statementIn(statement, index) {
  if (!statement || statement.startsWith('#')) return []
  const foreign = /\P{ASCII}/u.exec(statement)?.[0].codePointAt(0)
  const name = `U+${foreign?.toString(16).toUpperCase().padStart(4, '0')}`
  demandOfPolicy(!foreign, `has the non-ASCII character ${name} on line ${index + 1}`, 'Retype it')
  return [statement]
}

// ---- src/policy.js ----
// The policy: the keys that a proof is checked against (§4).

/**
 * @typedef {object} VerifierKey
 * @property {string} name
 * @property {string} id
 * @property {string} text The key as a policy writes it.
 * @property {string} publicKey In base64.
 * @property {CryptoKey} key
 */

/**
 * The public `Policy`, with the keys that verification needs.
 * @typedef {object} ParsedPolicy
 * @property {string} origin
 * @property {string} service
 * @property {VerifierKey} log
 * @property {VerifierKey[]} replicas
 * @property {number} quorum
 * @property {string[]} [recoveries] The digests that the text of the trusted policy accepts.
 * @property {bigint[]} [endedEpochs] Those that a recovery ended, by the text of the trusted policy.
 */

const POLICY = grammar(
  `log (?<log>(?<origin>${ORIGIN})\\+[^ \n]+)(?: [^ \n]+)?`,
  `(?<witnesses>(?:witness(?: [^ \n]+){2,3}\n){1,32})` +
    `group q (?<threshold>any|all|[1-9]\\d?) (?<group>[^\n]+)`,
  'quorum q',
)

/**
 * @param {string | Uint8Array} text
 * @returns {Promise<ParsedPolicy>}
 */
async function parsePolicy(text) {
  const { statements, ...comments } = readPolicy(text)
  const parts = POLICY.exec(textOf(statements))?.groups
  demandOfPolicy(parts, 'does not consist of a log, witnesses, a group and a quorum')
  const { origin, witnesses } = parts
  const log = await logKey(origin)
  demandOfPolicy(log.text === parts.log, 'has a log key that does not match its origin')
  const replicas = await Promise.all(linesOf(witnesses).map((line, i) => witness(origin, line, i)))
  const distinct = new Set(replicas.map(({ publicKey }) => publicKey))
  demandOfPolicy(distinct.size === replicas.length, 'has the same key for two replicas')
  const quorum = quorumOf(parts, replicas)
  return { origin, service: origin.split('/')[0], log, replicas, quorum, ...comments }
}

/**
 * The number of faulty replicas that a service with this policy tolerates.
 * @type {(policy: { replicas: readonly unknown[] }) => number}
 */
const faultsOf = ({ replicas }) => Math.floor((replicas.length - 1) / 3)

/**
 * The epoch that an origin of the policy's service names; by default that of the policy.
 * @param {{ service: string, origin: string }} policy
 * @param {string} [origin]
 * @returns {bigint | undefined}
 */
function epochOf(policy, origin = policy.origin) {
  const [, name, epoch] = origin.match(`^([^/]*)/(${DECIMAL})-`) ?? []
  return name === policy.service && fits63Bits(epoch) ? BigInt(epoch) : undefined
}

/** @type {(origin: string) => Promise<VerifierKey>} */
const logKey = async (origin) =>
  verifierKey(origin, '\x01', await publicKeyOf(await sha256(textOf(['byzantine-log/v1', origin]))))

/**
 * @param {string} name
 * @param {string} type
 * @param {string} point
 * @returns {Promise<VerifierKey>}
 */
async function verifierKey(name, type, point) {
  const id = (await sha256(`${name}\n${type}${point}`)).slice(0, 4)
  const text = `${name}+${hex(id)}+${btoa(type + point)}`
  return { name, id, text, publicKey: btoa(point), key: await importKey('raw', point, 'verify') }
}

/**
 * @param {string} origin
 * @param {string} line
 * @param {number} replica
 * @returns {Promise<VerifierKey>}
 */
async function witness(origin, line, replica) {
  const [, name, text] = line.split(' ')
  const point = fromBase64(text.slice(-44)).slice(1)
  const sound = point.length === 32 && isStrong(point) && isOnCurve(point)
  demandOfPolicy(sound, `has a key for replica ${replica} that is malformed or of small order`)
  const key = await verifierKey(`${origin}/r${replica}`, '\x04', point)
  demandOfPolicy(
    name === `r${replica}` && key.text === text,
    `has a wrong name or key id for replica ${replica}`,
  )
  return key
}

/**
 * @param {Record<string, string>} parts
 * @param {VerifierKey[]} replicas
 * @returns {number}
 */
function quorumOf({ threshold, group }, replicas) {
  const quorum = { any: 1, all: replicas.length }[threshold] ?? Number(threshold)
  const everybody = replicas.map((_, i) => `r${i}`).join(' ')
  demandOfPolicy(group === everybody, 'has a group that does not list all witnesses in order')
  demandOfPolicy(quorum <= Math.min(15, replicas.length), 'requires too many signatures')
  return quorum
}

// ---- src/leaf.js ----
// The response leaf (§7; step 6).

/**
 * The named groups of a leaf's pattern, and its whole `text`.
 * @typedef {Record<string, string>} Leaf
 */

const LEAF = grammar(
  'byzantine-response/v1',
  `service (?<service>${SERVICE})`,
  `seq (?<sequence>${DECIMAL}) (?<index>${DECIMAL})`,
  `time (?<time>${DECIMAL})`,
  'kind (?<kind>app|verdict|reused|late)',
  `key (?<key>${DIGEST})`,
  `id ${DIGEST}`,
  `until (?<until>${DECIMAL})`,
  `request (?<request>${DIGEST})`,
  'status (?<status>[2-9]\\d\\d)',
  `fields (?<fields>${DIGEST})`,
  `content (?<length>${DECIMAL}) (?<content>${DIGEST})`,
  `state (?:${DIGEST}|-)`,
)

/**
 * @param {ParsedPolicy} policy
 * @param {string} text
 * @returns {Leaf}
 */
function parseLeaf(policy, text) {
  const legacy = text.startsWith('byzantine-response/v1\norigin ')
  demand(!legacy, 'E_LEAF', 'the legacy format is accepted from saved files only')
  return readResponseLeaf(LEAF, policy, 'service', text)
}

/**
 * Reads a response leaf of either format, which has the policy's service or its origin.
 * @param {RegExp} pattern
 * @param {ParsedPolicy} policy
 * @param {'service' | 'origin'} name
 * @param {string} text
 * @returns {Leaf}
 */
function readResponseLeaf(pattern, policy, name, text) {
  const leaf = readLeaf(pattern, text, 'response', ({ index }) => Number(index) < 2 ** 32)
  demand(leaf[name] === policy[name], 'E_LEAF', `the leaf is for another ${name}, ${leaf[name]}`)
  return leaf
}

/**
 * Reads a leaf of any kind. All numbers in it must fit into 63 bits.
 * @param {RegExp} pattern
 * @param {string} text
 * @param {string} kind
 * @param {(leaf: Leaf) => boolean} isValid What the pattern cannot express.
 * @returns {Leaf}
 */
function readLeaf(pattern, text, kind, isValid) {
  const leaf = pattern.exec(text)?.groups
  const fits = leaf && text.match(/(?<= )\d+(?=\s)/g)?.every(fits63Bits)
  demand(fits && isValid(leaf), 'E_LEAF', `the leaf is not a ${kind} leaf`)
  return { ...leaf, text }
}

/**
 * Returns the `Link` value that a gateway may send in place of the proof.
 * @param {Leaf} leaf
 * @returns {Promise<string>}
 */
async function proofLink({ key, text }) {
  return `<${WELL_KNOWN}/proof/${hex(atob(key))}/${hex(await sha256(text))}>; ${PROOF_RELATION}`
}

// ---- src/merkle.js ----
// Inclusion and consistency in the Merkle tree (§8; steps 7 and 16).

/** @typedef {'left' | 'right'} Side */

/**
 * Two trees, the smaller one first.
 * @typedef {[Checkpoint, Checkpoint]} Trees
 */

/**
 * Returns the side of each sibling on the path from a node to the root.
 * @param {bigint} node
 * @param {bigint} last
 * @returns {Side[]}
 */
function sidesAbove(node, last) {
  /** @type {Side[]} */
  const sides = []
  for (; last > 0n; node /= 2n, last /= 2n) {
    if (node % 2n) sides.push('left')
    else if (node < last) sides.push('right')
  }
  return sides
}

/**
 * @param {string} root
 * @param {string} hash
 * @param {string[]} siblings
 * @param {Side[]} sides
 * @returns {Promise<boolean>}
 */
async function leadsTo(root, hash, siblings, sides) {
  if (siblings.length !== sides.length) return false
  for (const [i, sibling] of siblings.entries()) {
    hash = await sha256(`\x01${sides[i] === 'right' ? hash + sibling : sibling + hash}`)
  }
  return hash === root
}

/** @type {(one: Checkpoint, other: Checkpoint) => Trees} */
const bySize = (one, other) => (one.size <= other.size ? [one, other] : [other, one])

/**
 * Whether the path proves that the first tree is a prefix of the second. Their origins may differ,
 * since the log continues across epochs.
 * @param {Trees} trees
 * @param {string[]} path
 * @returns {Promise<boolean>}
 */
async function isConsistent([first, second], path) {
  if (first.size === 0n) return false
  if (first.size === second.size) return path.length === 0 && first.root === second.root
  let [node, last] = [first.size - 1n, second.size - 1n]
  while (node % 2n) [node, last] = [node / 2n, last / 2n]
  const [start, ...siblings] = node === 0n ? [first.root, ...path] : path
  const sides = sidesAbove(node, last)
  if (!(await leadsTo(second.root, start, siblings, sides))) return false
  const older = siblings.filter((_, i) => sides[i] === 'left')
  return leadsTo(
    first.root,
    start,
    older,
    older.map(() => 'left'),
  )
}

/**
 * @param {Proof} proof
 * @returns {Promise<Certified['path']>}
 */
async function checkInclusion({ leaf, index, path, checkpoint: { size, root } }) {
  const sides = sidesAbove(index, size - 1n)
  const included = index < size && (await leadsTo(root, await sha256(`\0${leaf}`), path, sides))
  demand(included, 'E_INCLUSION', `the leaf is not entry ${index} of the signed tree`)
  return path.map((hash, i) => ({ hash: btoa(hash), side: sides[i] }))
}

/**
 * @param {Checkpoint} checkpoint
 * @param {{ checkpoint: string, path: string[] }} seen
 * @returns {Promise<void>}
 */
async function checkContinuity(checkpoint, seen) {
  const trees = bySize(parseCheckpoint(seen.checkpoint), checkpoint)
  const sameEpoch = trees[0].origin === trees[1].origin
  if (!sameEpoch || !(await isConsistent(trees, seen.path.map(fromBase64)))) throw rollback(trees)
}

/**
 * @param {Trees} trees
 * @param {Details} [details]
 * @returns {ByzantineError}
 */
function rollback([first, second], details) {
  const message =
    `the checkpoints of size ${first.size} and ${second.size} were not proven consistent, so the log was ` +
    'forked or rolled back. Keep both checkpoints, and tell the operator'
  /** @type {[string, string]} */
  const checkpoints = [first.text, second.text]
  return new ByzantineError('E_ROLLBACK', message, { checkpoints, ...details })
}

// ---- src/signatures.js ----
// The checkpoint's signatures (steps 3 to 5).

/** @type {(line: SignatureLine, key: VerifierKey) => boolean} */
const belongsTo = (line, key) => line.name === key.name && line.id === key.id

/**
 * Returns the replicas that signed.
 * @param {ParsedPolicy} policy
 * @param {Proof} proof
 * @param {Conditions['onSignature']} [onSignature]
 * @returns {Promise<number[]>}
 */
async function checkSignatures(policy, { checkpoint, signatures: [log, ...lines] }, onSignature) {
  checkOrigin(policy, checkpoint.origin)
  const signers = lines.map((line) => policy.replicas.findIndex((key) => belongsTo(line, key)))
  const cosigned = signers.map(async (replica, i) => {
    // A line with an unknown key cannot be checked. The quorum check below rejects it.
    if (replica < 0) return true
    const valid = await isCosigned(policy.replicas[replica].key, lines[i].bytes, checkpoint)
    onSignature?.({ replica, valid })
    return valid
  })
  const logged = belongsTo(log, policy.log) && isSigned(policy.log.key, log.bytes, checkpoint.text)
  const invalid = (await Promise.all([logged, ...cosigned])).indexOf(false)
  const whose = invalid === 0 ? 'the log' : `replica ${signers[invalid - 1]}`
  demand(invalid < 0, 'E_SIGNATURE', `the signature of ${whose} is invalid`)
  return checkQuorum(policy, signers)
}

/**
 * @param {ParsedPolicy} policy
 * @param {string} origin
 */
function checkOrigin(policy, origin) {
  const foreign = `the proof is for ${origin}, but the policy is for ${policy.origin}`
  demand(origin === policy.origin, 'E_ORIGIN', foreign)
}

/**
 * The lost members of an epoch can run again, and certify writes that the service never sees.
 * @param {ParsedPolicy} policy
 */
function checkLive(policy) {
  const ended = policy.endedEpochs?.some((it) => it >= (epochOf(policy) ?? Infinity))
  demand(!ended, 'E_EPOCH', `the policy says that a recovery ended ${policy.origin}`)
}

/**
 * @param {ParsedPolicy} policy
 * @param {number[]} signers -1 stands for an unknown one.
 * @returns {number[]}
 */
function checkQuorum(policy, signers) {
  const enough = signers.length === policy.quorum && ascends([-1, ...signers])
  demand(
    enough,
    'E_QUORUM',
    `expected signatures of exactly ${policy.quorum} known replicas, in order`,
  )
  return signers
}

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

// ---- src/epochs/membership.js ----
// The policy of a membership (§3, §4).

const MEMBERSHIP = grammar(
  'byzantine-membership/v1',
  `service (?<service>${SERVICE})`,
  `epoch (?<epoch>${DECIMAL})`,
  `faults (?<faults>${DECIMAL})`,
  `quorum (?<quorum>${DECIMAL})(?<members>(?:\nreplica ${DECIMAL}(?: ${DIGEST}){3}){1,32})`,
)

/** @type {(condition: unknown, problem: string) => asserts condition} */
const demandOfMembership = (condition, problem) =>
  demand(condition, 'E_PROOF_FORMAT', `the membership ${problem}`)

/**
 * @param {string} text
 * @returns {Promise<ParsedPolicy>}
 */
async function policyOfMembership(text) {
  const parts = MEMBERSHIP.exec(text)?.groups
  demandOfMembership(parts && fits63Bits(parts.epoch), 'is missing or malformed')
  const members = wordsAfter(parts.members)
  const [n, f, quorum] = [members.length, Number(parts.faults), Number(parts.quorum)]
  const numbered = members.every(([, number], i) => number === `${i}`)
  demandOfMembership(numbered, 'does not list its replicas in order')
  demandOfMembership(quorum > 2 * f && quorum <= Math.min(15, n - f), 'has an invalid quorum')
  const keys = members.flatMap((words) => words.slice(2).map(fromBase64))
  const sound = keys.every((key) => isStrong(key) && isOnCurve(key))
  demandOfMembership(sound && new Set(keys).size === 3 * n, 'has an invalid or repeated key')
  const { service, epoch } = parts
  const origin = `${service}/${epoch}-${hex(await sha256(text)).slice(0, 16)}`
  const cosigners = members.map((_, i) => verifierKey(`${origin}/r${i}`, '\x04', keys[3 * i + 1]))
  const replicas = await Promise.all(cosigners)
  return { origin, service, log: await logKey(origin), replicas, quorum }
}

// ---- src/epochs/recovery.js ----
// The recovery record, which a policy must accept (§15).

const RECOVERED = new RegExp(`^(${ORIGIN}) (${DECIMAL})(?: ${DIGEST}){1,32}$`)

/**
 * The origin of the epoch that lost its quorum, if the proof is a recovery record.
 * @param {Proof} proof
 * @returns {string | undefined}
 */
function recoveredOrigin({ block }) {
  const line = /\nrecovered ([^\n]*)/.exec(block)?.[1]
  if (line === undefined) return undefined
  const [, origin, size] = RECOVERED.exec(line) ?? []
  demandForm(origin && fits63Bits(size), 'line `recovered`')
  return origin
}

/**
 * Anybody can make a record, so the message does not have its digest.
 * @param {Proof} record
 * @param {ParsedPolicy} policy
 */
async function demandAccepted({ block }, { origin, recoveries }) {
  const message =
    `a record says that ${origin} lost its quorum and was recovered, which anybody can claim. Ask ` +
    'the operator, not a gateway, for the lines `# accept-recovery DIGEST` and ' +
    '`# recovery-ended-epoch NUMBER`, and add them to the policy'
  demand(recoveries?.includes(hex(await sha256(toUtf8(block)))), 'E_RECOVERED', message)
}

// ---- src/epochs/reconfiguration.js ----
// The proof that ends an epoch (§15).

const MAX_RECONFIGURATION_BYTES = 64 * 1024

const BATCH_LEAF = grammar(
  'byzantine-batch/v1',
  `service ${SERVICE}`,
  `seq (?<sequence>${DECIMAL})`,
  `time ${DECIMAL}`,
  `batch (?<batch>${DIGEST})`,
  `count (?<leaves>${DECIMAL}) (?<duplicates>${DECIMAL})`,
  `calls ${DECIMAL}`,
  `resolved(?: -|(?<resolved>(?: ${DECIMAL}){1,1024}))`,
)

/**
 * Checks all of the form: nothing else protects the leaf of a record, or a skipped proof.
 * @param {string} text
 * @returns {{ proof: Proof, leaf: Record<string, string>, recovered?: string }}
 */
function parseEnd(text) {
  demand(toUtf8(text).length <= MAX_RECONFIGURATION_BYTES, 'E_PROOF_FORMAT', 'it exceeds 64 KiB')
  const proof = parseProof(text)
  const leaf = readLeaf(
    BATCH_LEAF,
    proof.leaf,
    'batch',
    ({ leaves, duplicates, resolved = '' }) =>
      [leaves, duplicates].every((it) => Number(it) < 2 ** 32) &&
      ascends(resolved.split(' ').slice(1).map(BigInt)),
  )
  return { proof, leaf, recovered: recoveredOrigin(proof) }
}

/**
 * The origin of the epoch that a proof claims to end.
 * @param {string} text
 * @returns {string}
 */
function endedOrigin(text) {
  const { proof, recovered } = parseEnd(text)
  return recovered ?? proof.checkpoint.origin
}

/**
 * Returns the policy of the next epoch, if the proof ends that of `policy`.
 * @param {ParsedPolicy} policy
 * @param {string} text
 * @returns {Promise<ParsedPolicy>}
 */
async function nextPolicy(policy, text) {
  const { proof, leaf, recovered } = parseEnd(text)
  if (!recovered) {
    // Lost members that run again can order a reconfiguration, too.
    if (policy.endedEpochs?.some((it) => it === epochOf(policy))) checkLive(policy)
    await checkOrdered(policy, proof, leaf)
    return listedPolicy(policy, proof)
  }
  // The digest does not cover the note, whose origin could be the line that splits an epochs file.
  const isOwn = epochOf(policy, proof.checkpoint.origin) !== undefined
  demand(isOwn && recovered === policy.origin, 'E_ORIGIN', 'it is the record of another epoch')
  const next = await listedPolicy(policy, proof)
  await demandAccepted(proof, policy)
  return next
}

/**
 * @param {ParsedPolicy} policy
 * @param {Proof} proof
 * @param {Record<string, string>} leaf
 */
async function checkOrdered(policy, proof, leaf) {
  // Unlike the proof of a response, it may have more than k cosignatures.
  const quorum = Math.max(policy.quorum, proof.signatures.length - 1)
  await checkSignatures({ ...policy, quorum }, proof)
  await checkInclusion(proof)
  demand(proof.index + 1n === proof.checkpoint.size, 'E_INCLUSION', 'its leaf is not the last one')
  const ordered = leaf.batch === (await batchDigest(BigInt(leaf.sequence), proof.block))
  demand(ordered, 'E_LEAF', 'its leaf does not order the configuration that it contains')
}

/**
 * The policy of the proof's membership, which must be the epoch after `policy`.
 * @param {ParsedPolicy} policy
 * @param {Proof} proof
 * @returns {Promise<ParsedPolicy>}
 */
async function listedPolicy(policy, proof) {
  const membership = /\n(byzantine-membership\/v1\n.*)/s.exec(proof.block)?.[1] ?? ''
  const next = await policyOfMembership(membership)
  const [before, after] = [epochOf(policy), epochOf(policy, next.origin)]
  const follows = before !== undefined && after === before + 1n
  demand(follows, 'E_ORIGIN', 'its membership is not the next epoch of the same service')
  // What the comments of the trusted policy say holds in all later epochs.
  return { ...policy, ...next }
}

/**
 * @param {bigint} sequence
 * @param {string} configuration
 * @returns {Promise<string>}
 */
function batchDigest(sequence, configuration) {
  const [tag, text] = ['byzantine-ordered/v2', fromBytes(toUtf8(configuration))]
  const batch = `${encoded(sequence, true)}\x03${encoded(text.length, true).slice(0, 4)}${text}`
  return sha256Base64(encoded(tag.length) + tag + encoded(batch.length) + batch)
}

/**
 * @param {bigint | number} number
 * @param {boolean} [littleEndian]
 * @returns {string} Eight bytes.
 */
function encoded(number, littleEndian) {
  const view = new DataView(new ArrayBuffer(8))
  view.setBigUint64(0, BigInt(number), littleEndian)
  return fromBytes(view.buffer)
}

// ---- src/epochs/epochs.js ----
// A trusted policy and its successors, and the epochs file (§15).

const MAX_EPOCHS = 10_000
const MAX_FILE_BYTES = 64 * 2 ** 20
const FETCH_TIMEOUT_MS = 30_000
const TOO_LONG = `the reconfiguration proofs exceed 64 MiB or ${MAX_EPOCHS} epochs`

class Epochs {
  /** @type {ParsedPolicy[]} */
  #policies
  #text = ''
  #bytes = 0

  /** @param {Policy} policy */
  constructor(policy) {
    this.#policies = [/** @type {ParsedPolicy} */ (policy)]
  }

  /** @returns {ParsedPolicy} */
  get current() {
    return this.#policies[this.#policies.length - 1]
  }

  /** @returns {string} */
  get text() {
    return this.#text
  }

  /**
   * @param {string} origin
   * @returns {Policy | undefined}
   */
  find(origin) {
    return this.#policies.findLast((policy) => policy.origin === origin)
  }

  /** @param {string} proof */
  extend(proof) {
    return this.#extend(this.current, proof)
  }

  /** @param {string} file */
  async load(file) {
    demand(toUtf8(file).length <= MAX_FILE_BYTES, 'E_EPOCH', TOO_LONG)
    const text = file.replace(/^\ufeff/, '').replaceAll('\r\n', '\n')
    let started = false
    for (const proof of text.split(/(?<=\n)(?=c2sp\.org\/tlog-proof@v1\n)/).filter(Boolean)) {
      started ||= await checked(
        this.current,
        async () => endedOrigin(proof) === this.current.origin,
      )
      if (started) await this.extend(proof)
    }
  }

  /**
   * @param {Pick<Received, 'headers'>} response
   * @param {EpochSource & { proof?: string | null }} [options]
   * @returns {Promise<Policy>}
   */
  async policyOf(response, options = {}) {
    const { origin } = parseProof(options.proof ?? proofIn(response.headers)).checkpoint
    await this.follow(origin, options)
    const missing = this.#missingBefore(origin)
    const remedy = "Load the sender's epochs file, or name a `gateway` to fetch the proofs from"
    const message = `the proof is for ${origin}, and nothing proves the end of epoch ${missing}`
    demand(missing === undefined, 'E_ORIGIN', `${message}. ${remedy}`)
    const [own, claimed] = [epochOf(this.#policies[0]), epochOf(this.current, origin)]
    const older = `the proof is for epoch ${claimed}, which is older than the policy`
    const reachable = own === undefined || claimed === undefined || claimed >= own
    demand(reachable, 'E_ORIGIN', `${older}. Get that epoch's policy from the service's operator`)
    return this.find(origin) ?? this.current
  }

  /**
   * @param {string} origin
   * @param {EpochSource} source
   */
  async follow(origin, { gateway, fetch, signal = AbortSignal.timeout(FETCH_TIMEOUT_MS) }) {
    for (let epoch; gateway && (epoch = this.#missingBefore(origin)) !== undefined;) {
      const [policy, address] = [this.current, new URL(gateway).origin]
      const limit = MAX_RECONFIGURATION_BYTES
      const { status, text } = await page({ fetch }, address, `epoch/${epoch}`, signal, limit)
      const unproven = `the proof is for ${origin}, but the gateway has no proof that epoch ${epoch} has ended`
      demand(status !== 404, 'E_ORIGIN', unproven)
      demand(status === 200, 'E_BUSY', `the proof of the end of epoch ${epoch} returned ${status}`)
      await this.#extend(policy, text)
    }
  }

  /**
   * The epoch whose end must be proven next, if `origin` is of a later one.
   * @param {string} origin
   * @returns {bigint | undefined}
   */
  #missingBefore(origin) {
    const [known, claimed] = [epochOf(this.current), epochOf(this.current, origin)]
    return known !== undefined && claimed !== undefined && claimed > known ? known : undefined
  }

  /**
   * @param {ParsedPolicy} policy
   * @param {string} proof
   */
  async #extend(policy, proof) {
    const next = await checked(policy, () => nextPolicy(policy, proof))
    // Another call may have been faster.
    if (policy !== this.current) return
    const bytes = this.#bytes + toUtf8(proof).length
    demand(this.#policies.length <= MAX_EPOCHS && bytes <= MAX_FILE_BYTES, 'E_EPOCH', TOO_LONG)
    this.#policies.push(next)
    this.#text += proof
    this.#bytes = bytes
  }
}

/**
 * Reports any failed check of the proof that ends an epoch as `E_EPOCH`, except the acceptance.
 * @template T
 * @param {Policy} policy
 * @param {() => Promise<T>} check
 * @returns {Promise<T>}
 */
async function checked({ origin }, check) {
  try {
    return await check()
  } catch (cause) {
    if (!(cause instanceof ByzantineError) || cause.code === 'E_RECOVERED') throw cause
    const message = `the proof of the end of ${origin} is invalid (${cause.message})`
    throw new ByzantineError('E_EPOCH', message, { cause })
  }
}

// ---- src/client/following.js ----
// The part of a client that follows epochs (§15).

/** The rest of a read proof is checked once its policy is known. */
const READ_ORIGIN = /^byzantine-read\/v1\norigin ([!-~]{1,400})\n/

/** @type {WeakMap<Context, Epochs>} */
const followed = new WeakMap()

/**
 * @param {Context} client
 * @returns {Epochs}
 */
function epochsOf(client) {
  const epochs = followed.get(client) ?? new Epochs(client.policy)
  followed.set(client, epochs)
  return epochs
}

/**
 * Moves a new client to the latest epoch in its stored proofs.
 * @param {Context} client
 */
async function restore(client) {
  const epochs = epochsOf(client)
  await epochs.load(client.settings.epochs || '')
  client.policy = epochs.current
}

/**
 * Returns the policy for a live response.
 * @param {Context} client
 * @param {string} gateway
 * @param {string} proof Its text, or the value of its header field.
 * @param {AbortSignal} signal
 * @returns {Promise<Policy>}
 */
async function policyFor(client, gateway, proof, signal) {
  if (proof.includes(client.policy.origin)) return client.policy
  return livePolicy(client, gateway, proof, signal)
}

/**
 * The same for a proof that may be of another epoch. A gateway must prove a later one.
 * @param {Context} client
 * @param {string} gateway
 * @param {string} proof Its text, or the value of its header field.
 * @param {AbortSignal} signal
 * @returns {Promise<Policy>}
 */
async function livePolicy(client, gateway, proof, signal) {
  const text = tryTo(() => proofOf([trim(proof)])) ?? proof
  const origin =
    tryTo(() => parseProof(text).checkpoint.origin) ?? READ_ORIGIN.exec(text)?.[1] ?? ''
  return policyAt(client, gateway, origin, signal)
}

/**
 * The same for the origin that a gateway claims.
 * @param {Context} client
 * @param {string} gateway
 * @param {string} origin
 * @param {AbortSignal} signal
 * @returns {Promise<Policy>}
 */
async function policyAt(client, gateway, origin, signal) {
  const [epochs, { fetch, onEpochs }] = [epochsOf(client), client.settings]
  try {
    await epochs.follow(origin, { gateway, fetch, signal })
  } finally {
    // In a microtask, so that a listener's exception is not blamed on a gateway.
    if (onEpochs && client.policy !== epochs.current) queueMicrotask(() => onEpochs(epochs.text))
    client.policy = epochs.current
  }
  const ended = origin !== client.policy.origin && epochs.find(origin)
  demand(!ended, 'E_BUSY', `the response is from ${origin}, which has ended`)
  return client.policy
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
 * Returns the key in a value of `Idempotency-Key`, if the value is valid.
 * @param {string} [value]
 * @returns {string | undefined}
 */
function parseKey(value = '') {
  if (/^(?!")[!-~]{1,255}$/.test(value)) return value
  return /^"((?:[ !#-[\]-~]|\\["\\]){1,255})"$/.exec(value)?.[1].replace(/\\(.)/g, '$1')
}

/**
 * Returns the names of the fields that could not be checked.
 * @template Block
 * @param {SentRequest} request
 * @param {Received} response
 * @param {Leaf} leaf
 * @param {Block} block
 * @param {Format<Block>} format
 * @returns {Promise<string[]>}
 */
async function checkRequest(request, response, leaf, block, format) {
  const key = request.key ?? parseKey(valuesOf(response.headers, 'idempotency-key')[0])
  const keyed = textOf(['byzantine-key/v1', request.client ?? '-', key ?? ''])
  demand(
    key && (await sha256Base64(keyed)) === leaf.key,
    'E_KEY',
    'the proof is for a different idempotency key',
  )
  const base = await signatureBase(request, key, format.baseFields(request.headers ?? [], block))
  const same = (await sha256Base64(base)) === leaf.request
  const parts = 'method, target, body, `content-type` or `authorization`'
  demand(same, 'E_REQUEST', `the proof is for a request with a different ${parts}`)
  return format.checkRequestFields(request, leaf, block)
}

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
 * @param {SentRequest} request
 * @param {string} key
 * @param {Fields} fields
 * @returns {Promise<string>}
 */
async function signatureBase({ method, url, body = EMPTY, hashing }, key, fields) {
  const { path, query } = targetOf(url)
  const digest = `sha-256=:${btoa(await (hashing ?? sha256(body)))}:`
  const components = [...fixedComponents(method, path, query, key, digest), ...fields]
  const encoded = components.map(([name, value]) => component(name, value))
  return baseOf(encoded, 'tag="byzantine-request"').base
}

/**
 * The components with which every signature base begins.
 * @type {(method: string, path: string, query: string, key: string, digest: string) => Fields}
 */
const fixedComponents = (method, path, query, key, digest) => [
  ['@method', method],
  ['@path', path],
  ['@query', query],
  ['idempotency-key', quoteKey(key)],
  ['content-digest', digest],
]

/**
 * A signature base (RFC 9421 §2.5), and the value of its last line.
 * @param {Fields} components Their names are quoted.
 * @param {string} rest The parameters after the list of names.
 * @returns {{ base: string, parameters: string }}
 */
function baseOf(components, rest) {
  const parameters = `(${components.map(([name]) => name).join(' ')});${rest}`
  const lines = components.map(([name, value]) => `${name}: ${value}`)
  return { base: `${textOf(lines)}"@signature-params": ${parameters}`, parameters }
}

/**
 * A signature base is ASCII, so other values are byte sequences (RFC 9421 §2.1.3).
 * @param {string} name
 * @param {string} value
 * @returns {[string, string]}
 */
function component(name, value) {
  return /[\x80-\xff]/.test(value) ? [`"${name}";bs`, `:${btoa(value)}:`] : [`"${name}"`, value]
}

/**
 * Returns path and query as written; `URL` would normalize them.
 * @param {string} url
 * @returns {{ path: string, query: string }}
 */
function targetOf(url) {
  const parts = /^(?:https?:\/\/[^/?#]+|(?=\/))(\/[^?#]*)?(\?[^#]*)?/i.exec(url)
  const [, path = '/', query = '?'] = parts ?? []
  const canonical = parts && /^[!-~]+$/.test(path + query) && !/\/(\.|%2e){1,2}(\/|$)/i.test(path)
  demand(canonical, 'E_REQUEST', 'the URL is not one that a gateway accepts')
  return { path, query }
}

/**
 * @param {Fields} headers
 * @param {string} field
 * @returns {string}
 */
function requestValue(headers, field) {
  const value = valuesOf(headers, field).join(field === 'cookie' ? '; ' : ', ')
  const invalid = `the field \`${field}\` has a character that HTTP does not allow`
  demand(isFieldValue(value), 'E_REQUEST', invalid, { field })
  return value
}

/**
 * @param {OwnRequest} request
 * @param {Leaf} leaf
 * @param {FieldBlock} block
 * @returns {Promise<string[]>}
 */
async function checkRequestFields({ headers = [], partial }, leaf, { digest, listed, dropped }) {
  const own = forwardedNames(headers, dropped)
  const lines = own.map((name) => `${name}: ${requestValue(headers, name)}`)
  const lost = own.find((name) => !listed.includes(name))
  demand(!lost, 'E_REQUEST', `the field \`${lost}\` did not reach the app`, { field: lost })
  const added = listed.find((name) => !own.includes(name))
  if (added && partial) return listed
  demand(!added, 'E_REQUEST', `the field \`${added}\` was added in transit`, { field: added })
  const text = textOf(['byzantine-request-fields/v1', leaf.request, ...lines])
  const altered = `one of these fields was altered in transit: ${listed.join(', ')}`
  demand((await sha256Base64(text)) === digest, 'E_REQUEST', altered)
  return []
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

/** @type {(ms: number, signal: AbortSignal) => Promise<void>} */
const pause = (ms, signal) => within(ms, signal, aborted).catch(() => signal.throwIfAborted())

// ---- src/client/agreed-time.js ----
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
  let missing = faultsOf(policy) + 1
  return new Promise((resolve) => {
    const asked = settings.servers.map(async (gateway) => {
      const { status, text } = await page(settings, gateway, 'checkpoint', signal, MAX_NOTE_BYTES)
      // Before the first request there is no checkpoint. Any other error says nothing.
      if (status !== 404) {
        const time = await certifiedTime(client, gateway, text, signal)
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
    await policyAt(client, gateway, checkpoint.origin, signal)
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

// ---- src/client/signing.js ----
// Signs requests (§16).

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
 * @param {Context} [context] Without it, the key expires by the local clock.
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
  const { base, parameters } = baseOf(
    covered.map(([name, value]) => [`"${name}"`, value]),
    `keyid="${client}";tag="${origin}"`,
  )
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
    request.expiry = `until-${now + LIFETIME_MS}-`
    return request.expiry + randomKey()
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
    ...fixedComponents(method, path, url.slice(path.length) || '?', key, digest),
    ...[...baseFields(headers), ...others].sort(([one], [other]) => (one < other ? -1 : 1)),
  ]
}

// ---- src/field-block.js ----
// The block of certified header fields (§6; step 8).

/**
 * @typedef {object} FieldBlock
 * @property {string} digest The digest of the request fields that reached the app.
 * @property {string[]} listed Their names.
 * @property {string[]} dropped The request fields that the service is configured to drop.
 * @property {Fields} fields The certified response fields.
 */

const MAX_BLOCK_BYTES = 96 * 1024

const BLOCK = grammar(
  'byzantine-fields/v1',
  `request-fields (?<digest>${DIGEST})(?<listed>(?: ${TOKEN})*)`,
  `request-dropped(?<dropped>(?: ${TOKEN})*)(?<fields>(?:\n.+)*)`,
)

const FIELD = new RegExp(`^(${TOKEN})(;bs)?: ([ -~]*)$`)

/**
 * @param {unknown} condition
 * @returns {asserts condition}
 */
function demandOfBlock(condition) {
  demand(condition, 'E_FIELDS', 'the field block is malformed')
}

/**
 * @template Block
 * @param {Leaf} leaf
 * @param {string} text
 * @param {Format<Block>} format
 * @returns {Promise<Block>}
 */
async function checkBlock(leaf, text, format) {
  const certified = (await sha256Base64(toUtf8(text))) === leaf.fields
  demand(certified, 'E_FIELDS', 'the field block was altered after the replicas certified it')
  return format.parseBlock(text)
}

/**
 * @param {string} text
 * @returns {FieldBlock}
 */
function parseBlock(text) {
  const parts = text.length <= MAX_BLOCK_BYTES && BLOCK.exec(text)?.groups
  demandOfBlock(parts)
  const [listed, dropped] = [parts.listed, parts.dropped].map((names) => names.split(' ').slice(1))
  demandOfBlock(ascends(listed) && ascends(dropped))
  return { digest: parts.digest, listed, dropped, fields: parseFields(parts.fields) }
}

/**
 * Parses field lines, each of which follows a line feed.
 * @param {string} text
 * @returns {Fields}
 */
function parseFields(text) {
  const fields = text.split('\n').slice(1).map(parseField)
  demandOfBlock(fields.every(([name], i) => i === 0 || fields[i - 1][0] <= name))
  return fields
}

/**
 * @param {string} line
 * @returns {Fields[number]}
 */
function parseField(line) {
  const [, name, binary, text] = FIELD.exec(line) ?? []
  const value = binary ? fromBase64(text) : text
  demandOfBlock(name && value === trim(value) && isFieldValue(value))
  demandOfBlock(!binary || !isPrintable(value))
  return [name, value]
}

// ---- src/response.js ----
// Comparison of the response with the certified one (steps 12 to 15).

/** The flags of a gzip header that announce an extra field, a file name and a comment. */
const GZIP_FIELDS = 0b11100

/**
 * @param {Leaf} leaf
 * @param {Received} response
 * @returns {void}
 */
function checkStatus(leaf, { status }) {
  const altered = `the status is ${status}, but the replicas certified ${leaf.status}`
  demand(status === Number(leaf.status), 'E_STATUS', altered)
}

/**
 * @template Block
 * @param {Leaf} leaf
 * @param {{ fields: Fields }} block
 * @param {Received} response
 * @param {Format<Block>} format
 * @returns {Promise<void>}
 */
async function checkFields(leaf, { fields }, { headers, partial }, format) {
  for (const field of new Set(fields.map(([name]) => name))) {
    if (field === 'content-encoding' || field === 'vary') continue
    const exempt = field === 'link' && (await format.proofLink(leaf))
    /** @param {Fields} pairs */
    const linesIn = (pairs) => valuesOf(pairs, field).filter((value) => value !== exempt)
    const [certified, received] = [linesIn(fields), linesIn(headers)]
    // Browsers hide some fields from scripts. That is safe: the caller gets the certified ones.
    if (partial && received.length === 0) continue
    const altered = `the field \`${field}\` was altered after the replicas certified it`
    demand(isSameField(field, certified, received), 'E_FIELDS', altered, { field })
  }
}

/**
 * @param {string} name
 * @param {string[]} certified
 * @param {string[]} received
 * @returns {boolean}
 */
function isSameField(name, certified, received) {
  if (name === 'set-cookie' || certified.length === 0 || received.length === 0) {
    return JSON.stringify(certified) === JSON.stringify(received)
  }
  // An empty last line leaves a space at the end, which HTTP removes from a joined line.
  const [expected, found] = [certified, received].map((lines) => trim(lines.join(', ')))
  return found === expected || (name === 'etag' && found === `W/${expected}`)
}

/**
 * Returns the certified content.
 * @param {Leaf} leaf
 * @param {Received} response
 * @returns {Promise<Uint8Array>}
 */
async function checkBody(leaf, { headers, body, bodyHidden }) {
  if (bodyHidden) return EMPTY
  const length = Number(leaf.length)
  /** @param {Uint8Array} bytes */
  const isCertified = async (bytes) =>
    bytes.length === length && (await sha256Base64(bytes)) === leaf.content
  if (await isCertified(body)) return body
  const codings = membersOf(headers, 'content-encoding')
  /** @type {Uint8Array | undefined} */
  let decoded = codings.length > 3 ? undefined : body
  for (const coding of codings.toReversed()) decoded &&= await undo(coding, decoded, length)
  const altered = 'the body was altered after the replicas certified it'
  demand(decoded && (await isCertified(decoded)), 'E_BODY', altered)
  return decoded
}

/**
 * Removes a content coding. Returns `undefined` if that fails or exceeds `limit` bytes, or if the
 * body is more than one bare stream.
 * @param {string} coding
 * @param {Uint8Array} body
 * @param {number} limit
 * @returns {Promise<Uint8Array | undefined>}
 */
async function undo(coding, body, limit) {
  if (coding === 'identity') return body
  if (!['gzip', 'x-gzip', 'deflate'].includes(coding)) return undefined
  const isZlib = body[0] % 16 === 8 && (body[0] * 256 + body[1]) % 31 === 0
  /** @type {[CompressionFormat, header: number, trailer: number]} */
  const [format, header, trailer] =
    coding !== 'deflate' ? ['gzip', 10, 8] : isZlib ? ['deflate', 2, 4] : ['deflate-raw', 0, 0]
  if (format === 'gzip' && body[3] & GZIP_FIELDS) return undefined
  /** @type {(format: CompressionFormat, bytes: Uint8Array) => Promise<Uint8Array>} */
  const inflate = async (format, bytes) => {
    const stream = new Response(/** @type {BufferSource} */ (bytes)).body
    return readUpTo(stream?.pipeThrough(new DecompressionStream(format)), limit)
  }
  // Some runtimes read on after a stream. It is the only one if its blocks reach the last trailer.
  return inflate('deflate-raw', body.subarray(header, -trailer - 1)).then(
    () => undefined,
    () => inflate(format, body).catch(() => undefined),
  )
}

/**
 * @param {Leaf} leaf
 * @param {Conditions} conditions
 * @returns {void}
 */
function checkAge(leaf, { nowMs, maxAgeMs }) {
  const age = (nowMs ?? Date.now()) - Number(leaf.time)
  demand(
    age <= (maxAgeMs ?? Infinity),
    'E_STALE',
    `the response is ${age} ms old; the limit is ${maxAgeMs} ms`,
  )
}

// ---- src/verify.js ----
// Verification: all steps in their order (§11).

/** @typedef {Pick<Certified, 'kind' | 'untilMs'>} CurrentFacts */

/** @type {Format<FieldBlock, CurrentFacts>} */
const CURRENT = {
  parseLeaf,
  parseBlock,
  baseFields,
  checkRequestFields,
  proofLink,
  facts: ({ kind, until }) => ({
    kind: /** @type {CurrentFacts['kind']} */ (kind),
    untilMs: Number(until),
  }),
}

/**
 * @param {Policy} policy
 * @param {Received} response
 * @param {Conditions} [conditions]
 * @returns {Promise<Certified>}
 */
async function verify(policy, response, conditions = {}) {
  return verifyIn(() => CURRENT, /** @type {ParsedPolicy} */ (policy), response, conditions)
}

/**
 * The length of the body that a quorum certified in a proof, whichever request it is for.
 * @param {Policy} policy
 * @param {string} text
 * @returns {Promise<number>}
 */
async function certifiedLength(policy, text) {
  const [trusted, proof] = [/** @type {ParsedPolicy} */ (policy), parseProof(text)]
  await checkSignatures(trusted, proof)
  const leaf = parseLeaf(trusted, proof.leaf)
  await checkInclusion(proof)
  return Number(leaf.length)
}

/**
 * @template {object} Facts
 * @param {(leaf: string) => Format<any, Facts>} formatOf
 * @param {ParsedPolicy} policy
 * @param {Received} response
 * @param {Conditions} conditions
 * @returns {Promise<Omit<Certified, keyof CurrentFacts> & Facts>}
 */
async function verifyIn(formatOf, policy, response, conditions) {
  const { request, seen, onSignature } = conditions
  const proof = parseProof(conditions.proof ?? proofIn(response.headers))
  const signers = await checkSignatures(policy, proof, onSignature)
  if (request) checkLive(policy)
  const format = formatOf(proof.leaf)
  const leaf = format.parseLeaf(policy, proof.leaf)
  const path = await checkInclusion(proof)
  const exchanged = await checkExchange(format, leaf, proof.block, response, conditions)
  if (seen) await checkContinuity(proof.checkpoint, seen)
  return {
    proof: proof.text,
    checkpoint: proof.checkpoint.text,
    position: Number(proof.index),
    path,
    signers,
    ...exchanged,
  }
}

/**
 * Steps 8 to 15, which compare request and response with a leaf that a quorum has signed.
 * @template {object} Facts
 * @param {Format<any, Facts>} format
 * @param {Leaf} leaf
 * @param {string} text The field block.
 * @param {Received} response
 * @param {Conditions} conditions
 */
async function checkExchange(format, leaf, text, response, conditions) {
  const { request, redirected } = conditions
  const block = await checkBlock(leaf, text, format)
  demand(!redirected, 'E_REDIRECTED', 'the response is from a URL other than the requested one')
  const unchecked = request ? await checkRequest(request, response, leaf, block, format) : []
  checkStatus(leaf, response)
  await checkFields(leaf, block, response, format)
  const body = await checkBody(leaf, response)
  checkAge(leaf, conditions)
  /** @type {Certified['freshness']} */
  const freshness = request ? (request.key ? 'own-key' : 'gateway-key') : 'unbound'
  return {
    leaf: leaf.text,
    status: Number(leaf.status),
    sequence: Number(leaf.sequence),
    index: Number(leaf.index),
    timeMs: Number(leaf.time),
    ...format.facts(leaf, block),
    fields: block.fields,
    body,
    freshness,
    unchecked,
  }
}

// ---- src/reads/proof.js ----
// The proof of an unordered read (§17).

/** @typedef {{ origin: string, leaf: string, block: string, lines: string[][] }} ReadProof */

const READ_PROOF = grammar(
  'byzantine-read/v1',
  `origin (${ORIGIN})`,
  'extra (.+)((?:\nsignature [1-9]?\\d [A-Za-z0-9+/]{85}[AQgw]==){1,15})',
)

/**
 * @param {string} text
 * @returns {ReadProof}
 */
function parseReadProof(text) {
  const parts = text.length <= MAX_PROOF_BYTES && READ_PROOF.exec(text)
  demandForm(parts, 'text')
  return { origin: parts[1], ...parseExtra(parts[2]), lines: wordsAfter(parts[3]) }
}

/**
 * Returns the replicas that signed.
 * @param {ParsedPolicy} policy
 * @param {ReadProof} proof
 * @param {Conditions['onSignature']} [onSignature]
 * @returns {Promise<number[]>}
 */
async function checkReadSignatures(policy, { origin, leaf, lines }, onSignature) {
  checkOrigin(policy, origin)
  const hash = await sha256Base64(toUtf8(`\0${leaf}`))
  const checks = lines.map(async ([, number, signature]) => {
    const replica = Number(number)
    // A line of an unknown replica cannot be checked. The quorum check below rejects it.
    if (!policy.replicas[replica]) return -1
    const statement = `byzantine-read/v1\n${origin}\n${hash}\n`
    const valid = await isSigned(policy.replicas[replica].key, fromBase64(signature), statement)
    onSignature?.({ replica, valid })
    demand(valid, 'E_SIGNATURE', `the signature of replica ${replica} is invalid`)
    return replica
  })
  return checkQuorum(policy, await Promise.all(checks))
}

// ---- src/reads/verify.js ----
// Verification of an unordered read (§17).

const ASKING = 'byzantine-read'
const SAFE = ['GET', 'HEAD']

/** @type {(response: Received) => string[]} */
const readProofs = ({ headers }) => valuesOf(headers, 'byzantine-read-proof')

/**
 * @param {Policy} policy
 * @param {Received} response
 * @param {Conditions} conditions
 * @returns {Promise<Certified>}
 */
async function verifyRead(policy, response, conditions) {
  const { request, onSignature } = conditions
  const asked = request?.key && valuesOf(request.headers ?? [], ASKING).join() === '1'
  demand(asked && SAFE.includes(request.method), 'E_NO_PROOF', 'no unordered read was asked for')
  const text = conditions.proof ?? proofOf(readProofs(response))
  const [trusted, proof] = [/** @type {ParsedPolicy} */ (policy), parseReadProof(text)]
  const signers = await checkReadSignatures(trusted, proof, onSignature)
  checkLive(trusted)
  const leaf = parseLeaf(trusted, proof.leaf)
  return {
    unordered: true,
    proof: text,
    checkpoint: '',
    position: -1,
    path: [],
    signers,
    ...(await checkExchange(CURRENT, leaf, proof.block, response, conditions)),
  }
}

// ---- src/client/unordered.js ----
// Asks for unordered reads (§17).

/**
 * Makes a request ask for an unordered read, if it can be one. A caller's key may have been sent
 * before, and asks for that response.
 * @param {Outgoing} request
 * @returns {Outgoing}
 */
function asUnorderedRead(request) {
  if (request.key || !SAFE.includes(request.method)) return request
  return {
    ...request,
    headers: [...request.headers, [ASKING, '1']],
    proofIn: (response) => readProofs(response)[0],
    verify: (policy, response, conditions = {}) =>
      (readProofs(response).length > 0 ? verifyRead : verify)(policy, response, conditions),
  }
}

// ---- src/client/delivery.js ----
// Gets a response, its proof and its policy from one gateway.

/** @typedef {{ response: Received, proof?: string, policy: Policy }} Delivery */

/** A shorter body is sent completely before a gateway can close the connection. */
const LONG_UPLOAD_BYTES = 16 * 1024

/** By default, a longer response is read only as far as its proof justifies. */
const UNPROVEN_BYTES = 8 * 2 ** 20

const MAX_SERVICE_BYTES = 64 * 1024

/**
 * Sends a request. Also fetches the proof if the response only links to it.
 * @param {Context} client
 * @param {string} gateway
 * @param {Outgoing} request
 * @param {AbortSignal} signal
 * @returns {Promise<Delivery>}
 */
async function ask(client, gateway, request, signal) {
  const { settings } = client
  const { url, method, body, credentials } = request
  const headers = [...request.headers, ...client.log.askForPath()]
  const init = { method, headers, body: body.length > 0 ? body : null, credentials, signal }
  /** @param {Fields} fields */
  const justified = async (fields) => {
    const proof = (await linkedProof(settings, gateway, fields, signal)) ?? proofIn(fields)
    return certifiedLength(await policyFor(client, gateway, proof, signal), proof)
  }
  /** @type {((fields: Fields) => Promise<number>) | undefined} */
  const raise =
    settings.maxBodyBytes === undefined ? (it) => justified(it).catch(() => 0) : undefined
  const limit = settings.maxBodyBytes ?? UNPROVEN_BYTES
  const response = await exchange(settings, gateway + url, init, limit, raise).catch(
    async (error) => {
      const broken = error.code === 'E_UNREACHABLE' && body.length > LONG_UPLOAD_BYTES
      throw (broken && (await sizeRefusal(settings, gateway, body.length, signal))) || error
    },
  )
  const proof = await linkedProof(settings, gateway, response.headers, signal)
  const [given = proof ?? request.proofIn?.(response)] = valuesOf(
    response.headers,
    'byzantine-proof',
  )
  if (given === undefined) throw withoutProof(response)
  return { response, proof, policy: await policyFor(client, gateway, given, signal) }
}

/**
 * Fetches the proof that a response links to, if it has such a link.
 * @param {Settings} settings
 * @param {string} gateway
 * @param {Fields} headers
 * @param {AbortSignal} signal
 * @returns {Promise<string | undefined>}
 */
async function linkedProof(settings, gateway, headers, signal) {
  const link = valuesOf(headers, 'link').findLast((line) => PROOF_LINK.test(line))
  if (!link || valuesOf(headers, 'byzantine-proof').length > 0) return undefined
  const name = link.slice(link.indexOf('proof/'), link.indexOf('>'))
  const { status, text } = await page(settings, gateway, name, signal, MAX_PROOF_BYTES)
  demand(status === 200, 'E_BUSY', `the proof link returned ${status}`)
  return text
}

/**
 * A gateway that rejects a body may close the connection during the upload, and `fetch` then loses
 * the response. This reads the gateway's size limit instead.
 * @param {Settings} settings
 * @param {string} gateway
 * @param {number} length
 * @param {AbortSignal} signal
 * @returns {Promise<ByzantineError | undefined>}
 */
async function sizeRefusal(settings, gateway, length, signal) {
  const limit = await page(settings, gateway, 'service', signal, MAX_SERVICE_BYTES)
    .then(({ text }) => JSON.parse(text).maxBodyBytes)
    .catch(() => undefined)
  if (!Number.isInteger(limit) || length <= limit) return undefined
  const message = `the gateway accepts bodies of at most ${limit} bytes`
  return new ByzantineError('E_NO_PROOF', message, { status: 413, refused: true })
}

/** The statuses with which a gateway, or a proxy in front of it, refuses a request. */
const REFUSALS = [400, 403, 410, 411, 413, 414, 417, 421, 431, 501, 505]

/**
 * Correct gateways also respond without a proof: with their own errors, and on unordered paths.
 * @param {Received} response
 * @returns {ByzantineError}
 */
function withoutProof({ status, headers, body }) {
  const detail = tryTo(() => `${JSON.parse(fromUtf8(body.subarray(0, 4096))).detail ?? ''}`)
  const says = detail ? `: "${detail.slice(0, 300).replace(/[^ -~]/g, '?')}"` : ''
  const code = [408, 429, 500, 502, 503, 504].includes(status) ? 'E_BUSY' : 'E_NO_PROOF'
  const retryAfterMs = 1000 * Number(valuesOf(headers, 'retry-after')[0]) || 0
  const message = `the gateway returned ${status} without a proof${says}`
  return new ByzantineError(code, message, {
    status,
    retryAfterMs,
    refused: REFUSALS.includes(status),
  })
}

// ---- src/client/call.js ----
// Failover: one request under one idempotency key, sent until a response verifies.

/** @typedef {Omit<Answer, 'digests'>} Result */

const FIRST_PAUSE_MS = 200
const LONGEST_PAUSE_MS = 2000
const TRANSIENT = ['E_BUSY', 'E_TIMEOUT', 'E_UNREACHABLE']

class Call {
  #client
  /** @type {Outgoing & SentRequest & { key: string }} */
  #request
  /**
   * The last error of each gateway.
   * @type {Map<string, ByzantineError>}
   */
  #errors = new Map()
  /**
   * The last error of each gateway whose response failed verification.
   * @type {Map<string, ByzantineError>}
   */
  #suspects = new Map()
  /**
   * The permanent errors since the first round.
   * @type {Map<string, ByzantineError>}
   */
  #refusals = new Map()

  /**
   * @param {Context} client
   * @param {Outgoing} request
   */
  constructor(client, request) {
    const key = request.key ?? randomKey()
    /** @type {Fields} */
    const headers = [...request.headers, ['idempotency-key', quoteKey(key)]]
    if (!request.redirect) request.first.key = key
    this.#client = client
    this.#request = { ...request, key, headers, partial: client.settings.partial }
  }

  /**
   * @param {string[]} lap
   * @param {AbortSignal} outer
   * @returns {Promise<Result>}
   */
  async run(lap, outer) {
    const { settings, gateways, log } = this.#client
    log.calls++
    try {
      const answer = await within(settings.deadlineMs, outer, (signal) =>
        this.#failOver(lap, signal),
      )
      // A verified response shows that those gateways are at fault, not the policy or the request.
      for (const [gateway, error] of this.#suspects) gateways.lied(gateway, error)
      for (const [gateway, { code }] of this.#errors) {
        if (code === 'E_REDIRECTED') gateways.failed(gateway)
      }
      this.#tell('verified', answer.gateway)
      return answer
    } catch (error) {
      outer.throwIfAborted()
      throw error instanceof ByzantineError ? this.#failure(error) : error
    } finally {
      log.calls--
    }
  }

  /**
   * @param {string[]} lap
   * @param {AbortSignal} signal
   * @returns {Promise<Result>}
   */
  async #failOver(lap, signal) {
    for (const gateway of lap) {
      const answer = await this.#attempt(gateway, this.#client.settings.timeoutMs, signal)
      if (answer) return answer
    }
    return Promise.race(lap.map((gateway) => this.#insist(gateway, signal)))
  }

  /**
   * Retries one gateway with its own backoff, so that a slow gateway delays no other.
   * @param {string} gateway
   * @param {AbortSignal} signal
   * @returns {Promise<Result>}
   */
  async #insist(gateway, signal) {
    for (let round = 0; ; round++) {
      const backoff = FIRST_PAUSE_MS * 2 ** round * (0.5 + Math.random() / 2)
      const wanted = Math.max(backoff, this.#errors.get(gateway)?.retryAfterMs ?? 0)
      await pause(Math.min(wanted, LONGEST_PAUSE_MS), signal)
      const timeoutMs = this.#client.settings.timeoutMs * 2 ** (round + 1)
      const answer = await this.#attempt(gateway, timeoutMs, signal)
      if (answer) return answer
      this.#giveUpIfRefused(gateway, round)
    }
  }

  /**
   * Ends the call once all gateways but f refuse it, and a correct one is among them.
   * @param {string} gateway
   * @param {number} round
   */
  #giveUpIfRefused(gateway, round) {
    const error = /** @type {ByzantineError} */ (this.#errors.get(gateway))
    if (TRANSIENT.includes(error.code)) this.#refusals.delete(gateway)
    else this.#refusals.set(gateway, error)
    const [faults, all] = [faultsOf(this.#client.policy), this.#client.settings.servers.length]
    const refusals = [...this.#refusals.values()]
    const alike = refusals.filter(
      ({ code, status }) => code === error.code && status === error.status,
    ).length
    if (alike > faults && refusals.length >= all - faults) throw error
    // A short list of addresses may hide a load balancer, so it gets a few more attempts.
    if (refusals.length === all && round > faults) {
      throw amended(error, { refused: error.refused && alike === all })
    }
  }

  /**
   * Returns a verified response, or `undefined` if the call should go on.
   * @param {string} gateway
   * @param {number} timeoutMs
   * @param {AbortSignal} signal
   * @returns {Promise<Result | undefined>}
   */
  async #attempt(gateway, timeoutMs, signal) {
    const { log, gateways } = this.#client
    try {
      const received = await within(timeoutMs, signal, (inner) => this.#send(gateway, inner))
      const answer = await this.#verify(gateway, received)
      // An unordered read is in no log.
      if (answer.checkpoint) {
        const [{ headers }, faults] = [received.response, faultsOf(received.policy)]
        await log.admit(parseCheckpoint(answer.checkpoint), { gateway, headers, faults })
      }
      return answer
    } catch (cause) {
      signal.throwIfAborted()
      if (!(cause instanceof ByzantineError) || cause.proven) throw cause
      // Copied, because attempts that share a consistency request also share its error.
      const error = amended(cause, { gateway })
      this.#errors.set(gateway, error)
      if (error.evidence) this.#suspects.set(gateway, error)
      // A redirect may be the app's own, so it counts only if another gateway does not redirect.
      if (error.code !== 'E_REDIRECTED') gateways.failed(gateway)
      this.#tell('failed', gateway, { error })
    }
  }

  /**
   * Sends first, and hashes the body while the request is in flight.
   * @param {string} gateway
   * @param {AbortSignal} signal
   * @returns {Promise<Delivery>}
   */
  #send(gateway, signal) {
    const received = ask(this.#client, gateway, this.#request, signal)
    this.#request.hashing ??= sha256(this.#request.body)
    this.#tell('sent', gateway)
    return received
  }

  /**
   * @param {string} gateway
   * @param {Delivery} delivery
   * @returns {Promise<Result>}
   */
  async #verify(gateway, { response, proof, policy }) {
    const request = this.#request
    /** @type {Conditions['onSignature']} */
    const onSignature = (signature) => this.#tell('signature', gateway, signature)
    this.#tell('answered', gateway)
    try {
      const certified = await (request.verify ?? verify)(policy, response, {
        request,
        proof,
        onSignature,
      })
      return { ...certified, gateway, key: request.key }
    } catch (error) {
      throw Object.assign(/** @type {Error} */ (error), { evidence: { response, proof } })
    }
  }

  /**
   * Reports an event in a microtask, so that a listener's exception is not blamed on a gateway.
   * @param {CallEvent['type']} type
   * @param {string} gateway
   * @param {object} [details]
   */
  #tell(type, gateway, details) {
    const { onEvent } = this.#client.settings
    const event = /** @type {CallEvent} */ ({ type, gateway, key: this.#request.key, ...details })
    if (onEvent) queueMicrotask(() => onEvent(event))
  }

  /**
   * @param {ByzantineError} error
   * @returns {ByzantineError}
   */
  #failure(error) {
    const key = this.#request.first.key ?? this.#request.key
    const attempts = [...this.#errors.values()]
    const notes = [
      ...(error.refused ? [`The gateways refused the request. A refusal is not verified.`] : []),
      ...attempts.map((attempt) => `  ${attempt.gateway}: ${attempt.message}`),
      `The request may have run. To find out, send it again with Idempotency-Key: ${quoteKey(key)}`,
    ]
    return amended(error, { key, attempts }, notes)
  }
}

/**
 * Signs the request, or asks for an unordered read, if the client's settings say so.
 * @type {(client: Context, request: Outgoing, signal: AbortSignal) => Promise<Outgoing>}
 */
const prepared = async (client, request, signal) =>
  client.settings.identity
    ? sign(client.settings, request, client, signal)
    : client.settings.unorderedReads
      ? asUnorderedRead(request)
      : request

/**
 * Makes a call, and detects that a faulty gateway ordered another request under its random key, or
 * used its derived key before the redirect that it follows. A read then gets a new random key.
 * @param {Context} client
 * @param {Outgoing} request
 * @param {AbortSignal} signal
 * @returns {Promise<Result>}
 */
async function callWithOwnKey(client, request, signal) {
  const lap = client.gateways.nextLap()
  for (let keys = 1; ; keys++) {
    const answer = await new Call(client, await prepared(client, request, signal)).run(lap, signal)
    const { key, drawn, redirect } = request
    const isEarly = key && redirect && answer.position <= redirect.position
    if (!isEarly && (answer.kind !== 'reused' || (key && !drawn))) return answer
    const what = isEarly
      ? 'a gateway ran this request before the one that redirects to it'
      : 'a different request ran with this idempotency key, perhaps a copy that a gateway altered'
    const again = SAFE.includes(request.method) && keys < Math.max(client.policy.replicas.length, 2)
    demand(again, 'E_KEY_TAKEN', `${what}. Check the service's state first`)
    // Later reads get random keys too: this one may now be unordered, and so in no log.
    Object.assign(request, { key: undefined, drawn: true })
    lap.push(...lap.splice(0, 1))
  }
}

// ---- src/client/log.js ----
// Fork detection: all responses must belong to one log (step 16).

/**
 * The gateway that sent a checkpoint, its response's fields, and how many gateways may be faulty.
 * @typedef {{ gateway: string, headers: Fields, faults: number }} Source
 */

const SEEN = 'byzantine-seen'

/** With more calls in progress, the largest checkpoint changes before most responses arrive. */
const MAX_ASKING_CALLS = 8
const MAX_ADMITTED = 64
const MAX_PATH_BYTES = 64 * 45
const HEAD_START_MS = 1000
const EXPIRED = 'E_CHECKPOINT_EXPIRED'

/**
 * @param {Trees} trees
 * @returns {ByzantineError}
 */
function expired([first, second]) {
  const message =
    `the gateways have pruned the hashes for the checkpoint of size ${first.size}, so a fork since ` +
    'then cannot be ruled out. If it is old enough for that, create the client without it'
  return new ByzantineError(EXPIRED, message, { checkpoints: [first.text, second.text] })
}

/**
 * @param {Trees} trees
 * @param {string[]} hashes In base64.
 * @returns {Promise<boolean>}
 */
async function connects(trees, hashes) {
  const path = hashes.map(fromBase64)
  return path.every((hash) => hash.length === 32) && isConsistent(trees, path)
}

class Log {
  /** How many calls are in progress. */
  calls = 0
  #settings
  #gateways
  /** Once admitted, a checkpoint is a prefix of every later `largest`, until one is discarded. */
  #admitted = new RecentChecks(MAX_ADMITTED)
  #queue = Promise.resolve()
  /**
   * The value of `largest` once all queued checkpoints are admitted.
   * @type {Checkpoint | undefined}
   */
  #expected

  /**
   * @param {Settings} settings
   * @param {Gateways} gateways
   */
  constructor(settings, gateways) {
    this.#settings = settings
    this.#gateways = gateways
    this.largest = settings.checkpoint ? parseCheckpoint(settings.checkpoint) : undefined
  }

  /**
   * Asks for the path from the largest checkpoint to come with the response. No digest or
   * signature covers the field, so each attempt may have another value.
   * @returns {Fields}
   */
  askForPath() {
    const asks = this.largest && this.calls <= MAX_ASKING_CALLS
    return asks ? [[SEEN, `${this.largest?.size}`]] : []
  }

  /**
   * Requires consistency with the largest checkpoint. The responses of one batch share their
   * checkpoint, and so its admission.
   * @param {Checkpoint} checkpoint
   * @param {Source} source
   * @returns {Promise<unknown>}
   */
  admit(checkpoint, source) {
    return this.#admitted.once(checkpoint.text, () => this.#enqueue(checkpoint, source))
  }

  /**
   * Checkpoints are admitted one at a time, or two calls could each accept a different branch.
   * Each still requests its path at once, so that no call waits for a series of requests.
   * @param {Checkpoint} checkpoint
   * @param {Source} source
   * @returns {Promise<true>}
   */
  async #enqueue(checkpoint, source) {
    this.largest ??= checkpoint
    /** @param {Checkpoint} known */
    const linkTo = (known) => this.#link(bySize(known, checkpoint), source)
    const expected = this.#expected ?? this.largest
    const early = linkTo(expected)
    early.catch(() => (this.#expected = undefined))
    this.#expected = bySize(expected, checkpoint)[1]
    const turn = this.#queue.then(async () => {
      const largest = this.largest ?? checkpoint
      await (largest.text === expected.text ? early : linkTo(largest)).catch((error) => {
        if (error.code !== EXPIRED) throw error
        // The response may be the old one, and then the client's checkpoint is not at fault.
        demand(largest.size < checkpoint.size, 'E_BUSY', 'the response is too old to be compared')
        if (this.#settings.discardExpired?.(largest.text) !== true) throw error
        this.#admitted.clear()
      })
      this.largest = bySize(largest, checkpoint)[1]
    })
    this.#queue = turn.catch(() => undefined)
    await turn
    return true
  }

  /**
   * An invalid path proves nothing, and a valid one is conclusive, whichever gateway sends it.
   * @param {Trees} trees
   * @param {Source} source
   * @returns {Promise<void>}
   */
  async #link(trees, { gateway, headers, faults }) {
    if (trees[0].size === trees[1].size) {
      if (await isConsistent(trees, [])) return
      throw rollback(trees, { proven: true })
    }
    // It leads from the size that was sent, so it fails here if another call has advanced since.
    const [offered] = valuesOf(headers, 'byzantine-consistency')
    if (offered?.length <= MAX_PATH_BYTES && (await connects(trees, offered.split(' ')))) return
    const { servers, timeoutMs } = this.#settings
    /** @type {Map<string, number>} */
    const failures = new Map()
    /** @type {(gateways: string[], ms: number) => Promise<void>} */
    const askAll = (gateways, ms) =>
      within(ms, undefined, (signal) =>
        Promise.any(gateways.map((one) => this.#askPath(one, trees, failures, signal))),
      )
    try {
      await askAll([gateway], HEAD_START_MS).catch(() => {
        this.#gateways.shun(gateway)
        return askAll(servers, timeoutMs)
      })
    } catch {
      /** @param {number[]} statuses */
      const isAgreed = (...statuses) => {
        const { length } = [...failures.values()].filter((it) => statuses.includes(it))
        return length > faults || length === servers.length
      }
      // Once a correct gateway has pruned the path, denials say nothing: a lagging one denies too.
      if (isAgreed(410)) throw expired(trees)
      const denied = isAgreed(200, 404)
      demand(denied, 'E_BUSY', 'no gateway has proven that the log extends the last checkpoint')
      throw rollback(trees)
    }
  }

  /**
   * @param {string} gateway
   * @param {Trees} trees
   * @param {Map<string, number>} failures Gets the status of a denial, or of a pruned path.
   * @param {AbortSignal} signal
   * @returns {Promise<void>}
   */
  async #askPath(gateway, trees, failures, signal) {
    const name = `consistency/${trees[0].size}/${trees[1].size}`
    const { status, text } = await page(this.#settings, gateway, name, signal, MAX_PATH_BYTES)
    if (await connects(trees, linesOf(text))) return
    if ([200, 404, 410].includes(status)) failures.set(gateway, status)
    throw rollback(trees)
  }
}

// ---- src/client/fetch.js ----
// The semantics of `fetch`: `Request`, redirects and `Response`.

const MAX_REDIRECTS = 20
const REDIRECTS = [301, 302, 303, 307, 308]

/** Fields that runtimes add by default. Setting them here makes their values known and checkable. */
const USUAL_FIELDS = { accept: '*/*', 'accept-language': '*', 'user-agent': 'byzantine-js' }

/**
 * @param {string[]} servers
 * @param {string | URL} url
 * @returns {string}
 */
function targetAt(servers, url) {
  const { origin, pathname, search } = new URL(url)
  if (servers.includes(origin)) return pathname + search
  throw new TypeError(`${origin} is not one of the client's servers`)
}

/**
 * Builds a request that can be resent, and that is identical for every gateway.
 * @param {Settings} settings
 * @param {Request} request
 * @param {Outgoing['first']} first
 * @returns {Promise<Outgoing>}
 */
async function repeatable({ servers, partial }, request, first) {
  const headers = new Headers(request.headers)
  const key = takeKey(headers)
  // Only the client asks for an unordered read, since it must expect that kind of proof.
  headers.delete('byzantine-read')
  headers.delete(SEEN)
  // Some browsers accept this field and then send their own.
  if (partial) headers.delete('user-agent')
  for (const [name, value] of partial ? [] : Object.entries(USUAL_FIELDS)) {
    if (!headers.has(name)) headers.set(name, value)
  }
  // If only one gateway got the cookies, a retry at another would be a different request.
  const uneven = partial && servers.length > 1 && request.credentials === 'same-origin'
  return {
    method: request.method,
    url: targetAt(servers, request.url),
    headers: [...headers],
    key,
    first,
    drawn: !key,
    credentials: uneven ? 'omit' : request.credentials,
    body: new Uint8Array(await within(Infinity, request.signal, () => request.arrayBuffer())),
  }
}

/**
 * @param {Headers} headers
 * @returns {string | undefined}
 */
function takeKey(headers) {
  const value = headers.get('idempotency-key')
  if (value === null) return undefined
  const key = parseKey(value)
  if (!key) throw new TypeError('Idempotency-Key must be 1 to 255 visible ASCII characters')
  headers.delete('idempotency-key')
  return key
}

/**
 * @param {Promise<Context>} starting
 * @param {Request} original
 * @returns {Promise<VerifiedResponse>}
 */
async function verifiedFetch(starting, original) {
  // An earlier call may have sent the caller's key, even if this one sends nothing.
  const first = { key: parseKey(original.headers.get('idempotency-key') ?? '') }
  try {
    const client = await starting
    return await follow(client, original, await repeatable(client.settings, original, first))
  } catch (error) {
    throw withKey(error, first.key)
  }
}

/**
 * Sends a request, and those to which it is redirected.
 * @param {Context} client
 * @param {Request} original
 * @param {Outgoing} request
 * @returns {Promise<VerifiedResponse>}
 */
async function follow(client, original, request) {
  for (let redirects = 0; ; redirects++) {
    const answer = await callWithOwnKey(client, request, original.signal)
    const url = answer.gateway + request.url
    const [location] = REDIRECTS.includes(answer.status) ? valuesOf(answer.fields, 'location') : []
    if (location === undefined || original.redirect === 'manual') {
      return responseOf(request, answer, { url, redirected: redirects > 0 })
    }
    if (original.redirect === 'error' || redirects === MAX_REDIRECTS) {
      throw new TypeError(`${url} redirects too often; try redirect: 'manual'`)
    }
    request = await redirect(request, answer, nextTarget(client, new URL(location, url)))
  }
}

/**
 * Resolves a redirect. An app that is not given the client's host uses the service's own.
 * @param {Context} client
 * @param {URL} url
 * @returns {string}
 */
function nextTarget({ settings, policy }, url) {
  const own = url.host === policy.service.split('.', 2).join('.')
  return own ? url.pathname + url.search : targetAt(settings.servers, url)
}

/**
 * Builds the next request. Its key is derived from the last one, so a repeated chain runs once.
 * A read gets a random key unless the caller chose one.
 * @param {Outgoing} request
 * @param {Result} answer
 * @param {string} url
 * @returns {Promise<Outgoing>}
 */
async function redirect(request, { status, key: sent, position }, url) {
  const { method, drawn } = request
  const becomesGet = status === 303 ? method !== 'HEAD' : status < 303 && method === 'POST'
  const derived = hex(await sha256(textOf(['byzantine-redirect/v1', request.key ?? sent])))
  const key = drawn && (becomesGet || SAFE.includes(method)) ? undefined : derived
  const next = { ...request, url, key, redirect: { position } }
  if (!becomesGet) return next
  const headers = request.headers.filter(([name]) => !name.startsWith('content-'))
  return { ...next, method: 'GET', headers, body: EMPTY }
}

/**
 * Builds a `Response` from certified data only.
 * @param {Outgoing} request
 * @param {Result} answer
 * @param {{ url: string, redirected: boolean }} properties
 * @returns {VerifiedResponse}
 */
function responseOf(request, answer, properties) {
  const { status, fields, body } = answer
  const bodiless = request.method === 'HEAD' || [204, 205, 304].includes(status)
  const digests = async (algorithm = 'SHA-256') => ({
    input: hex(await digest(algorithm, request.body)),
    output: hex(await digest(algorithm, body)),
  })
  // The constructor accepts statuses up to 599, but HTTP allows up to 999.
  const init = { status: Math.min(status, 599), headers: fields }
  const certified = { ...answer, digests }
  return adorn(new Response(bodiless ? null : /** @type {BufferSource} */ (body), init), {
    ...properties,
    status,
    certified,
  })
}

/**
 * Overrides read-only properties of a response and of its clones.
 * @param {Response} response
 * @param {{ certified: Answer, status: number }} properties
 * @returns {VerifiedResponse}
 */
function adorn(response, properties) {
  const clone = () => adorn(Response.prototype.clone.call(response), properties)
  for (const [name, value] of Object.entries({ ...properties, clone })) {
    Object.defineProperty(response, name, { value })
  }
  return /** @type {VerifiedResponse} */ (response)
}

// ---- src/client/gateways.js ----
// The gateways' failures, and the order in which gateways are tried.

const SHUNNED_MS = 10_000

class Gateways {
  /** @type {Noticed[]} */
  #records
  #turn = Math.floor(Math.random() * 2 ** 30)

  /** @param {string[]} servers */
  constructor(servers) {
    this.#records = servers.map((gateway) => ({ gateway, lies: 0, failures: 0, failedAtMs: 0 }))
  }

  /**
   * Returns all gateways: healthy ones in rotation, then recently failed ones, then faulty ones.
   * @returns {string[]}
   */
  nextLap() {
    /** @type {string[][]} */
    const ranks = [[], [], []]
    for (const { gateway, lies, failedAtMs } of this.#records) {
      ranks[lies > 0 ? 2 : Number(Date.now() - failedAtMs < SHUNNED_MS)].push(gateway)
    }
    const turn = this.#turn++
    return ranks.flatMap((rank) => rank.map((_, i) => rank[(turn + i) % rank.length]))
  }

  /** @param {string} gateway */
  failed(gateway) {
    this.#record(gateway).failures++
    this.shun(gateway)
  }

  /**
   * Moves a gateway behind the healthy ones for a while.
   * @param {string} gateway
   */
  shun(gateway) {
    this.#record(gateway).failedAtMs = Date.now()
  }

  /**
   * Records a response that failed verification while another one passed.
   * @param {string} gateway
   * @param {ByzantineError} error
   */
  lied(gateway, error) {
    const record = this.#record(gateway)
    record.lies++
    record.lastLie = error
  }

  /** @returns {Noticed[]} */
  noticed() {
    return this.#records.filter(({ failures }) => failures).map((it) => ({ ...it }))
  }

  /** @param {string} gateway One of the client's servers. */
  #record(gateway) {
    return /** @type {Noticed} */ (this.#records.find((it) => it.gateway === gateway))
  }
}

// ---- src/client/settings.js ----
// Validation and defaults of the client's options.

/**
 * The options with their defaults. `partial` is true where header fields may be hidden.
 * @typedef {Omit<ClientOptions, 'servers'> & {
 *   servers: string[], timeoutMs: number, deadlineMs: number, partial: boolean
 * }} Settings
 */

/**
 * Browsers hide some header fields from scripts, in requests and in responses.
 * @returns {boolean}
 */
function isBrowser() {
  return !new Request('http://localhost', { headers: { cookie: 'a=b' } }).headers.has('cookie')
}

/**
 * @param {string | URL} server
 * @returns {string}
 */
function originOf(server) {
  const { origin = '', href } = tryTo(() => new URL(server)) ?? {}
  if (/^https?:/.test(origin) && href === `${origin}/`) return origin
  throw new TypeError(`${server} is not a gateway address: write it as https://host[:port]`)
}

/**
 * @param {ClientOptions} options
 * @returns {Settings}
 */
function settingsOf(options) {
  const { timeoutMs = 3000, deadlineMs = 30_000 } = options
  const servers = [...new Set(Array.from(options.servers ?? [], originOf))]
  if (servers.length === 0) throw new TypeError('`servers` must name at least one gateway')
  return { ...options, servers, timeoutMs, deadlineMs, partial: isBrowser() }
}

// ---- src/client/client.js ----
// The public client.

/**
 * @param {ClientOptions} options
 * @returns {Client}
 */
function createClient(options) {
  const settings = settingsOf(options)
  const gateways = new Gateways(settings.servers)
  const log = new Log(settings, gateways)
  const start = async () => {
    const client = { settings, gateways, log, policy: await parsePolicy(settings.policy) }
    await restore(client)
    return client
  }
  /** @type {Promise<Context> | undefined} */
  let starting
  return {
    async fetch(input, init) {
      const resource = input instanceof Request ? input : new URL(input, settings.servers[0])
      const request = new Request(resource, init)
      if (request.integrity)
        throw new TypeError('`integrity` is not supported; compare certified.digests() instead')
      return verifiedFetch((starting ??= start()), request)
    },
    noticed: () => gateways.noticed(),
    checkpoint: () => log.largest?.text,
  }
}

// ---- src/legacy.js ----
// The legacy proof format (§14), which only saved responses of release ab6b100 have.

/** @typedef {Pick<CertifiedLegacy, 'kind' | 'legacy' | 'covered'>} LegacyFacts */

const LEGACY_LEAF = grammar(
  'byzantine-response/v1',
  `origin (?<origin>${ORIGIN})`,
  `seq (?<sequence>${DECIMAL}) (?<index>${DECIMAL})`,
  `time (?<time>${DECIMAL})`,
  'kind (?<kind>app|verdict|reused|limit)',
  `key (?<key>${DIGEST})`,
  `request (?<request>${DIGEST})`,
  'status (?<status>[2-9]\\d\\d)',
  `fields (?<fields>${DIGEST})`,
  `content (?<length>${DECIMAL}) (?<content>${DIGEST})`,
  `state (?:${DIGEST}|-)`,
)

const LEGACY_BLOCK = grammar(
  `request-fields(?: -|(?<covered>(?: ${TOKEN}){1,32}))`,
  'byzantine-fields/v1(?<fields>(?:\n.+)*)',
)

/** @type {Format<{ covered: string[], fields: Fields }, LegacyFacts>} */
const LEGACY = {
  parseLeaf: (policy, text) => readResponseLeaf(LEGACY_LEAF, policy, 'origin', text),
  parseBlock(text) {
    const parts = text.length <= 4096 && LEGACY_BLOCK.exec(text)?.groups
    demandOfBlock(parts)
    const covered = parts.covered?.split(' ').slice(1) ?? []
    const repeated = covered.includes('content-digest') || covered.includes('idempotency-key')
    demandOfBlock(ascends(covered) && !repeated)
    return { covered, fields: parseFields(parts.fields) }
  },
  baseFields(headers, { covered }) {
    const names = new Set([...covered, ...baseFields(headers).map(([name]) => name)])
    return [...names].map((field) => {
      const lines = valuesOf(headers, field)
      const both = covered.includes(field) && lines.length > 0 && /^[\t -~]*$/.test(lines.join())
      demand(both, 'E_REQUEST', `the proof is for a request with a different \`${field}\``, {
        field,
      })
      return [field, lines.join(', ')]
    })
  },
  checkRequestFields: ({ headers = [] }, _, { covered }) =>
    forwardedNames(headers, []).filter((name) => !covered.includes(name)),
  proofLink: ({ key }) => `<${WELL_KNOWN}/proof/${hex(atob(key))}>; ${PROOF_RELATION}`,
  facts: ({ kind }, { covered }) => ({
    kind: /** @type {LegacyFacts['kind']} */ (kind),
    legacy: true,
    covered,
  }),
}

// ---- src/saved.js ----
// Verification of a saved response, which may have the legacy format (§14).

/**
 * @param {Policy} policy
 * @param {Received} response
 * @param {Conditions} [conditions]
 * @returns {Promise<(Certified & { legacy: false }) | CertifiedLegacy>}
 */
async function verifySaved(policy, response, conditions = {}) {
  /** @type {(leaf: string) => Format<any, CurrentFacts | LegacyFacts>} */
  const formatOf = (leaf) => (LEGACY_LEAF.test(leaf) ? LEGACY : CURRENT)
  // A saved response may be of an epoch that has ended.
  const timeless = /** @type {ParsedPolicy} */ ({ ...policy, endedEpochs: undefined })
  const certified = await verifyIn(formatOf, timeless, response, conditions)
  return 'legacy' in certified ? certified : { legacy: false, ...certified }
}

// ---- src/index.js ----
// The public API. `npm run build` bundles it into ../byzantine.js.

/** What byzantine-epochs.js, -identity.js and -reads.js export without declaring it. */
const internal = { ask: asUnorderedRead, livePolicy, policyAt, restore, sign }

export {
  ByzantineError,
  Epochs,
  createClient,
  internal,
  parsePolicy,
  verify,
  verifyRead,
  verifySaved,
}
