// One HTTP exchange with one gateway.

import { fromUtf8, readUpTo, tryTo } from '../bytes.js'
import { ByzantineError, demand } from '../errors.js'
import { valuesOf } from '../headers.js'
import { MAX_PROOF_BYTES, PROOF_RELATION, WELL_KNOWN } from '../proof.js'

/** A shorter body is sent whole before a gateway can close the connection. */
const LONG_UPLOAD_BYTES = 16 * 1024

const MAX_SERVICE_BYTES = 64 * 1024

const PROOF_LINK = new RegExp(
  `(?:^|, )(<${WELL_KNOWN}/proof/[0-9a-f]{64}/[0-9a-f]{64}>; ${PROOF_RELATION})(?:, |$)`,
)

/** A whole response of at most `limit` bytes. Nobody is followed elsewhere on a gateway's word. */
export async function exchange(settings, url, init, limit) {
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
export async function ask(settings, gateway, { url, method, headers, body, credentials }, signal) {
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
