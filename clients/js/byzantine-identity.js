// Signs the requests of a client that has an `identity`. Keep it beside byzantine.js.
//
// Generated from src/ by `npm run build`; do not edit.
//
// SPDX-License-Identifier: Apache-2.0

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

// ---- src/crypto.js ----
// SHA-256 and strict Ed25519, on top of Web Crypto (§2).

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

// ---- src/grammar.js ----
// Building blocks for the line-based text formats (§2).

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
 * @returns {Promise<Outgoing & { client: string }>}
 */
async function sign(settings, request) {
  const { privateKey } = /** @type {CryptoKeyPair} */ (settings.identity)
  const { client, origin } = signers.get(settings) ?? (await signerOf(settings))
  const [given] = valuesOf(request.headers, 'content-digest')
  const digest = given ?? `sha-256=:${await sha256Base64(request.body)}:`
  const headers = request.headers.filter(([name]) => !REPLACED.includes(name))
  const key = expiringKey(request)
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
 * @returns {string}
 */
function expiringKey(request) {
  const { key, expiry } = request
  if (!key) {
    const random = hex(fromBytes(crypto.getRandomValues(new Uint8Array(16))))
    return `until-${Date.now() + LIFETIME_MS}-${random}`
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

export { sign }
