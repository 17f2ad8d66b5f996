// The recovery record, which a policy must accept (§15).

import { hex, toUtf8 } from '../bytes.js'
import { sha256 } from '../crypto.js'
import { demand } from '../errors.js'
import { DECIMAL, DIGEST, fits63Bits, ORIGIN } from '../grammar.js'
import { demandForm } from '../proof.js'

/** @import { Proof } from '../proof.js' */

const RECOVERED = new RegExp(`^recovered (${ORIGIN}) (${DECIMAL})(?: ${DIGEST}){1,32}$`)

/**
 * The origin of the epoch that lost its quorum, if the proof is a recovery record.
 * @param {Proof} proof
 * @returns {string | undefined}
 */
export function recoveredOrigin({ block }) {
  const line = block.split('\n').find((it, i) => i > 0 && it.startsWith('recovered '))
  if (line === undefined) return undefined
  const [, origin, size] = RECOVERED.exec(line) ?? []
  demandForm(origin && fits63Bits(size), 'line `recovered`')
  return origin
}

/**
 * Anybody can make a record, so the message does not have its digest.
 * @param {Proof} record
 * @param {string} origin
 * @param {string[]} accepted
 */
export async function demandAccepted({ block }, origin, accepted) {
  const message =
    `a record says that ${origin} lost its quorum and was recovered, and the policy does not ` +
    'accept that. Anybody can claim this. Ask the operator, not a gateway, for the digest of the ' +
    'recovery, and add the line `# accept-recovery DIGEST` to the policy'
  demand(accepted.includes(hex(await sha256(toUtf8(block)))), 'E_RECOVERED', message)
}
