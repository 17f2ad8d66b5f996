// The semantics of `fetch`: `Request`, redirects and `Response`.

import { EMPTY, hex } from '../bytes.js'
import { digest, sha256 } from '../crypto.js'
import { textOf } from '../grammar.js'
import { valuesOf } from '../headers.js'
import { parseKey } from '../request.js'
import { callWithOwnKey } from './call.js'
import { within } from './timeout.js'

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

export async function verifiedFetch(client, original) {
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
