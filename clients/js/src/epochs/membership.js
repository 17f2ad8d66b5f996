// The policy of a membership (§3, §4).

import { fromBase64, hex } from '../bytes.js'
import { isOnCurve, isStrong, sha256 } from '../crypto.js'
import { demand } from '../errors.js'
import { DECIMAL, DIGEST, fits63Bits, grammar, SERVICE, wordsAfter } from '../grammar.js'
import { logKey, verifierKey } from '../policy.js'

/** @import { ParsedPolicy } from '../policy.js' */

const MEMBERSHIP = grammar(
  'byzantine-membership/v1',
  `service (?<service>${SERVICE})`,
  `epoch (?<epoch>${DECIMAL})`,
  `faults (?<faults>${DECIMAL})`,
  `quorum (?<quorum>${DECIMAL})(?<members>(?:\nreplica ${DECIMAL}(?: ${DIGEST}){3}){1,32})`,
)

/** @type {(condition: unknown, problem: string) => asserts condition} */
const demandOfMembership = (condition, problem) =>
  demand(condition, 'E_PROOF_FORMAT', `the membership ${problem}`)

/**
 * @param {string} text
 * @returns {Promise<ParsedPolicy>}
 */
export async function policyOfMembership(text) {
  const parts = MEMBERSHIP.exec(text)?.groups
  demandOfMembership(parts && fits63Bits(parts.epoch), 'is missing or malformed')
  const members = wordsAfter(parts.members)
  const [n, f, quorum] = [members.length, Number(parts.faults), Number(parts.quorum)]
  const numbered = members.every(([, number], i) => number === `${i}`)
  demandOfMembership(numbered, 'does not list its replicas in order')
  demandOfMembership(quorum > 2 * f && quorum <= Math.min(15, n - f), 'has an invalid quorum')
  const keys = members.flatMap((words) => words.slice(2).map(fromBase64))
  const sound = keys.every((key) => isStrong(key) && isOnCurve(key))
  demandOfMembership(sound && new Set(keys).size === 3 * n, 'has an invalid or repeated key')
  const { service, epoch } = parts
  const origin = `${service}/${epoch}-${hex(await sha256(text)).slice(0, 16)}`
  const cosigners = members.map((_, i) => verifierKey(`${origin}/r${i}`, '\x04', keys[3 * i + 1]))
  const replicas = await Promise.all(cosigners)
  return { origin, service, log: await logKey(origin), replicas, quorum }
}
