// The checkpoint's signatures (steps 3 to 5).

import { bigEndian } from './bytes.js'
import { isSigned } from './crypto.js'
import { demand } from './errors.js'
import { ascends, fits63Bits } from './grammar.js'
import { epochOf } from './policy.js'

/** @import { Conditions } from '../byzantine.js' */
/** @import { ParsedPolicy, VerifierKey } from './policy.js' */
/** @import { Checkpoint, Proof, SignatureLine } from './proof.js' */

/** @type {(line: SignatureLine, key: VerifierKey) => boolean} */
export const belongsTo = (line, key) => line.name === key.name && line.id === key.id

/**
 * Returns the replicas that signed.
 * @param {ParsedPolicy} policy
 * @param {Proof} proof
 * @param {Conditions['onSignature']} [onSignature]
 * @returns {Promise<number[]>}
 */
export async function checkSignatures(
  policy,
  { checkpoint, signatures: [log, ...lines] },
  onSignature,
) {
  checkOrigin(policy, checkpoint.origin)
  const signers = lines.map((line) => policy.replicas.findIndex((key) => belongsTo(line, key)))
  const cosigned = signers.map(async (replica, i) => {
    // A line with an unknown key cannot be checked. The quorum check below rejects it.
    if (replica < 0) return true
    const valid = await isCosigned(policy.replicas[replica].key, lines[i].bytes, checkpoint)
    onSignature?.({ replica, valid })
    return valid
  })
  const logged = belongsTo(log, policy.log) && isSigned(policy.log.key, log.bytes, checkpoint.text)
  const invalid = (await Promise.all([logged, ...cosigned])).indexOf(false)
  const whose = invalid === 0 ? 'the log' : `replica ${signers[invalid - 1]}`
  demand(invalid < 0, 'E_SIGNATURE', `the signature of ${whose} is invalid`)
  return checkQuorum(policy, signers)
}

/**
 * @param {ParsedPolicy} policy
 * @param {string} origin
 */
export function checkOrigin(policy, origin) {
  const foreign = `the proof is for ${origin}, but the policy is for ${policy.origin}`
  demand(origin === policy.origin, 'E_ORIGIN', foreign)
}

/**
 * The lost members of an epoch can run again, and certify writes that the service never sees.
 * @param {ParsedPolicy} policy
 */
export function checkLive(policy) {
  const ended = policy.endedEpochs?.some((it) => it >= (epochOf(policy) ?? Infinity))
  demand(!ended, 'E_EPOCH', `the policy says that a recovery ended ${policy.origin}`)
}

/**
 * @param {ParsedPolicy} policy
 * @param {number[]} signers -1 stands for an unknown one.
 * @returns {number[]}
 */
export function checkQuorum(policy, signers) {
  const enough = signers.length === policy.quorum && ascends([-1, ...signers])
  demand(
    enough,
    'E_QUORUM',
    `expected signatures of exactly ${policy.quorum} known replicas, in order`,
  )
  return signers
}

/**
 * @param {CryptoKey} key
 * @param {string} bytes
 * @param {Checkpoint} checkpoint
 * @returns {Promise<boolean>}
 */
export async function isCosigned(key, bytes, checkpoint) {
  const time = bigEndian(bytes.slice(0, 8))
  const message = `cosignature/v1\ntime ${time}\n${checkpoint.text}`
  return fits63Bits(time) && isSigned(key, bytes.slice(8), message)
}
