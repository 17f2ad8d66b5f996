// One HTTP exchange with one gateway.

import { fromUtf8, readUpTo } from './bytes.js'
import { ByzantineError, demand } from './errors.js'
import { PROOF_RELATION, WELL_KNOWN } from './proof.js'

/** @import { ClientOptions, Fields, Received } from '../byzantine.js' */

export const PROOF_LINK = new RegExp(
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
export async function exchange(settings, url, init, limit, raise) {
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
export async function page(settings, gateway, name, signal, limit) {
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
