// The semantics of `fetch`: `Request`, redirects and `Response`.

import { EMPTY, hex } from '../bytes.js'
import { digest, sha256 } from '../crypto.js'
import { withKey } from '../errors.js'
import { textOf } from '../grammar.js'
import { valuesOf } from '../headers.js'
import { SAFE } from '../reads/verify.js'
import { parseKey } from '../request.js'
import { callWithOwnKey } from './call.js'
import { SEEN } from './log.js'
import { within } from './timeout.js'

/** @import { Answer, VerifiedResponse } from '../../byzantine.js' */
/** @import { Result } from './call.js' */
/** @import { Context, Outgoing } from './context.js' */
/** @import { Settings } from './settings.js' */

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
export async function verifiedFetch(starting, original) {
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
