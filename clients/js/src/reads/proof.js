// The proof of an unordered read (§17).

import { fromBase64, toUtf8 } from '../bytes.js'
import { isSigned, sha256Base64 } from '../crypto.js'
import { demand } from '../errors.js'
import { grammar, ORIGIN, wordsAfter } from '../grammar.js'
import { demandForm, MAX_PROOF_BYTES, parseExtra } from '../proof.js'
import { checkOrigin, checkQuorum } from '../signatures.js'

/** @import { Conditions } from '../../byzantine.js' */
/** @import { ParsedPolicy } from '../policy.js' */

/** @typedef {{ origin: string, leaf: string, block: string, lines: string[][] }} ReadProof */

const READ_PROOF = grammar(
  'byzantine-read/v1',
  `origin (${ORIGIN})`,
  'extra (.+)((?:\nsignature [1-9]?\\d [A-Za-z0-9+/]{85}[AQgw]==){1,15})',
)

/**
 * @param {string} text
 * @returns {ReadProof}
 */
export function parseReadProof(text) {
  const parts = text.length <= MAX_PROOF_BYTES && READ_PROOF.exec(text)
  demandForm(parts, 'text')
  return { origin: parts[1], ...parseExtra(parts[2]), lines: wordsAfter(parts[3]) }
}

/**
 * Returns the replicas that signed.
 * @param {ParsedPolicy} policy
 * @param {ReadProof} proof
 * @param {Conditions['onSignature']} [onSignature]
 * @returns {Promise<number[]>}
 */
export async function checkReadSignatures(policy, { origin, leaf, lines }, onSignature) {
  checkOrigin(policy, origin)
  const hash = await sha256Base64(toUtf8(`\0${leaf}`))
  const checks = lines.map(async ([, number, signature]) => {
    const replica = Number(number)
    // A line of an unknown replica cannot be checked. The quorum check below rejects it.
    if (!policy.replicas[replica]) return -1
    const statement = `byzantine-read/v1\n${origin}\n${hash}\n`
    const valid = await isSigned(policy.replicas[replica].key, fromBase64(signature), statement)
    onSignature?.({ replica, valid })
    demand(valid, 'E_SIGNATURE', `the signature of replica ${replica} is invalid`)
    return replica
  })
  return checkQuorum(policy, await Promise.all(checks))
}
