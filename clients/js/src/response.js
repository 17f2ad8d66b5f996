// Comparison of the response with the certified one (steps 12 to 15).

import { EMPTY, readUpTo } from './bytes.js'
import { sha256Base64 } from './crypto.js'
import { demand } from './errors.js'
import { trim } from './grammar.js'
import { membersOf, valuesOf } from './headers.js'

/** @import { Conditions, Fields, Received } from '../byzantine.js' */
/** @import { Format } from './format.js' */
/** @import { Leaf } from './leaf.js' */

/** The flags of a gzip header that announce an extra field, a file name and a comment. */
const GZIP_FIELDS = 0b11100

/**
 * @param {Leaf} leaf
 * @param {Received} response
 * @returns {void}
 */
export function checkStatus(leaf, { status }) {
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
export async function checkFields(leaf, { fields }, { headers, partial }, format) {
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
export async function checkBody(leaf, { headers, body, bodyHidden }) {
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
export function checkAge(leaf, { nowMs, maxAgeMs }) {
  const age = (nowMs ?? Date.now()) - Number(leaf.time)
  demand(
    age <= (maxAgeMs ?? Infinity),
    'E_STALE',
    `the response is ${age} ms old; the limit is ${maxAgeMs} ms`,
  )
}
