// What gateways serve as byzantine-reads.js. Beside a current byzantine.js it re-exports from there.
// The code below runs only beside that of release f637b30f, which lacks it: in a page that was loaded
// before an upgrade, or from an older replica during one. Do not extend it.
//
// SPDX-License-Identifier: Apache-2.0
/* eslint no-unused-vars: ["error", { "args": "none" }] -- Tree shaking leaves some parameters. */

import * as bundle from './byzantine.js'
import { ByzantineError, verify } from './byzantine.js'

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
const TOKEN = "[a-z0-9!#$%&'*+.^_`|~-]+"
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
  demandOfBlock(name && value === trim(value) && /^[\t -~\x80-\xff]*$/.test(value))
  demandOfBlock(!binary || !isPrintable(value))
  return [name, value]
}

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
 * @param {string} encoded
 * @returns {{ leaf: string, block: string }}
 */
function parseExtra(encoded) {
  const extra = /^(.*?\n)\n(.*)$/s.exec(fromUtf8(toBytes(fromBase64(encoded))))
  demandForm(extra, '`extra`')
  return { leaf: extra[1], block: extra[2] }
}

// ---- src/leaf.js ----
// The response leaf (§7; step 6).

/**
 * The named groups of a leaf's pattern, and its whole `text`.
 * @typedef {Record<string, string>} Leaf
 */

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

/**
 * @param {ParsedPolicy} policy
 * @param {string} text
 * @returns {Leaf}
 */
function parseLeaf(policy, text) {
  const leaf = LEAF.exec(text)?.groups
  const fits = leaf && [leaf.sequence, leaf.time, leaf.until, leaf.length].every(fits63Bits)
  demand(!LEGACY_LEAF.test(text), 'E_LEAF', 'the legacy format is accepted from saved files only')
  demand(fits && Number(leaf.index) < 2 ** 32, 'E_LEAF', 'the leaf is not a response leaf')
  demand(
    leaf.service === policy.service,
    'E_LEAF',
    `the leaf is for another service, ${leaf.service}`,
  )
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
  demand(/^[\t -~\x80-\xff]*$/.test(value), 'E_REQUEST', invalid, { field })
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

// ---- src/response.js ----
// Comparison of the response with the certified one (steps 12 to 15).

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
  const [expected, found] = [certified.join(', '), received.join(', ')]
  return found === expected || (name === 'etag' && found === `W/${expected}`)
}

/**
 * Returns the certified content.
 * @param {Leaf} leaf
 * @param {Received} response
 * @returns {Promise<Uint8Array>}
 */
async function checkBody(leaf, { headers, body }) {
  const length = Number(leaf.length)
  /** @param {Uint8Array} bytes */
  const isCertified = async (bytes) =>
    bytes.length === length && (await sha256Base64(bytes)) === leaf.content
  if (await isCertified(body)) return body
  const decoded = await decode(body, membersOf(headers, 'content-encoding'), length)
  const altered = 'the body was altered after the replicas certified it'
  demand(decoded && (await isCertified(decoded)), 'E_BODY', altered)
  return decoded
}

/**
 * Removes the content codings. Returns `undefined` if that fails or exceeds `limit` bytes.
 * @param {Uint8Array | undefined} body
 * @param {string[]} codings
 * @param {number} limit
 * @returns {Promise<Uint8Array | undefined>}
 */
async function decode(body, codings, limit) {
  if (codings.length > 3) return undefined
  for (const coding of codings.toReversed()) body &&= await undo(coding, body, limit)
  return body
}

/**
 * @param {string} coding
 * @param {Uint8Array} body
 * @param {number} limit
 * @returns {Promise<Uint8Array | undefined>}
 */
async function undo(coding, body, limit) {
  if (coding === 'identity') return body
  if (!['gzip', 'x-gzip', 'deflate'].includes(coding)) return undefined
  const inflater = new DecompressionStream(coding === 'deflate' ? 'deflate' : 'gzip')
  const stream = new Response(/** @type {BufferSource} */ (body)).body
  return readUpTo(stream?.pipeThrough(inflater), limit).catch(() => undefined)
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

// ---- src/signatures.js ----
// The checkpoint's signatures (steps 3 to 5).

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
  const lines = linesOf(`${parts[3].slice(1)}\n`).map((line) => line.split(' '))
  return { origin: parts[1], ...parseExtra(parts[2]), lines }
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

// ---- src/reads/index.js ----
// Unordered reads (§17). `npm run build` bundles it into ../../byzantine-reads.js.

const ASKING = 'byzantine-read'
const SAFE = ['GET', 'HEAD']
const FORMAT = {
  parseLeaf,
  parseBlock,
  baseFields,
  checkRequestFields,
  proofLink,
  facts: () => ({}),
}

/** @type {(response: Received) => string[]} */
const readProofs = ({ headers }) => valuesOf(headers, 'byzantine-read-proof')

/**
 * Makes a request ask for an unordered read, if it can be one. A caller's key may have been sent
 * before, and asks for that response.
 * @param {Outgoing} request
 * @returns {Outgoing}
 */
function ask(request) {
  if (request.key || !SAFE.includes(request.method)) return request
  return {
    ...request,
    headers: [...request.headers, [ASKING, '1']],
    proofIn: (response) => readProofs(response)[0],
    verify: (policy, response, conditions = {}) =>
      (readProofs(response).length > 0 ? verifyRead : verify)(policy, response, conditions),
  }
}

/**
 * @param {Policy} policy
 * @param {Received} response
 * @param {Conditions} conditions
 * @returns {Promise<Certified>}
 */
async function verifyRead(policy, response, conditions) {
  const { request, redirected, onSignature } = conditions
  const asked = request?.key && valuesOf(request.headers ?? [], ASKING).join() === '1'
  demand(asked && SAFE.includes(request.method), 'E_NO_PROOF', 'no unordered read was asked for')
  /** @type {Fields} */
  const renamed = readProofs(response).map((value) => ['byzantine-proof', value])
  const text = conditions.proof ?? proofIn(renamed)
  const [trusted, proof] = [/** @type {ParsedPolicy} */ (policy), parseReadProof(text)]
  const signers = await checkReadSignatures(trusted, proof, onSignature)
  const leaf = parseLeaf(trusted, proof.leaf)
  const block = await checkBlock(leaf, proof.block, FORMAT)
  demand(!redirected, 'E_REDIRECTED', 'the response is from a URL other than the requested one')
  const unchecked = await checkRequest(request, response, leaf, block, FORMAT)
  checkStatus(leaf, response)
  await checkFields(leaf, block, response, FORMAT)
  const body = await checkBody(leaf, response)
  checkAge(leaf, conditions)
  return {
    unordered: true,
    proof: text,
    checkpoint: '',
    position: -1,
    path: [],
    leaf: leaf.text,
    status: Number(leaf.status),
    sequence: Number(leaf.sequence),
    index: Number(leaf.index),
    timeMs: Number(leaf.time),
    untilMs: Number(leaf.until),
    kind: /** @type {Certified['kind']} */ (leaf.kind),
    fields: block.fields,
    body,
    signers,
    freshness: 'own-key',
    unchecked,
  }
}

const chosen = bundle.internal ? { ...bundle.internal, ...bundle } : { ask, verifyRead }
const chosenAsk = chosen.ask
const chosenVerifyRead = chosen.verifyRead

export {
  chosenAsk as ask,
  chosenVerifyRead as verifyRead,
}
