// A `fetch` that accepts only responses that a quorum of a Byzantine service's replicas signed.
//
// Generated from src/ by `npm run build`; do not edit. It is one file without dependencies, so
// that a page can pin it with one hash. Sections (§) and steps refer to docs/proof-format.md.
// Keys, hashes and field values are byte strings, as in `atob` and `Headers`: one character per byte.
//
// SPDX-License-Identifier: Apache-2.0
// @ts-self-types="./byzantine.d.ts"

// ---- src/errors.js ----
// The error class, and helpers that throw it.

class ByzantineError extends Error {
  name = 'ByzantineError'

  constructor(code, message, details) {
    super(`${code}: ${message}`)
    Object.assign(this, details, { code })
  }
}

function demand(condition, code, message, details) {
  if (!condition) throw new ByzantineError(code, message, details)
}

/** A copy of an error, with more details and further lines. */
function amended(error, details, notes = []) {
  const message = [error.message.slice(`${error.code}: `.length), ...notes].join('\n')
  return new ByzantineError(error.code, message, { ...error, ...details })
}

// ---- src/bytes.js ----
// Conversions between bytes, byte strings and text (§2).

const EMPTY = new Uint8Array()
const toUtf8 = (text) => new TextEncoder().encode(text)
const hexByte = (byte) => byte.charCodeAt(0).toString(16).padStart(2, '0')
const hex = (bytes) => Array.from(bytes, hexByte).join('')
const bigEndian = (bytes) => BigInt(`0x${hex(bytes)}`)
const littleEndian = (bytes) => bigEndian([...bytes].reverse())

/**
 * In slices, since a call takes only so many arguments.
 * @param {ArrayBuffer | Uint8Array} buffer
 * @returns {string}
 */
function fromBytes(buffer) {
  const bytes = new Uint8Array(buffer)
  let string = ''
  for (let i = 0; i < bytes.length; i += 8192) {
    string += String.fromCharCode.apply(null, bytes.subarray(i, i + 8192))
  }
  return string
}

function toBytes(string) {
  const bytes = new Uint8Array(string.length)
  for (let i = 0; i < bytes.length; i++) bytes[i] = string.charCodeAt(i)
  return bytes
}

/** What `read` returns, or `undefined` where it throws. */
function tryTo(read) {
  try {
    return read()
  } catch {
    return undefined
  }
}

/** The bytes of canonical base64, and none for any other text. */
function fromBase64(text) {
  const bytes = tryTo(() => atob(text)) ?? ''
  return btoa(bytes) === text ? bytes : ''
}

/** The text of valid UTF-8, and an empty one for any other bytes. */
function fromUtf8(bytes) {
  const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
  return tryTo(() => decoder.decode(bytes)) ?? ''
}

