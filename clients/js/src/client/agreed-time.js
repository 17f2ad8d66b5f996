// The time from which the key of a signed request expires.
//
// The agreed time never goes back, so it stays ahead of clocks that were wrong, and a key that
// expires by the client's clock has already ended. The time is read before signing: to sign again
// after a refusal could run a request twice. It is taken from cosignatures, so that no gateway can
// prolong a signature.

import { bigEndian } from '../bytes.js'
import { page } from '../exchange.js'
import { faultsOf } from '../policy.js'
import { parseCheckpoint, parseSignature } from '../proof.js'
import { belongsTo, isCosigned } from '../signatures.js'
import { policyAt } from './following.js'
import { within } from './timeout.js'

/** @import { ParsedPolicy } from '../policy.js' */
/** @import { Context } from './context.js' */

/** Far more than a checkpoint with all its signatures takes. */
const MAX_NOTE_BYTES = 64 * 1024

/** How long the gateways get to send their checkpoints. After that, the local clock must do. */
const ASK_TIMEOUT_MS = 2000

/** How long their answer is used. */
const FRESH_FOR_MS = 10_000

/**
 * The latest certified time, and the last round of questions with its start.
 * @typedef {{ latest: number, asked: number, round?: Promise<void> }} Known
 */

/** @type {WeakMap<Context, Known>} */
const times = new WeakMap()

/**
 * The local clock or the agreed time in milliseconds, whichever is later.
 * @param {Context} client
 * @param {AbortSignal} [signal] Ends the wait, but not the round, which other calls share.
 * @returns {Promise<number>}
 */
export async function serviceTime(client, signal) {
  const known = times.get(client) ?? { latest: 0, asked: -Infinity }
  times.set(client, known)
  if (performance.now() - known.asked > FRESH_FOR_MS) {
    known.asked = performance.now()
    const limit = Math.min(ASK_TIMEOUT_MS, client.settings.timeoutMs)
    known.round = within(limit, undefined, (it) => askAll(client, known, it)).catch(() => {})
  }
  await within(Infinity, signal, async () => known.round)
  return Math.max(Date.now(), known.latest)
}

/**
 * Hears more gateways than may be faulty, since one can send an old checkpoint.
 * @param {Context} client
 * @param {Known} known
 * @param {AbortSignal} signal
 * @returns {Promise<void>}
 */
function askAll(client, known, signal) {
  const { settings, policy } = client
  let missing = faultsOf(policy) + 1
  return new Promise((resolve) => {
    const asked = settings.servers.map(async (gateway) => {
      const { status, text } = await page(settings, gateway, 'checkpoint', signal, MAX_NOTE_BYTES)
      // Before the first request there is no checkpoint. Any other error says nothing.
      if (status !== 404) {
        const time = await certifiedTime(client, gateway, text, signal)
        known.latest = Math.max(known.latest, time)
      }
      if (--missing === 0) resolve()
    })
    Promise.allSettled(asked).then(() => resolve())
  })
}

/**
 * The latest time that a quorum has cosigned in this note; 0 if there is none.
 * @param {Context} client
 * @param {string} gateway
 * @param {string} note
 * @param {AbortSignal} signal
 * @returns {Promise<number>}
 */
async function certifiedTime(client, gateway, note, signal) {
  const [text, signatures] = note.split('\n\n')
  const checkpoint = parseCheckpoint(`${text}\n`)
  const lines = signatures.trimEnd().split('\n').map(parseSignature)
  if (checkpoint.origin !== client.policy.origin) {
    await policyAt(client, gateway, checkpoint.origin, signal)
  }
  const { replicas, quorum } = /** @type {ParsedPolicy} */ (client.policy)
  const cosigned = replicas.map(async (replica) => {
    const line = lines.find((it) => belongsTo(it, replica))
    const valid = line && (await isCosigned(replica.key, line.bytes, checkpoint))
    return valid ? Number(bigEndian(line.bytes.slice(0, 8))) : 0
  })
  const seconds = (await Promise.all(cosigned)).sort((one, other) => other - one)
  return 1000 * seconds[quorum - 1]
}
