// The recovery record, which a policy must accept (§15).

import { hex, toUtf8 } from '../bytes.js'
import { sha256 } from '../crypto.js'
import { demand } from '../errors.js'
import { DECIMAL, DIGEST, fits63Bits, ORIGIN } from '../grammar.js'
import { demandForm } from '../proof.js'

/** @import { ParsedPolicy } from '../policy.js' */
/** @import { Proof } from '../proof.js' */

const RECOVERED = new RegExp(`^(${ORIGIN}) (${DECIMAL})(?: ${DIGEST}){1,32}$`)

/**
 * The origin of the epoch that lost its quorum, if the proof is a recovery record.
 * @param {Proof} proof
 * @returns {string | undefined}
 */
export function recoveredOrigin({ block }) {
  const line = /\nrecovered ([^\n]*)/.exec(block)?.[1]
  if (line === undefined) return undefined
  const [, origin, size] = RECOVERED.exec(line) ?? []
  demandForm(origin && fits63Bits(size), 'line `recovered`')
  return origin
}

/**
 * Anybody can make a record, so the message does not have its digest.
 * @param {Proof} record
 * @param {ParsedPolicy} policy
 */
export async function demandAccepted({ block }, { origin, recoveries }) {
  const message =
    `a record says that ${origin} lost its quorum and was recovered, which anybody can claim. Ask ` +
    'the operator, not a gateway, for the lines `# accept-recovery DIGEST` and ' +
    '`# recovery-ended-epoch NUMBER`, and add them to the policy'
  demand(recoveries?.includes(hex(await sha256(toUtf8(block)))), 'E_RECOVERED', message)
}
