// The wallet's key pair, which is created on the first visit.

/** @import { Storage } from './storage.js' */

/** Fails with the remedy if this browser cannot sign or verify here. */
export async function requireCryptography() {
  if (!isSecureContext) {
    throw new Error(
      'Browsers sign and verify only on secure pages. Open this one with https://, or on localhost.',
    )
  }
  await generate().catch((cause) => {
    throw new Error('This browser has no Ed25519 signatures. Update it, or use another.', { cause })
  })
}

/** @returns {Promise<CryptoKeyPair>} */
async function generate() {
  const pair = await crypto.subtle.generateKey('Ed25519', false, ['sign', 'verify'])
  return /** @type {CryptoKeyPair} */ (pair)
}

/**
 * Two tabs that open at once get the same key.
 * @param {Storage} storage
 * @returns {Promise<CryptoKeyPair>}
 */
export async function loadIdentity(storage) {
  const fresh = await generate()
  return storage.update('identity', (/** @type {CryptoKeyPair=} */ stored) => stored ?? fresh)
}

/**
 * @param {CryptoKeyPair} identity
 * @returns {Promise<string>} In base64, as the bank spells it.
 */
export async function publicKeyOf({ publicKey }) {
  const bytes = new Uint8Array(await crypto.subtle.exportKey('raw', publicKey))
  return btoa(String.fromCharCode(...bytes))
}
