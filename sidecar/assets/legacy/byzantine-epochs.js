// What gateways serve as byzantine-epochs.js. Beside a current byzantine.js it re-exports from there.
// The code below runs only beside that of release f637b30f, which lacks it: in a page that was loaded
// before an upgrade, or from an older replica during one. Do not extend it.
//
// SPDX-License-Identifier: Apache-2.0
/* eslint no-unused-vars: ["error", { "args": "none" }] -- Tree shaking leaves some parameters. */

import * as bundle from './byzantine.js'
import { ByzantineError } from './byzantine.js'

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
/** @type {(number: string | bigint) => boolean} */
const fits63Bits = (number) => BigInt(number) < 2n ** 63n
/** @type {(items: string[] | number[]) => boolean} */
const ascends = (items) => items.every((item, i) => i === 0 || items[i - 1] < item)
/** @type {(text: string) => boolean} */
const isPrintable = (text) => /^[ -~]*$/.test(text)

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
 * @param {Fields} headers
 * @returns {string}
 */
function proofIn(headers) {
  const [value, ...more] = valuesOf(headers, 'byzantine-proof')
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

// ---- src/crypto.js ----
// SHA-256 and strict Ed25519, on top of Web Crypto (§2).

const FIELD_PRIME = 2n ** 255n - 19n
const GROUP_ORDER = 2n ** 252n + 27742317777372353535851937790883648493n
const PKCS8_BEFORE_SEED = atob('MC4CAQAwBQYDK2VwBCIEIA==')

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
    const remedy = 'Use Chrome 137, Firefox 129, Safari 17, Node 20 or later, or `byz proxy`'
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
  const [r, s] = [signature.slice(0, 32), signature.slice(32)]
  const strict = signature.length === 64 && isStrong(r) && littleEndian(s) < GROUP_ORDER
  return strict && subtle().verify('Ed25519', key, toBytes(signature), toBytes(message))
}

// ---- src/merkle.js ----
// Inclusion and consistency in the Merkle tree (§8; steps 7 and 16).

/** @typedef {'left' | 'right'} Side */

/**
 * Two trees, the smaller one first.
 * @typedef {[Checkpoint, Checkpoint]} Trees
 */

/** @type {(left: string, right: string) => Promise<string>} */
const nodeHash = (left, right) => sha256(`\x01${left}${right}`)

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
 * @param {string} hash
 * @param {string[]} siblings
 * @param {Side[]} sides
 * @returns {Promise<string>}
 */
async function climb(hash, siblings, sides) {
  for (const [i, sibling] of siblings.entries()) {
    hash = await (sides[i] === 'right' ? nodeHash(hash, sibling) : nodeHash(sibling, hash))
  }
  return hash
}

/**
 * @param {string} root
 * @param {string} hash
 * @param {string[]} siblings
 * @param {Side[]} sides
 * @returns {Promise<boolean>}
 */
