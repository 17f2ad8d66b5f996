// The part of a client that follows epochs (§15).

import { tryTo } from '../bytes.js'
import { Epochs } from '../epochs/epochs.js'
import { demand } from '../errors.js'
import { trim } from '../grammar.js'
import { parseProof, proofOf } from '../proof.js'

/** @import { Policy } from '../../byzantine.js' */
/** @import { Context } from './context.js' */

/** The rest of a read proof is checked once its policy is known. */
const READ_ORIGIN = /^byzantine-read\/v1\norigin ([!-~]{1,400})\n/

/** @type {WeakMap<Context, Epochs>} */
const followed = new WeakMap()

/**
 * @param {Context} client
 * @returns {Epochs}
 */
function epochsOf(client) {
  const epochs = followed.get(client) ?? new Epochs(client.policy)
  followed.set(client, epochs)
  return epochs
}

/**
 * Moves a new client to the latest epoch in its stored proofs.
 * @param {Context} client
 */
export async function restore(client) {
  const epochs = epochsOf(client)
  await epochs.load(client.settings.epochs || '')
  client.policy = epochs.current
}

/**
 * Returns the policy for a live response.
 * @param {Context} client
 * @param {string} gateway
 * @param {string} proof Its text, or the value of its header field.
 * @param {AbortSignal} signal
 * @returns {Promise<Policy>}
 */
export async function policyFor(client, gateway, proof, signal) {
  if (proof.includes(client.policy.origin)) return client.policy
  return livePolicy(client, gateway, proof, signal)
}

/**
 * The same for a proof that may be of another epoch. A gateway must prove a later one.
 * @param {Context} client
 * @param {string} gateway
 * @param {string} proof Its text, or the value of its header field.
 * @param {AbortSignal} signal
 * @returns {Promise<Policy>}
 */
export async function livePolicy(client, gateway, proof, signal) {
  const text = tryTo(() => proofOf([trim(proof)])) ?? proof
  const origin =
    tryTo(() => parseProof(text).checkpoint.origin) ?? READ_ORIGIN.exec(text)?.[1] ?? ''
  return policyAt(client, gateway, origin, signal)
}

/**
 * The same for the origin that a gateway claims.
 * @param {Context} client
 * @param {string} gateway
 * @param {string} origin
 * @param {AbortSignal} signal
 * @returns {Promise<Policy>}
 */
export async function policyAt(client, gateway, origin, signal) {
  const [epochs, { fetch, onEpochs }] = [epochsOf(client), client.settings]
  try {
    await epochs.follow(origin, { gateway, fetch, signal })
  } finally {
    // In a microtask, so that a listener's exception is not blamed on a gateway.
    if (onEpochs && client.policy !== epochs.current) queueMicrotask(() => onEpochs(epochs.text))
    client.policy = epochs.current
  }
  const ended = origin !== client.policy.origin && epochs.find(origin)
  demand(!ended, 'E_BUSY', `the response is from ${origin}, which has ended`)
  return client.policy
}
