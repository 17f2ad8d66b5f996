// Comparison of the request with the certified one (§5; steps 10 and 11).

import { EMPTY } from './bytes.js'
import { sha256, sha256Base64 } from './crypto.js'
import { demand } from './errors.js'
import { isFieldValue, textOf } from './grammar.js'
import { membersOf, valuesOf } from './headers.js'

/** @import { Fields, OwnRequest, Received } from '../byzantine.js' */
/** @import { FieldBlock } from './field-block.js' */
/** @import { Format } from './format.js' */
/** @import { Leaf } from './leaf.js' */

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
export const quoteKey = (key) => `"${key.replace(/["\\]/g, '\\$&')}"`

/**
 * Returns the key in a value of `Idempotency-Key`, if the value is valid.
 * @param {string} [value]
 * @returns {string | undefined}
 */
export function parseKey(value = '') {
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
export async function checkRequest(request, response, leaf, block, format) {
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
export function baseFields(headers) {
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
export const fixedComponents = (method, path, query, key, digest) => [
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
export function baseOf(components, rest) {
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
export async function checkRequestFields(
  { headers = [], partial },
  leaf,
  { digest, listed, dropped },
) {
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
export function forwardedNames(headers, dropped) {
  const apart = [...IN_FIRST_DIGEST, ...membersOf(headers, 'connection')]
  /** @param {string} name */
  const hyphenated = (name) => name.replaceAll('_', '-')
  /** @param {string} name */
  const isDropped = (name) => NEVER_FORWARDED.test(name) || dropped.map(hyphenated).includes(name)
  const names = [...new Set(headers.map(([name]) => name.toLowerCase()))].sort()
  return names.filter((name) => !apart.includes(name) && !isDropped(hyphenated(name)))
}