async function leadsTo(root, hash, siblings, sides) {
  return siblings.length === sides.length && (await climb(hash, siblings, sides)) === root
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

// ---- src/policy.js ----
// The policy: the keys that a proof is checked against (§4).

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

// ---- src/epochs/membership.js ----
// The policy of a membership (§3, §4).

const MEMBERSHIP = grammar(
  'byzantine-membership/v1',
  'service (?<service>[a-z0-9.-]{1,253})',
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
  const members = linesOf(`${parts.members.slice(1)}\n`).map((line) => line.split(' '))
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

// ---- src/epochs/reconfiguration.js ----
// The proof that ends an epoch (§15).

const MAX_RECONFIGURATION_BYTES = 64 * 1024

const BATCH_LEAF = grammar(
  'byzantine-batch/v1',
  'service [a-z0-9.-]{1,253}',
  `seq (?<sequence>${DECIMAL})`,
  `time ${DECIMAL}`,
  `batch (?<batch>${DIGEST})`,
  `count ${DECIMAL} ${DECIMAL}`,
  `calls ${DECIMAL}`,
  `resolved(?: -|(?: ${DECIMAL}){1,1024})`,
)

/**
 * The epoch that an origin of `service` names.
 * @param {string} service
 * @param {string} origin
 * @returns {bigint | undefined}
 */
function epochOf(service, origin) {
  const [, name, epoch] = new RegExp(`^([^/]*)/(${DECIMAL})-`).exec(origin) ?? []
  return name === service && fits63Bits(epoch) ? BigInt(epoch) : undefined
}

/**
 * Returns the policy of the next epoch, if the proof ends that of `policy`.
 * @param {ParsedPolicy} policy
 * @param {string} text
 * @returns {Promise<ParsedPolicy>}
 */
async function nextPolicy(policy, text) {
  demand(toUtf8(text).length <= MAX_RECONFIGURATION_BYTES, 'E_PROOF_FORMAT', 'it exceeds 64 KiB')
  const proof = parseProof(text)
  const leaf = BATCH_LEAF.exec(proof.leaf)?.groups
  demand(leaf && fits63Bits(leaf.sequence), 'E_LEAF', 'its leaf is not a batch leaf')
  // Unlike the proof of a response, it may have more than k cosignatures.
  const quorum = Math.max(policy.quorum, proof.signatures.length - 1)
  await checkSignatures({ ...policy, quorum }, proof)
  await checkInclusion(proof)
  demand(proof.index + 1n === proof.checkpoint.size, 'E_INCLUSION', 'its leaf is not the last one')
  const ordered = leaf.batch === (await batchDigest(BigInt(leaf.sequence), proof.block))
  demand(ordered, 'E_LEAF', 'its leaf does not order the configuration that it contains')
  const membership = /\n(byzantine-membership\/v1\n.*)/s.exec(proof.block)?.[1] ?? ''
  const next = await policyOfMembership(membership)
  const [before, after] = [policy, next].map(({ origin }) => epochOf(policy.service, origin))
  const follows = before !== undefined && after === before + 1n
  demand(follows, 'E_ORIGIN', 'its membership is not the next epoch of the same service')
  return next
}

/**
 * @param {bigint} sequence
 * @param {string} configuration
 * @returns {Promise<string>}
 */
function batchDigest(sequence, configuration) {
  const [tag, text] = ['byzantine-ordered/v2', fromBytes(toUtf8(configuration))]
  const little = (/** @type {string} */ bytes) => [...bytes].reverse().join('')
  const batch = `${little(encoded(sequence, 8))}\x03${little(encoded(text.length, 4))}${text}`
  return sha256Base64(encoded(tag.length, 8) + tag + encoded(batch.length, 8) + batch)
}

/**
 * @param {bigint | number} number
 * @param {number} length
 * @returns {string} That many bytes, big-endian.
 */
function encoded(number, length) {
  const view = new DataView(new ArrayBuffer(8))
  view.setBigUint64(0, BigInt(number))
  return fromBytes(view.buffer).slice(-length)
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
  async extend(proof) {
    await this.#extend(this.current, proof)
  }

  /** @param {string} file */
  async load(file) {
    demand(toUtf8(file).length <= MAX_FILE_BYTES, 'E_EPOCH', TOO_LONG)
    const text = file.replace(/^\ufeff/, '').replaceAll('\r\n', '\n')
    let started = false
    for (const proof of text.split(/(?<=\n)(?=c2sp\.org\/tlog-proof@v1\n)/).filter(Boolean)) {
      started ||= await checked(
        this.current,
        async () => parseProof(proof).checkpoint.origin === this.current.origin,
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
    const [first] = this.#policies
    const [own, claimed] = [first.origin, origin].map((it) => epochOf(first.service, it))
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
      const [policy, url] = [this.current, new URL(`${WELL_KNOWN}/epoch/${epoch}`, gateway).href]
      const limit = MAX_RECONFIGURATION_BYTES
      const { status, body } = await exchange({ fetch }, url, { signal }, limit)
      const unproven = `the proof is for ${origin}, but the gateway has no proof that epoch ${epoch} has ended`
      demand(status !== 404, 'E_ORIGIN', unproven)
      demand(status === 200, 'E_BUSY', `the proof of the end of epoch ${epoch} returned ${status}`)
      await this.#extend(policy, fromUtf8(body))
    }
  }

  /**
   * The epoch whose end must be proven next, if `origin` is of a later one.
   * @param {string} origin
   * @returns {bigint | undefined}
   */
  #missingBefore(origin) {
    const { service, origin: own } = this.current
    const [known, claimed] = [epochOf(service, own), epochOf(service, origin)]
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
 * Reports any failed check of the proof that ends an epoch as `E_EPOCH`.
 * @template T
 * @param {Policy} policy
 * @param {() => Promise<T>} check
 * @returns {Promise<T>}
 */
async function checked({ origin }, check) {
  try {
    return await check()
  } catch (cause) {
    if (!(cause instanceof ByzantineError)) throw cause
    const message = `the proof of the end of ${origin} is invalid (${cause.message})`
    throw new ByzantineError('E_EPOCH', message, { cause })
  }
}

// ---- src/epochs/following.js ----
// The part of a client that follows epochs.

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
  await epochs.load(client.settings.epochs ?? '')
  client.policy = epochs.current
}

/**
 * Returns the policy for a live response. A gateway that claims a later epoch must prove it.
 * @param {Context} client
 * @param {string} gateway
 * @param {string} proof Its text, or the value of its header field.
 * @param {AbortSignal} signal
 * @returns {Promise<Policy>}
 */
async function livePolicy(client, gateway, proof, signal) {
  const text = tryTo(() => proofIn([['byzantine-proof', proof]])) ?? proof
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

const chosen = bundle.internal ? { ...bundle.internal, ...bundle } : { Epochs, livePolicy, policyAt, restore }
const chosenEpochs = chosen.Epochs
const chosenLivePolicy = chosen.livePolicy
const chosenPolicyAt = chosen.policyAt
const chosenRestore = chosen.restore

export {
  chosenEpochs as Epochs,
  chosenLivePolicy as livePolicy,
  chosenPolicyAt as policyAt,
  chosenRestore as restore,
}
