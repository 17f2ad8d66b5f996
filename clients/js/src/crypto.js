// SHA-256 and strict Ed25519, from the platform (§2).

import { fromBytes, hex, littleEndian, toBytes } from './bytes.js'
import { ByzantineError, demand } from './errors.js'
import { RecentChecks } from './recent.js'

const FIELD_PRIME = 2n ** 255n - 19n
const GROUP_ORDER = 2n ** 252n + 27742317777372353535851937790883648493n
const PKCS8_BEFORE_SEED = atob('MC4CAQAwBQYDK2VwBCIEIA==')

/** Up to this length, hashing at once costs less than a job of Web Crypto, and delays nothing. */
const SHORT_BYTES = 16 * 1024
const SIGNATURES_PER_KEY = 64

/** Only in Node, not where it is emulated. Browsers could not load an import of it. */
const nodeCrypto =
  /^Node/.test(globalThis.navigator?.userAgent ?? 'Node') &&
  /** @type {any} */ (globalThis).process?.getBuiltinModule?.('node:crypto')

/**
 * The responses of a batch have the same signatures.
 * @type {WeakMap<CryptoKey, RecentChecks>}
 */
const signatures = new WeakMap()

/** @returns {SubtleCrypto} */
function subtle() {
  const message =
    'proofs cannot be checked without crypto.subtle, which browsers provide in secure contexts ' +
    'only. Load this page over HTTPS or from localhost, or use `byz proxy`'
  demand(globalThis.crypto?.subtle, 'E_NO_CRYPTO', message)
  return crypto.subtle
}

/** @type {(algorithm: string, bytes: Uint8Array) => Promise<string>} */
export const digest = async (algorithm, bytes) =>
  fromBytes(await subtle().digest(algorithm, /** @type {BufferSource} */ (bytes)))
/** @type {(data: string | Uint8Array) => Promise<string>} */
export const sha256 = async (data) =>
  nodeCrypto && data.length <= SHORT_BYTES
    ? nodeCrypto.createHash('sha256').update(data, 'latin1').digest('latin1')
    : digest('SHA-256', typeof data === 'string' ? toBytes(data) : data)
/** @type {(data: string | Uint8Array) => Promise<string>} */
export const sha256Base64 = async (data) => btoa(await sha256(data))
/** @type {() => string} */
export const randomKey = () => hex(fromBytes(crypto.getRandomValues(new Uint8Array(16))))
/** @type {(point: string) => bigint} */
const yOf = (point) => littleEndian(point) % 2n ** 255n

/**
 * Whether a point is encoded canonically and is not of small order. Web Crypto need not check this.
 * The factors are zero for order 4, for orders 1 and 2, and for order 8 (where x² = −y²).
 * @param {string} point
 * @returns {boolean}
 */
export function isStrong(point) {
  const y = yOf(point)
  const product = y * (y * y - 1n) * (121665n * y ** 4n - 121666n * (2n * y * y - 1n))
  return y < FIELD_PRIME && product % FIELD_PRIME !== 0n
}

/**
 * Whether x² = (y² − 1) / (d·y² + 1) has a solution, by Euler's criterion.
 * @param {string} point
 * @returns {boolean}
 */
export function isOnCurve(point) {
  const y = yOf(point)
  let base = 121666n * (y * y - 1n) * (121666n + (FIELD_PRIME - 121665n) * y * y)
  let power = 1n
  for (let exponent = FIELD_PRIME / 2n; exponent > 0n; exponent /= 2n) {
    if (exponent % 2n) power = (power * base) % FIELD_PRIME
    base = (base * base) % FIELD_PRIME
  }
  return power === 1n
}

/**
 * @param {'raw' | 'pkcs8'} format
 * @param {string} bytes
 * @param {KeyUsage} usage
 * @returns {Promise<CryptoKey>}
 */
export async function importKey(format, bytes, usage) {
  try {
    return await subtle().importKey(format, toBytes(bytes), 'Ed25519', true, [usage])
  } catch (cause) {
    const remedy = 'Use Chrome 137, Firefox 129, Safari 17, Node 26 or later, or `byz proxy`'
    throw new ByzantineError('E_NO_CRYPTO', `crypto.subtle does not support Ed25519. ${remedy}`, {
      cause,
    })
  }
}

/**
 * @param {string} seed
 * @returns {Promise<string>}
 */
export async function publicKeyOf(seed) {
  const secret = await importKey('pkcs8', PKCS8_BEFORE_SEED + seed, 'sign')
  const { x = '' } = await subtle().exportKey('jwk', secret)
  return atob(x.replaceAll('-', '+').replaceAll('_', '/'))
}

/**
 * @param {CryptoKey} key
 * @param {string} signature
 * @param {string} message
 * @returns {Promise<boolean>}
 */
export async function isSigned(key, signature, message) {
  // With a fixed length, the name below stands for one signature and one message.
  if (signature.length !== 64) return false
  const recent = signatures.get(key) ?? new RecentChecks(SIGNATURES_PER_KEY)
  signatures.set(key, recent)
  return recent.once(signature + message, async () => {
    const strict =
      isStrong(signature.slice(0, 32)) && littleEndian(signature.slice(32)) < GROUP_ORDER
    return strict && verifies(key, toBytes(signature), toBytes(message))
  })
}

/**
 * In Node both ways lead to the same function of OpenSSL, but a job costs more than the check.
 * @param {CryptoKey} key
 * @param {Uint8Array<ArrayBuffer>} signature
 * @param {Uint8Array<ArrayBuffer>} message
 * @returns {boolean | Promise<boolean>}
 */
function verifies(key, signature, message) {
  if (subtle() !== nodeCrypto?.subtle) return subtle().verify('Ed25519', key, signature, message)
  return nodeCrypto.verify(null, message, nodeCrypto.KeyObject.from(key), signature)
}
