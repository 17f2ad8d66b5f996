// Signs requests (§16).

import { fromBytes, toBytes } from '../bytes.js'
import { randomKey, sha256Base64 } from '../crypto.js'
import { valuesOf } from '../headers.js'
import { parsePolicy } from '../policy.js'
import { baseFields, baseOf, fixedComponents, forwardedNames } from '../request.js'
import { serviceTime } from './agreed-time.js'

/** @import { Fields } from '../../byzantine.js' */
/** @import { Context, Outgoing } from './context.js' */
/** @import { Settings } from './settings.js' */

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
 * @param {Context} [context] Without it, the key expires by the local clock.
 * @param {AbortSignal} [signal]
 * @returns {Promise<Outgoing & { client: string }>}
 */
export async function sign(settings, request, context, signal) {
  const { privateKey } = /** @type {CryptoKeyPair} */ (settings.identity)
  const { client, origin } = signers.get(settings) ?? (await signerOf(settings))
  const [given] = valuesOf(request.headers, 'content-digest')
  const digest = given ?? `sha-256=:${await sha256Base64(request.body)}:`
  const headers = request.headers.filter(([name]) => !REPLACED.includes(name))
  const now = context && !request.key ? await serviceTime(context, signal) : Date.now()
  const key = expiringKey(request, now)
  const covered = components({ ...request, headers }, key, digest)
  const { base, parameters } = baseOf(
    covered.map(([name, value]) => [`"${name}"`, value]),
    `keyid="${client}";tag="${origin}"`,
  )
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
 * @param {number} now
 * @returns {string}
 */
function expiringKey(request, now) {
  const { key, expiry } = request
  if (!key) {
    request.expiry = `until-${now + LIFETIME_MS}-`
    return request.expiry + randomKey()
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
    ...fixedComponents(method, path, url.slice(path.length) || '?', key, digest),
    ...[...baseFields(headers), ...others].sort(([one], [other]) => (one < other ? -1 : 1)),
  ]
}