async function readUpTo(stream, limit) {
  const chunks = []
  const reader = stream?.getReader()
  let length = 0
  for (let chunk; (chunk = (await reader?.read())?.value); length += chunk.length) {
    if (length + chunk.length > limit) {
      await reader.cancel()
      throw new ByzantineError('E_TOO_LARGE', `more than the ${limit} bytes allowed were sent`)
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
const PKCS8_BEFORE_SEED = atob('MC4CAQAwBQYDK2VwBCIEIA==')

function subtle() {
  const message =
    'proofs cannot be checked without crypto.subtle, which browsers give to secure contexts ' +
    'only. Load this page over HTTPS or from localhost, or go through `byz proxy`'
  demand(globalThis.crypto?.subtle, 'E_NO_CRYPTO', message)
  return crypto.subtle
}

const digest = async (algorithm, bytes) => fromBytes(await subtle().digest(algorithm, bytes))
const sha256 = (data) => digest('SHA-256', typeof data === 'string' ? toBytes(data) : data)
const sha256Base64 = async (data) => btoa(await sha256(data))
const yOf = (point) => littleEndian(point) % 2n ** 255n

/**
 * Whether a point is encoded canonically and not of small order, which Web Crypto need not ask.
 * The factors vanish for the orders 4, then 1 and 2, then 8 (where x² = −y²).
 */
function isStrong(point) {
  const y = yOf(point)
  const product = y * (y * y - 1n) * (121665n * y ** 4n - 121666n * (2n * y * y - 1n))
  return y < FIELD_PRIME && product % FIELD_PRIME !== 0n
}

/** Whether x² = (y² − 1) / (d·y² + 1) has a solution, by Euler's criterion. */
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

async function importKey(format, bytes, usage) {
  try {
    return await subtle().importKey(format, toBytes(bytes), 'Ed25519', true, [usage])
  } catch (cause) {
    const remedy = 'Use Chrome 137, Firefox 129, Safari 17, Node 20 or later, or `byz proxy`'
    throw new ByzantineError('E_NO_CRYPTO', `crypto.subtle lacks Ed25519. ${remedy}`, { cause })
  }
}

async function publicKeyOf(seed) {
  const secret = await importKey('pkcs8', PKCS8_BEFORE_SEED + seed, 'sign')
  const { x } = await subtle().exportKey('jwk', secret)
  return atob(x.replaceAll('-', '+').replaceAll('_', '/'))
}

async function isSigned(key, signature, message) {
  const [r, s] = [signature.slice(0, 32), signature.slice(32)]
  const strict = signature.length === 64 && isStrong(r) && littleEndian(s) < GROUP_ORDER
  return strict && subtle().verify('Ed25519', key, toBytes(signature), toBytes(message))
}

// ---- src/grammar.js ----
// Building blocks for the line-based text formats (§2).

const DECIMAL = '(?:0|[1-9]\\d{0,18})'
const DIGEST = '[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]='
const TOKEN = "[a-z0-9!#$%&'*+.^_`|~-]+"
const ORIGIN = '[!-*,-~]{1,400}'

/** The pattern of a text that consists of these lines. */
const grammar = (...lines) => new RegExp(`^${textOf(lines)}$`)

const textOf = (lines) => lines.map((line) => `${line}\n`).join('')
const linesOf = (text) => text.split('\n').slice(0, -1)
const fits63Bits = (number) => BigInt(number) < 2n ** 63n
const ascends = (items) => items.every((item, i) => i === 0 || items[i - 1] < item)
const isPrintable = (text) => /^[ -~]*$/.test(text)

/** Without outer spaces and tabs. The usual `[ \t]+$` would let a liar cost quadratic time. */
const trim = (value) => /[^ \t](?:.*[^ \t])?/s.exec(value)?.[0] ?? ''

// ---- src/policy.js ----
// The policy: the keys that a proof is checked against (§4).

const POLICY = grammar(
  `log (?<log>(?<origin>${ORIGIN})\\+[^ \n]+)(?: [^ \n]+)?`,
  `(?<witnesses>(?:witness(?: [^ \n]+){2,3}\n){1,32})` +
    `group q (?<threshold>any|all|[1-9]\\d?) (?<group>[^\n]+)`,
  'quorum q',
)

function demandOfPolicy(condition, why) {
  demand(condition, 'E_POLICY', `the policy ${why}. Get it anew from who operates the service`)
}

async function parsePolicy(text) {
  demandOfPolicy(typeof text === 'string' && toUtf8(text).length <= 65536, 'is no text of ≤ 64 KiB')
  const parts = POLICY.exec(withoutLayout(text))?.groups
  demandOfPolicy(parts, 'does not consist of a log, witnesses, a group and a quorum')
  const { origin, witnesses } = parts
  const seed = await sha256(textOf(['byzantine-log/v1', origin]))
  const log = await verifierKey(origin, '\x01', await publicKeyOf(seed))
  demandOfPolicy(log.text === parts.log, 'has another log key than that of its origin')
  const replicas = await Promise.all(linesOf(witnesses).map((line, i) => witness(origin, line, i)))
  const distinct = new Set(replicas.map(({ publicKey }) => publicKey))
  demandOfPolicy(distinct.size === replicas.length, 'has one key for two replicas')
  return { origin, service: origin.split('/')[0], log, replicas, quorum: quorumOf(parts, replicas) }
}

function withoutLayout(text) {
  const lines = text.split('\n').map((line) => trim(line).replace(/[ \t]+/g, ' '))
  return textOf(lines.filter((line) => line && !line.startsWith('#')))
}

async function verifierKey(name, type, point) {
  const id = (await sha256(`${name}\n${type}${point}`)).slice(0, 4)
  const text = `${name}+${hex(id)}+${btoa(type + point)}`
  return { name, id, text, publicKey: btoa(point), key: await importKey('raw', point, 'verify') }
}

async function witness(origin, line, replica) {
  const [, name, text] = line.split(' ')
  const point = fromBase64(text.slice(-44)).slice(1)
  const sound = point.length === 32 && isStrong(point) && isOnCurve(point)
  demandOfPolicy(sound, `has a key for replica ${replica} that is malformed or of small order`)
  const key = await verifierKey(`${origin}/r${replica}`, '\x04', point)
  demandOfPolicy(name === `r${replica}` && key.text === text, `misnames replica ${replica}`)
  return key
}

function quorumOf({ threshold, group }, replicas) {
  const quorum = { any: 1, all: replicas.length }[threshold] ?? Number(threshold)
  const everybody = replicas.map((_, i) => `r${i}`).join(' ')
  demandOfPolicy(group === everybody, 'has a group other than all its witnesses in order')
  demandOfPolicy(quorum <= Math.min(15, replicas.length), 'demands too many signatures')
  return quorum
}

// ---- src/field-block.js ----
// The block of certified header fields (§6; step 8).

const MAX_BLOCK_BYTES = 96 * 1024

const BLOCK = grammar(
  'byzantine-fields/v1',
  `request-fields (?<digest>${DIGEST})(?<listed>(?: ${TOKEN})*)`,
  `request-dropped(?<dropped>(?: ${TOKEN})*)(?<fields>(?:\n.+)*)`,
)

const FIELD = new RegExp(`^(${TOKEN})(;bs)?: ([ -~]*)$`)

const demandOfBlock = (condition) => demand(condition, 'E_FIELDS', 'the field block is malformed')

async function checkBlock(leaf, text, format) {
  const certified = (await sha256Base64(toUtf8(text))) === leaf.fields
  demand(certified, 'E_FIELDS', 'the field block was altered after the replicas certified it')
  return format.parseBlock(text)
}

/**
 * @param {string} text
 * @returns {{ digest: string, listed: string[], dropped: string[], fields: string[][] }}
 */
function parseBlock(text) {
  const parts = text.length <= MAX_BLOCK_BYTES && BLOCK.exec(text)?.groups
  demandOfBlock(parts)
  const [listed, dropped] = [parts.listed, parts.dropped].map((names) => names.split(' ').slice(1))
  demandOfBlock(ascends(listed) && ascends(dropped))
  return { digest: parts.digest, listed, dropped, fields: parseFields(parts.fields) }
}

/**
 * @param {string} text Field lines, each after a line feed.
 * @returns {string[][]}
 */
function parseFields(text) {
  const fields = text.split('\n').slice(1).map(parseField)
  demandOfBlock(fields.every(([name], i) => i === 0 || fields[i - 1][0] <= name))
  return fields
}

function parseField(line) {
  const [, name, binary, text] = FIELD.exec(line) ?? []
  const value = binary ? fromBase64(text) : text
  demandOfBlock(name && value === trim(value) && /^[\t -~\x80-\xff]*$/.test(value))
  demandOfBlock(!binary || !isPrintable(value))
  return [name, value]
}

// ---- src/headers.js ----
// Lookup in a list of header fields.

function valuesOf(fields, name) {
  return fields.filter(([other]) => other.toLowerCase() === name).map(([, value]) => trim(value))
}

function membersOf(fields, name) {
  return valuesOf(fields, name).flatMap((value) => value.toLowerCase().split(',').map(trim))
}

// ---- src/proof.js ----
// Parsing of proofs (§9, §10; steps 1 and 2).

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

function demandForm(condition, part) {
  demand(condition, 'E_PROOF_FORMAT', `the proof's ${part} is malformed`)
}

function proofIn(headers) {
  const [value, ...more] = valuesOf(headers, 'byzantine-proof')
  demand(value !== undefined, 'E_NO_PROOF', 'the response has no proof')
  demandForm(more.length === 0 && value.length <= MAX_HEADER_BYTES && isPrintable(value), 'header')
  const text = tryTo(() => decodeURIComponent(value.slice(2, -1))) ?? ''
  const escaped = fromBytes(toUtf8(text)).replace(/[^ !#$&-~]/g, (byte) => `%${hexByte(byte)}`)
  demandForm(value === `%"${escaped}"`, 'header')
  return text
}

function parseProof(text) {
  const parts = toUtf8(text).length <= MAX_PROOF_BYTES && PROOF.exec(text)?.groups
  demandForm(parts && fits63Bits(parts.index), 'text')
  const extra = /^(.*?\n)\n(.*)$/s.exec(fromUtf8(toBytes(fromBase64(parts.extra))))
  demandForm(extra, '`extra`')
  return {
    text,
    leaf: extra[1],
    block: extra[2],
    index: BigInt(parts.index),
    path: linesOf(parts.path).map(fromBase64),
    checkpoint: parseCheckpoint(parts.checkpoint),
    signatures: parts.signatures.split('\n').map(parseSignature),
  }
}

function parseCheckpoint(text) {
  const [, origin, size, root] = CHECKPOINT.exec(text) ?? []
  demandForm(origin && fits63Bits(size), 'checkpoint')
  return { text, origin, size: BigInt(size), root: atob(root) }
}

function parseSignature(line) {
  const [, name, encoded] = /^\u2014 ([^\p{White_Space}+]+) (.+)$/u.exec(line) ?? []
  const bytes = fromBase64(encoded ?? '')
  demandForm(bytes.length > 4, 'signature line')
  return { name, id: bytes.slice(0, 4), bytes: bytes.slice(4) }
}

// ---- src/leaf.js ----
// The response leaf (§7; step 6).

const LEAF = grammar(
  'byzantine-response/v1',
  'service (?<service>[a-z0-9.-]{1,253})',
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

function parseLeaf(policy, text) {
  const leaf = LEAF.exec(text)?.groups
  const fits = leaf && [leaf.sequence, leaf.time, leaf.until, leaf.length].every(fits63Bits)
  demand(!LEGACY_LEAF.test(text), 'E_LEAF', 'the legacy format is accepted from saved files only')
  demand(fits && Number(leaf.index) < 2 ** 32, 'E_LEAF', 'the leaf is not that of a response')
  demand(leaf.service === policy.service, 'E_LEAF', `the leaf is one of ${leaf.service}`)
  return { ...leaf, text }
}

async function proofLink({ key, text }) {
  return `<${WELL_KNOWN}/proof/${hex(atob(key))}/${hex(await sha256(text))}>; ${PROOF_RELATION}`
}

// ---- src/request.js ----
// Comparison of the request with the certified one (§5; steps 10 and 11).

const IN_FIRST_DIGEST = ['authorization', 'content-type']

const NEVER_FORWARDED = new RegExp(
  '^(accept-encoding|byzantine-.*|cache-control|cdn-loop|connection|content-length|expect|' +
    'forwarded|host|http2-settings|idempotency-key|keep-alive|origin|pragma|priority|' +
    'proxy-authenticate|proxy-authorization|proxy-connection|referer|sec-.*|te|traceparent|' +
    'tracestate|trailer|transfer-encoding|upgrade|via|x-forwarded-.*|x-real-ip|x-request-id|' +
    'x-varnish)$',
)

const quoteKey = (key) => `"${key.replace(/["\\]/g, '\\$&')}"`

function parseKey(value = '') {
  if (/^(?!")[!-~]{1,255}$/.test(value)) return value
  return /^"((?:[ !#-[\]-~]|\\["\\]){1,255})"$/.exec(value)?.[1].replace(/\\(.)/g, '$1')
}

/** Returns the names of the fields that could not be checked. */
async function checkRequest(request, response, leaf, block, format) {
  const key = request.key ?? parseKey(valuesOf(response.headers, 'idempotency-key')[0])
  const keyed = textOf(['byzantine-key/v1', request.client ?? '-', key])
  demand(key && (await sha256Base64(keyed)) === leaf.key, 'E_KEY', 'it answers another key')
  const base = await signatureBase(request, key, format.baseFields(request.headers ?? [], block))
  const same = (await sha256Base64(base)) === leaf.request
  const parts = 'method, target, body, `content-type` or `authorization`'
  demand(same, 'E_REQUEST', `it answers a request with another ${parts}`)
  return format.checkRequestFields(request, leaf, block)
}

/**
 * The header fields of the signature base.
 * @param {string[][]} headers
 * @returns {string[][]}
 */
function baseFields(headers) {
  const present = IN_FIRST_DIGEST.filter((name) => valuesOf(headers, name).length > 0)
  return present.map((name) => [name, requestValue(headers, name)])
}

async function signatureBase({ method, url, body = EMPTY, hashing }, key, fields) {
  const { path, query } = targetOf(url)
  const components = [
    ['@method', method],
    ['@path', path],
    ['@query', query],
    ['idempotency-key', quoteKey(key)],
    ['content-digest', `sha-256=:${btoa(await (hashing ?? sha256(body)))}:`],
    ...fields,
  ].map(([name, value]) => component(name, value))
  const names = components.map(([name]) => name).join(' ')
  components.push(['"@signature-params"', `(${names});tag="byzantine-request"`])
  return components.map(([name, value]) => `${name}: ${value}`).join('\n')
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

/** Path and query as they are written; `URL` would normalise them. */
function targetOf(url) {
  const parts = /^(?:https?:\/\/[^/?#]+|(?=\/))(\/[^?#]*)?(\?[^#]*)?/i.exec(url)
  const [, path = '/', query = '?'] = parts ?? []
  const canonical = parts && /^[!-~]+$/.test(path + query) && !/\/(\.|%2e){1,2}(\/|$)/i.test(path)
  demand(canonical, 'E_REQUEST', 'the URL is not one that a gateway accepts')
  return { path, query }
}

function requestValue(headers, field) {
  const value = valuesOf(headers, field).join(field === 'cookie' ? '; ' : ', ')
  const invalid = `the field \`${field}\` has a character that HTTP does not allow`
  demand(/^[\t -~\x80-\xff]*$/.test(value), 'E_REQUEST', invalid, { field })
  return value
}

async function checkRequestFields({ headers = [], partial }, leaf, { digest, listed, dropped }) {
  const own = forwardedNames(headers, dropped)
  const lines = own.map((name) => `${name}: ${requestValue(headers, name)}`)
  const lost = own.find((name) => !listed.includes(name))
  demand(!lost, 'E_REQUEST', `the field \`${lost}\` did not reach the app`, { field: lost })
  const added = listed.find((name) => !own.includes(name))
  if (added && partial) return listed
  demand(!added, 'E_REQUEST', `the field \`${added}\` was added on the way`, { field: added })
  const text = textOf(['byzantine-request-fields/v1', leaf.request, ...lines])
  const altered = `one of these fields reached the app altered: ${listed.join(', ')}`
  demand((await sha256Base64(text)) === digest, 'E_REQUEST', altered)
  return []
}

function forwardedNames(headers, dropped) {
  const apart = [...IN_FIRST_DIGEST, ...membersOf(headers, 'connection')]
  const hyphenated = (name) => name.replaceAll('_', '-')
  const isDropped = (name) => NEVER_FORWARDED.test(name) || dropped.map(hyphenated).includes(name)
  const names = [...new Set(headers.map(([name]) => name.toLowerCase()))].sort()
  return names.filter((name) => !apart.includes(name) && !isDropped(hyphenated(name)))
}

// ---- src/legacy.js ----
// The legacy proof format (§14).

const LEGACY_BLOCK = grammar(
  `request-fields(?: -|(?<covered>(?: ${TOKEN}){1,32}))`,
  'byzantine-fields/v1(?<fields>(?:\n.+)*)',
)

/**
 * The steps in which the formats differ.
 * @typedef {object} Format
 * @property {(policy: object, text: string) => object} parseLeaf
 * @property {(text: string) => object} parseBlock
 * @property {(headers: string[][], block: object) => string[][]} baseFields
 * @property {(request: object, leaf: object, block: object) => unknown} checkRequestFields
 * @property {(leaf: object) => string | Promise<string>} proofLink
 * @property {(leaf: object, block: object) => object} facts What only this format certifies.
 */

/** @type {Format} */
const LEGACY = {
  parseLeaf(policy, text) {
    const leaf = LEGACY_LEAF.exec(text).groups
    const fits = [leaf.sequence, leaf.time, leaf.length].every(fits63Bits)
    demand(fits && Number(leaf.index) < 2 ** 32, 'E_LEAF', 'the leaf is not that of a response')
    demand(leaf.origin === policy.origin, 'E_LEAF', `the leaf is one of ${leaf.origin}`)
    return { ...leaf, text }
  },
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
      demand(both, 'E_REQUEST', `it answers a request with another \`${field}\``, { field })
      return [field, lines.join(', ')]
    })
  },
  checkRequestFields: ({ headers = [] }, _, { covered }) =>
    forwardedNames(headers, []).filter((name) => !covered.includes(name)),
  proofLink: ({ key }) => `<${WELL_KNOWN}/proof/${hex(atob(key))}>; ${PROOF_RELATION}`,
  facts: (_, { covered }) => ({ legacy: true, covered }),
}

// ---- src/merkle.js ----
// Inclusion and consistency in the Merkle tree (§8; steps 7 and 16).

const nodeHash = (left, right) => sha256(`\x01${left}${right}`)

/** The sides on which the siblings of a node stand, from it up to the root. */
function sidesAbove(node, last) {
  const sides = []
  for (; last > 0n; node /= 2n, last /= 2n) {
    if (node % 2n) sides.push('left')
    else if (node < last) sides.push('right')
  }
  return sides
}

async function climb(hash, siblings, sides) {
  for (const [i, sibling] of siblings.entries()) {
    hash = await (sides[i] === 'right' ? nodeHash(hash, sibling) : nodeHash(sibling, hash))
  }
  return hash
}

async function leadsTo(root, hash, siblings, sides) {
  return siblings.length === sides.length && (await climb(hash, siblings, sides)) === root
}

const bySize = (one, other) => (one.size <= other.size ? [one, other] : [other, one])

async function isConsistent([first, second], path) {
  if (first.origin !== second.origin || first.size === 0n) return false
  if (first.size === second.size) return path.length === 0 && first.root === second.root
  let [node, last] = [first.size - 1n, second.size - 1n]
  while (node % 2n) [node, last] = [node / 2n, last / 2n]
  const [start, ...siblings] = node === 0n ? [first.root, ...path] : path
  const sides = sidesAbove(node, last)
  if (!(await leadsTo(second.root, start, siblings, sides))) return false
  const older = siblings.filter((_, i) => sides[i] === 'left')
  return leadsTo(first.root, start, older, Array(older.length).fill('left'))
}

async function checkInclusion({ leaf, index, path, checkpoint: { size, root } }) {
  const sides = sidesAbove(index, size - 1n)
  const included = index < size && (await leadsTo(root, await sha256(`\0${leaf}`), path, sides))
  demand(included, 'E_INCLUSION', `the leaf is not entry ${index} of the tree that was signed`)
  return path.map((hash, i) => ({ hash: btoa(hash), side: sides[i] }))
}

async function checkContinuity(checkpoint, seen) {
  const trees = bySize(parseCheckpoint(seen.checkpoint), checkpoint)
  if (!(await isConsistent(trees, seen.path.map(fromBase64)))) throw rollback(trees)
}

function rollback([first, second], details) {
  const message =
    `the logs of ${first.size} and of ${second.size} entries were not shown to be one: it was ` +
    'forked or set back. Keep both checkpoints, and tell who operates the service'
  const checkpoints = [first.text, second.text]
  return new ByzantineError('E_ROLLBACK', message, { checkpoints, ...details })
}

// ---- src/response.js ----
// Comparison of the response with the certified one (steps 12 to 15).

function checkStatus(leaf, { status }) {
  const altered = `the status is ${status}, but the replicas certified ${leaf.status}`
  demand(status === Number(leaf.status), 'E_STATUS', altered)
}

async function checkFields(leaf, { fields }, { headers, partial }, format) {
  for (const field of new Set(fields.map(([name]) => name))) {
    if (field === 'content-encoding' || field === 'vary') continue
    const exempt = field === 'link' && (await format.proofLink(leaf))
    const linesIn = (pairs) => valuesOf(pairs, field).filter((value) => value !== exempt)
    const [certified, received] = [linesIn(fields), linesIn(headers)]
    // Browsers hide fields from scripts. That does no harm: the proof's are handed on.
    if (partial && received.length === 0) continue
    const altered = `the field \`${field}\` was altered after the replicas certified it`
    demand(isSameField(field, certified, received), 'E_FIELDS', altered, { field })
  }
}

function isSameField(name, certified, received) {
  if (name === 'set-cookie' || certified.length === 0 || received.length === 0) {
    return JSON.stringify(certified) === JSON.stringify(received)
  }
  const [expected, found] = [certified.join(', '), received.join(', ')]
  return found === expected || (name === 'etag' && found === `W/${expected}`)
}

async function checkBody(leaf, { headers, body }) {
  const length = Number(leaf.length)
  const isCertified = async (bytes) =>
    bytes?.length === length && (await sha256Base64(bytes)) === leaf.content
  if (await isCertified(body)) return body
  const decoded = await decode(body, membersOf(headers, 'content-encoding'), length)
  const altered = 'the body was altered after the replicas certified it'
  demand(await isCertified(decoded), 'E_BODY', altered)
  return decoded
}

/** The content under the codings, or `undefined` if they cannot be undone within `limit` bytes. */
async function decode(body, codings, limit) {
  if (codings.length > 3) return undefined
  for (const coding of codings.toReversed()) body &&= await undo(coding, body, limit)
  return body
}

async function undo(coding, body, limit) {
  if (coding === 'identity') return body
  if (!['gzip', 'x-gzip', 'deflate'].includes(coding)) return undefined
  const inflater = new DecompressionStream(coding.replace('x-', ''))
  return readUpTo(new Response(body).body.pipeThrough(inflater), limit).catch(() => undefined)
}

function checkAge(leaf, { nowMs, maxAgeMs }) {
  const age = (nowMs ?? Date.now()) - Number(leaf.time)
  demand(age <= (maxAgeMs ?? Infinity), 'E_STALE', `it is ${age} ms old; ${maxAgeMs} are allowed`)
}

// ---- src/signatures.js ----
// The checkpoint's signatures (steps 3 to 5).

const belongsTo = (line, key) => line.name === key.name && line.id === key.id

async function checkSignatures(policy, { checkpoint, signatures: [log, ...lines] }, onSignature) {
  const foreign = `the proof is of ${checkpoint.origin}, the policy of ${policy.origin}`
  demand(checkpoint.origin === policy.origin, 'E_ORIGIN', foreign)
  const signers = lines.map((line) => policy.replicas.findIndex((key) => belongsTo(line, key)))
  const cosigned = signers.map(async (replica, i) => {
    // The line of an unknown key says nothing; the count below refuses it.
    if (replica < 0) return true
    const valid = await isCosigned(policy.replicas[replica].key, lines[i].bytes, checkpoint)
    onSignature?.({ replica, valid })
    return valid
  })
  const logged = belongsTo(log, policy.log) && isSigned(policy.log.key, log.bytes, checkpoint.text)
  const invalid = (await Promise.all([logged, ...cosigned])).indexOf(false)
  const whose = invalid === 0 ? 'the log' : `replica ${signers[invalid - 1]}`
  demand(invalid < 0, 'E_SIGNATURE', `what stands for the signature of ${whose} is not valid`)
  const enough = signers.length === policy.quorum && ascends([-1, ...signers])
  demand(enough, 'E_QUORUM', `not exactly ${policy.quorum} known replicas signed, in order`)
  return signers
}

async function isCosigned(key, bytes, checkpoint) {
  const time = bigEndian(bytes.slice(0, 8))
  const message = `cosignature/v1\ntime ${time}\n${checkpoint.text}`
  return fits63Bits(time) && isSigned(key, bytes.slice(8), message)
}

// ---- src/verify.js ----
// Verification: all steps in their order (§11).

/** @type {Format} */
const CURRENT = {
  parseLeaf,
  parseBlock,
  baseFields,
  checkRequestFields,
  proofLink,
  facts: (leaf) => ({ untilMs: Number(leaf.until) }),
}

async function verify(policy, response, conditions = {}) {
  return verifyIn(() => CURRENT, policy, response, conditions)
}

/** @type {import('./byzantine.js').verifySaved} */
async function verifySaved(policy, response, conditions = {}) {
  const formatOf = (leaf) => (LEGACY_LEAF.test(leaf) ? LEGACY : CURRENT)
  return { legacy: false, ...(await verifyIn(formatOf, policy, response, conditions)) }
}

/**
 * @param {(leaf: string) => Format} formatOf
 * @param {import('./byzantine.js').Policy} policy
 * @param {import('./byzantine.js').Received} response
 * @param {import('./byzantine.js').Conditions} conditions
 * @returns {Promise<object>}
 */
async function verifyIn(formatOf, policy, response, conditions) {
  const { request, redirected, seen, onSignature } = conditions
  const proof = parseProof(conditions.proof ?? proofIn(response.headers))
  const signers = await checkSignatures(policy, proof, onSignature)
  const format = formatOf(proof.leaf)
  const leaf = format.parseLeaf(policy, proof.leaf)
  const path = await checkInclusion(proof)
  const block = await checkBlock(leaf, proof.block, format)
  demand(!redirected, 'E_REDIRECTED', 'the response came from another URL than the one asked')
  const unchecked = request ? await checkRequest(request, response, leaf, block, format) : []
  checkStatus(leaf, response)
  await checkFields(leaf, block, response, format)
  const body = await checkBody(leaf, response)
  checkAge(leaf, conditions)
  if (seen) await checkContinuity(proof.checkpoint, seen)
  const freshness = request ? (request.key ? 'own-key' : 'gateway-key') : 'unbound'
  return {
    ...factsOf(proof, leaf),
    ...format.facts(leaf, block),
    fields: block.fields,
    body,
    path,
    signers,
    freshness,
    unchecked,
  }
}

function factsOf(proof, leaf) {
  return {
    proof: proof.text,
    checkpoint: proof.checkpoint.text,
    position: Number(proof.index),
    leaf: leaf.text,
    kind: leaf.kind,
    status: Number(leaf.status),
    sequence: Number(leaf.sequence),
    index: Number(leaf.index),
    timeMs: Number(leaf.time),
  }
}

// ---- src/client/exchange.js ----
// One HTTP exchange with one gateway.

/** A shorter body is sent whole before a gateway can close the connection. */
const LONG_UPLOAD_BYTES = 16 * 1024

const MAX_SERVICE_BYTES = 64 * 1024

const PROOF_LINK = new RegExp(
  `(?:^|, )(<${WELL_KNOWN}/proof/[0-9a-f]{64}/[0-9a-f]{64}>; ${PROOF_RELATION})(?:, |$)`,
)

/** A whole response of at most `limit` bytes. Nobody is followed elsewhere on a gateway's word. */
async function exchange(settings, url, init, limit) {
  const send = settings.fetch ?? fetch
  try {
    const response = await send(url, { ...init, redirect: 'manual', cache: 'no-store' })
    const hidden = 'browsers hide the proof of a redirect. Ask for its target instead'
    demand(response.type !== 'opaqueredirect' && !response.redirected, 'E_REDIRECTED', hidden)
    const headers = [...response.headers].flatMap(withProofLinkApart)
    const body = await readUpTo(response.body, limit)
    return { status: response.status, headers, body, partial: settings.partial }
  } catch (cause) {
    if (cause instanceof ByzantineError) throw cause
    throw new ByzantineError('E_UNREACHABLE', (cause?.cause ?? cause)?.message, { cause })
  }
}

/** `Headers` joins the gateway's link to the proof with the app's links. */
function withProofLinkApart([name, value]) {
  const lines = name === 'link' && value ? value.split(PROOF_LINK).filter(Boolean) : [value]
  return lines.map((line) => [name, line])
}

/** A response, and its proof if that is behind a link. */
async function ask(settings, gateway, { url, method, headers, body, credentials }, signal) {
  const init = { method, headers, body: body.length > 0 ? body : null, credentials, signal }
  const response = await exchange(settings, gateway + url, init, settings.maxBodyBytes).catch(
    async (error) => {
      const broken = error.code === 'E_UNREACHABLE' && body.length > LONG_UPLOAD_BYTES
      throw (broken && (await sizeRefusal(settings, gateway, body.length, signal))) || error
    },
  )
  if (valuesOf(response.headers, 'byzantine-proof').length > 0) return { response }
  const link = valuesOf(response.headers, 'link').findLast((line) => PROOF_LINK.test(line))
  if (!link) throw withoutProof(response)
  const path = link.slice(1, link.indexOf('>'))
  const linked = await exchange(settings, gateway + path, { signal }, MAX_PROOF_BYTES)
  demand(linked.status === 200, 'E_BUSY', `the link to the proof gives ${linked.status}`)
  return { response, proof: fromUtf8(linked.body) }
}

/**
 * A gateway that refuses a body may close while it is being sent, and `fetch` then loses the
 * response. This asks for the gateway's limit instead.
 * @param {object} settings
 * @param {string} gateway
 * @param {number} length
 * @param {AbortSignal} signal
 * @returns {Promise<ByzantineError | undefined>}
 */
async function sizeRefusal(settings, gateway, length, signal) {
  const url = `${gateway}${WELL_KNOWN}/service`
  const page = await exchange(settings, url, { signal }, MAX_SERVICE_BYTES).catch(() => undefined)
  const limit = tryTo(() => JSON.parse(fromUtf8(page.body)).maxBodyBytes)
  if (!Number.isInteger(limit) || length <= limit) return undefined
  const message = `the gateway closed the connection, and takes bodies of at most ${limit} bytes`
  return new ByzantineError('E_NO_PROOF', message, { status: 413, refused: true })
}

/** The statuses with which a gateway, or a proxy in front of it, refuses a request. */
const REFUSALS = [400, 403, 410, 411, 413, 414, 417, 421, 431, 501, 505]

/** Honest gateways answer so, too: with errors of their own, and on unordered paths. */
function withoutProof({ status, headers, body }) {
  const detail = tryTo(() => `${JSON.parse(fromUtf8(body.subarray(0, 4096))).detail ?? ''}`)
  const says = detail ? `, and says "${detail.slice(0, 300).replace(/[^ -~]/g, '?')}"` : ''
  const code = [408, 429, 500, 502, 503, 504].includes(status) ? 'E_BUSY' : 'E_NO_PROOF'
  const retryAfterMs = 1000 * valuesOf(headers, 'retry-after')[0] || 0
  const message = `the gateway answers ${status} without a proof${says}`
  return new ByzantineError(code, message, {
    status,
    retryAfterMs,
    refused: REFUSALS.includes(status),
  })
}

// ---- src/client/timeout.js ----
// Timeouts and cancellation.

/** Runs `work` with a signal that aborts with `outer`, after `ms`, and when the work is over. */
async function within(ms, outer, work) {
  outer?.throwIfAborted()
  const inner = new AbortController()
  const follow = () => inner.abort(outer.reason)
  const expire = () => inner.abort(new ByzantineError('E_TIMEOUT', `no answer within ${ms} ms`))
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

function aborted(signal) {
  return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
}

const pause = (ms, signal) => within(ms, signal, aborted).catch(() => signal.throwIfAborted())

// ---- src/client/call.js ----
// Failover: one request under one idempotency key, sent until a response verifies.

const FIRST_PAUSE_MS = 200
const LONGEST_PAUSE_MS = 2000
const TRANSIENT = ['E_BUSY', 'E_TIMEOUT', 'E_UNREACHABLE']

/** The most faulty replicas that a service with this policy can tolerate. */
const faultsOf = ({ replicas }) => Math.floor((replicas.length - 1) / 3)

class Call {
  #client
  #request
  /** The last error of each gateway. */
  #errors = new Map()
  /** The last error of each gateway whose answer did not verify. */
  #suspects = new Map()
  /** The errors, after the first lap, that waiting will not cure. */
  #refusals = new Map()

  constructor(client, request) {
    const key = request.key ?? hex(fromBytes(crypto.getRandomValues(new Uint8Array(16))))
    const headers = [...request.headers, ['idempotency-key', quoteKey(key)]]
    this.#client = client
    this.#request = { ...request, key, headers, partial: client.settings.partial }
  }

  async run(lap, outer) {
    const { settings, gateways } = this.#client
    try {
      const failOver = (signal) => this.#failOver(lap, signal)
      const answer = await within(settings.deadlineMs, outer, failOver)
      // Only now is it known that the fault is theirs, and not that of our policy or request.
      for (const error of this.#suspects.values()) gateways.lied(error)
      this.#tell('verified', answer.gateway)
      return answer
    } catch (error) {
      outer.throwIfAborted()
      throw error instanceof ByzantineError ? this.#failure(error) : error
    }
  }

  async #failOver(lap, signal) {
    for (const gateway of lap) {
      const answer = await this.#attempt(gateway, this.#client.settings.timeoutMs, signal)
      if (answer) return answer
    }
    return Promise.race(lap.map((gateway) => this.#insist(gateway, signal)))
  }

  /** Asks one gateway again and again, at a pace of its own: a slow one holds up no other. */
  async #insist(gateway, signal) {
    for (let round = 0; ; round++) {
      const backoff = FIRST_PAUSE_MS * 2 ** round * (0.5 + Math.random() / 2)
      const wanted = Math.max(backoff, this.#errors.get(gateway).retryAfterMs ?? 0)
      await pause(Math.min(wanted, LONGEST_PAUSE_MS), signal)
      const timeoutMs = this.#client.settings.timeoutMs * 2 ** (round + 1)
      const answer = await this.#attempt(gateway, timeoutMs, signal)
      if (answer) return answer
      this.#giveUpIfRefused(this.#errors.get(gateway), round)
    }
  }

  /** Ends the call once all but the tolerated faults refuse it, and not liars alone. */
  #giveUpIfRefused(error, round) {
    if (TRANSIENT.includes(error.code)) this.#refusals.delete(error.gateway)
    else this.#refusals.set(error.gateway, error)
    const [faults, all] = [faultsOf(this.#client.policy), this.#client.settings.servers.length]
    const refusals = [...this.#refusals.values()]
    const alike = refusals.filter(
      ({ code, status }) => code === error.code && status === error.status,
    ).length
    if (alike > faults && refusals.length >= all - faults) throw error
    // Few addresses may be those of a load balancer, which gets some more chances.
    if (refusals.length === all && round > faults) {
      throw amended(error, { refused: error.refused && alike === all })
    }
  }

  /** A verified answer, or `undefined` if it is worth asking on. */
  async #attempt(gateway, timeoutMs, signal) {
    const { log, policy, gateways } = this.#client
    try {
      const received = await within(timeoutMs, signal, (inner) => this.#send(gateway, inner))
      const answer = await this.#verify(gateway, received)
      await log.admit(parseCheckpoint(answer.checkpoint), gateway, faultsOf(policy))
      return answer
    } catch (cause) {
      signal.throwIfAborted()
      if (!(cause instanceof ByzantineError) || cause.proven) throw cause
      // A copy, since attempts that share a question about the log share its error.
      const error = amended(cause, { gateway })
      this.#errors.set(gateway, error)
      if (error.evidence) this.#suspects.set(gateway, error)
      gateways.failed(gateway)
      this.#tell('failed', gateway, { error })
    }
  }

  /** Sends first, and hashes while the request travels. */
  #send(gateway, signal) {
    const received = ask(this.#client.settings, gateway, this.#request, signal)
    this.#request.hashing ??= sha256(this.#request.body)
    this.#tell('sent', gateway)
    return received
  }

  async #verify(gateway, { response, proof }) {
    const request = this.#request
    const onSignature = (signature) => this.#tell('signature', gateway, signature)
    this.#tell('answered', gateway)
    try {
      const certified = await verify(this.#client.policy, response, { request, proof, onSignature })
      return { ...certified, gateway, key: request.key }
    } catch (error) {
      throw Object.assign(error, { evidence: { response, proof } })
    }
  }

  /** In a microtask, so that what a listener throws is not taken for a gateway's fault. */
  #tell(type, gateway, details) {
    const { onEvent } = this.#client.settings
    if (onEvent)
      queueMicrotask(() => onEvent({ type, gateway, key: this.#request.key, ...details }))
  }

  #failure(error) {
    const [{ key }, attempts] = [this.#request, [...this.#errors.values()]]
    const notes = [
      ...(error.refused ? [`The gateways refused the request. A refusal is not verified.`] : []),
      ...attempts.map((attempt) => `  ${attempt.gateway}: ${attempt.message}`),
      `The request may have run. To learn, send it again with Idempotency-Key: ${quoteKey(key)}`,
    ]
    return amended(error, { key, attempts }, notes)
  }
}

/** A gateway that has seen a fresh key can order a request of its own under it first. */
async function callWithOwnKey(client, request, signal) {
  const safe = ['GET', 'HEAD'].includes(request.method)
  const lap = client.gateways.nextLap()
  for (let keys = 1; ; keys++) {
    const answer = await new Call(client, request).run(lap, signal)
    if (answer.kind !== 'reused' || request.key) return answer
    const message =
      'another request ran under the key of this one, perhaps a copy that a gateway altered. ' +
      "Look at the service's state before you send it again"
    const again = safe && keys < client.policy.replicas.length
    demand(again, 'E_KEY_TAKEN', message, { key: answer.key })
    lap.push(lap.shift())
  }
}

// ---- src/client/fetch.js ----
// The semantics of `fetch`: `Request`, redirects and `Response`.

const MAX_REDIRECTS = 20
const REDIRECTS = [301, 302, 303, 307, 308]

/** What runtimes add unasked. Set here, the values are known and can be checked. */
const USUAL_FIELDS = { accept: '*/*', 'accept-language': '*', 'user-agent': 'byzantine-js' }

function targetAt(servers, url) {
  const { origin, pathname, search } = new URL(url)
  if (servers.includes(origin)) return pathname + search
  throw new TypeError(`${origin} is none of the client's servers, so nothing there can be verified`)
}

/** A request that can be sent again and again, and reaches every gateway alike. */
async function repeatable({ servers, partial }, request) {
  const headers = new Headers(request.headers)
  const key = takeKey(headers)
  // Some browsers accept this field and then send their own.
  if (partial) headers.delete('user-agent')
  for (const [name, value] of partial ? [] : Object.entries(USUAL_FIELDS)) {
    if (!headers.has(name)) headers.set(name, value)
  }
  // Cookies that go to one gateway only would make two requests of one.
  const uneven = partial && servers.length > 1 && request.credentials === 'same-origin'
  return {
    method: request.method,
    url: targetAt(servers, request.url),
    headers: [...headers],
    key,
    credentials: uneven ? 'omit' : request.credentials,
    body: new Uint8Array(await within(Infinity, request.signal, () => request.arrayBuffer())),
  }
}

function takeKey(headers) {
  if (!headers.has('idempotency-key')) return undefined
  const key = parseKey(headers.get('idempotency-key'))
  if (!key) throw new TypeError('Idempotency-Key must be 1 to 255 visible ASCII characters')
  headers.delete('idempotency-key')
  return key
}

async function verifiedFetch(client, original) {
  let request = await repeatable(client.settings, original)
  for (let redirects = 0; ; redirects++) {
    const answer = await callWithOwnKey(client, request, original.signal)
    const url = answer.gateway + request.url
    const [location] = REDIRECTS.includes(answer.status) ? valuesOf(answer.fields, 'location') : []
    if (location === undefined || original.redirect === 'manual') {
      return responseOf(request, answer, { url, redirected: redirects > 0 })
    }
    if (original.redirect === 'error' || redirects === MAX_REDIRECTS) {
      throw new TypeError(`${url} redirects once more than is allowed; try redirect: 'manual'`)
    }
    request = await redirect(request, answer.status, nextTarget(client, new URL(location, url)))
  }
}

/**
 * Where a redirect leads. An app that is not told its client's host names the service's own.
 * @param {{ settings: { servers: string[] }, policy: { service: string } }} client
 * @param {URL} url
 * @returns {string}
 */
function nextTarget({ settings, policy }, url) {
  const own = url.host === policy.service.split('.', 2).join('.')
  return own ? url.pathname + url.search : targetAt(settings.servers, url)
}

/** The next request. Its key follows from the caller's, so that a repeated chain runs once. */
async function redirect(request, status, url) {
  const key = request.key && hex(await sha256(textOf(['byzantine-redirect/v1', request.key])))
  const { method } = request
  const becomesGet = status === 303 ? method !== 'HEAD' : status < 303 && method === 'POST'
  if (!becomesGet) return { ...request, url, key }
  const headers = request.headers.filter(([name]) => !name.startsWith('content-'))
  return { ...request, url, key, method: 'GET', headers, body: EMPTY }
}

/** A `Response` of what was certified, and of nothing that the wire said. */
function responseOf(request, answer, properties) {
  const { status, fields, body } = answer
  const bodiless = request.method === 'HEAD' || [204, 205, 304].includes(status)
  const digests = async (algorithm = 'SHA-256') => ({
    input: hex(await digest(algorithm, request.body)),
    output: hex(await digest(algorithm, body)),
  })
  // The constructor stops at 599, HTTP at 999.
  const init = { status: Math.min(status, 599), headers: fields }
  const certified = { ...answer, digests }
  return adorn(new Response(bodiless ? null : body, init), { ...properties, status, certified })
}

function adorn(response, properties) {
  const clone = () => adorn(Response.prototype.clone.call(response), properties)
  for (const [name, value] of Object.entries({ ...properties, clone })) {
    Object.defineProperty(response, name, { value })
  }
  return response
}

// ---- src/client/gateways.js ----
// The gateways' failures, and the order in which gateways are tried.

const SHUNNED_MS = 10_000

class Gateways {
  #records
  #turn = Math.floor(Math.random() * 2 ** 30)

  constructor(servers) {
    const blank = (gateway) => [gateway, { gateway, lies: 0, failures: 0, failedAtMs: 0 }]
    this.#records = new Map(servers.map(blank))
  }

  /** All of them: the sound ones in rotation, then who failed lately, then who ever lied. */
  nextLap() {
    const ranks = [[], [], []]
    for (const { gateway, lies, failedAtMs } of this.#records.values()) {
      ranks[lies > 0 ? 2 : Number(Date.now() - failedAtMs < SHUNNED_MS)].push(gateway)
    }
    const turn = this.#turn++
    return ranks.flatMap((rank) => rank.map((_, i) => rank[(turn + i) % rank.length]))
  }

  failed(gateway) {
    this.#records.get(gateway).failures++
    this.shun(gateway)
  }

  shun(gateway) {
    this.#records.get(gateway).failedAtMs = Date.now()
  }

  lied(error) {
    const record = this.#records.get(error.gateway)
    record.lies++
    record.lastLie = error
  }

  noticed() {
    return [...this.#records.values()].filter(({ failures }) => failures).map((it) => ({ ...it }))
  }
}

// ---- src/client/log.js ----
// Fork detection: all responses must belong to one log (step 16).

const MAX_PATH_BYTES = 64 * 45
const HEAD_START_MS = 1000

class Log {
  #settings
  #gateways
  #linking = new Map()
  #queue = Promise.resolve()
  /** What `largest` will be if all in the queue are admitted. */
  #expected

  constructor(settings, gateways) {
    this.#settings = settings
    this.#gateways = gateways
    this.largest = settings.checkpoint ? parseCheckpoint(settings.checkpoint) : undefined
  }

  /**
   * Demands consistency with the largest checkpoint. Calls take turns, or two of them could each
   * accept a branch; but each asks for its path at once, so that none waits for a row of questions.
   */
  admit(checkpoint, gateway, faults) {
    this.largest ??= checkpoint
    const linkTo = (known) => this.#linkOnce(bySize(known, checkpoint), gateway, faults)
    const expected = this.#expected ?? this.largest
    const early = linkTo(expected)
    early.catch(() => (this.#expected = undefined))
    this.#expected = bySize(expected, checkpoint)[1]
    const turn = this.#queue.then(async () => {
      await (this.largest.text === expected.text ? early : linkTo(this.largest))
      this.largest = bySize(this.largest, checkpoint)[1]
    })
    this.#queue = turn.catch(() => undefined)
    return turn
  }

  /** The answers of one batch share their checkpoint, and so one question. */
  #linkOnce(trees, gateway, faults) {
    const name = trees[0].text + trees[1].text
    const forget = () => this.#linking.delete(name)
    const linking = this.#linking.get(name) ?? this.#link(trees, gateway, faults).finally(forget)
    this.#linking.set(name, linking)
    return linking
  }

  /** A bad path proves nothing and a good one everything, whoever sends it. */
  async #link(trees, gateway, faults) {
    if (trees[0].size === trees[1].size) {
      if (await isConsistent(trees, [])) return
      throw rollback(trees, { proven: true })
    }
    const { servers, timeoutMs } = this.#settings
    const deniers = new Set()
    const askAll = (gateways, ms) =>
      within(ms, undefined, (signal) =>
        Promise.any(gateways.map((one) => this.#askPath(one, trees, deniers, signal))),
      )
    try {
      await askAll([gateway], HEAD_START_MS).catch(() => {
        this.#gateways.shun(gateway)
        return askAll(servers, timeoutMs)
      })
    } catch {
      const denied = deniers.size > faults || deniers.size === servers.length
      demand(denied, 'E_BUSY', 'no gateway has shown yet that the log continues the one seen')
      throw rollback(trees)
    }
  }

  async #askPath(gateway, trees, deniers, signal) {
    const url = `${gateway}${WELL_KNOWN}/consistency/${trees[0].size}/${trees[1].size}`
    const { status, body } = await exchange(this.#settings, url, { signal }, MAX_PATH_BYTES)
    const path = linesOf(fromUtf8(body)).map(fromBase64)
    if (path.every((hash) => hash.length === 32) && (await isConsistent(trees, path))) return
    if (status === 200 || status === 404) deniers.add(gateway)
    throw rollback(trees)
  }
}

// ---- src/client/settings.js ----
// Validation and defaults of the client's options.

/** Browsers keep some fields to themselves, in both directions. */
function isBrowser() {
  return !new Request('http://localhost', { headers: { cookie: 'a=b' } }).headers.has('cookie')
}

function originOf(server) {
  const { origin, href } = tryTo(() => new URL(server)) ?? {}
  if (/^https?:/.test(origin) && href === `${origin}/`) return origin
  throw new TypeError(`${server} is no gateway's address: write it as https://host[:port]`)
}

function settingsOf(options) {
  const { timeoutMs = 3000, deadlineMs = 30_000, maxBodyBytes = 8 * 2 ** 20 } = options
  const servers = [...new Set(Array.from(options.servers ?? [], originOf))]
  if (servers.length === 0) throw new TypeError('`servers` must name at least one gateway')
  return { ...options, servers, timeoutMs, deadlineMs, maxBodyBytes, partial: isBrowser() }
}

// ---- src/client/client.js ----
// The public client.

function createClient(options) {
  const settings = settingsOf(options)
  const gateways = new Gateways(settings.servers)
  const log = new Log(settings, gateways)
  let parsing
  return {
    async fetch(input, init) {
      const resource = input instanceof Request ? input : new URL(input, settings.servers[0])
      const request = new Request(resource, init)
      if (request.integrity) throw new TypeError('for `integrity`, compare certified.digests()')
      const policy = await (parsing ??= parsePolicy(settings.policy))
      return verifiedFetch({ settings, gateways, log, policy }, request)
    },
    noticed: () => gateways.noticed(),
    checkpoint: () => log.largest?.text,
  }
}

// ---- src/index.js ----
// The public API. `npm run build` bundles it into ../byzantine.js.

export { ByzantineError, createClient, parsePolicy, verify, verifySaved }
