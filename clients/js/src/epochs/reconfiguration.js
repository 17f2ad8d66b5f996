// The proof that ends an epoch (§15).

import { fromBytes, toUtf8 } from '../bytes.js'
import { sha256Base64 } from '../crypto.js'
import { demand } from '../errors.js'
import { DECIMAL, DIGEST, fits63Bits, grammar } from '../grammar.js'
import { checkInclusion } from '../merkle.js'
import { parseProof } from '../proof.js'
import { checkSignatures } from '../signatures.js'
import { policyOfMembership } from './membership.js'
import { demandAccepted, recoveredOrigin } from './recovery.js'

/** @import { ParsedPolicy } from '../policy.js' */
/** @import { Proof } from '../proof.js' */

export const MAX_RECONFIGURATION_BYTES = 64 * 1024

const BATCH_LEAF = grammar(
  'byzantine-batch/v1',
  'service [a-z0-9.-]{1,253}',
  `seq (?<sequence>${DECIMAL})`,
  `time ${DECIMAL}`,
  `batch (?<batch>${DIGEST})`,
  `count ${DECIMAL} ${DECIMAL}`,
  `calls ${DECIMAL}`,
  `resolved(?: -|(?: ${DECIMAL}){1,1024})`,
)

/**
 * The epoch that an origin of `service` names.
 * @param {string} service
 * @param {string} origin
 * @returns {bigint | undefined}
 */
export function epochOf(service, origin) {
  const [, name, epoch] = new RegExp(`^([^/]*)/(${DECIMAL})-`).exec(origin) ?? []
  return name === service && fits63Bits(epoch) ? BigInt(epoch) : undefined
}

/**
 * The origin of the epoch that a proof claims to end.
 * @param {string} text
 * @returns {string}
 */
export function endedOrigin(text) {
  const proof = parseProof(text)
  return recoveredOrigin(proof) ?? proof.checkpoint.origin
}

/**
 * Returns the policy of the next epoch, if the proof ends that of `policy`.
 * @param {ParsedPolicy} policy
 * @param {string} text
 * @param {string[]} accepted The digests of the recovery records that may be followed.
 * @returns {Promise<ParsedPolicy>}
 */
export async function nextPolicy(policy, text, accepted) {
  demand(toUtf8(text).length <= MAX_RECONFIGURATION_BYTES, 'E_PROOF_FORMAT', 'it exceeds 64 KiB')
  const proof = parseProof(text)
  const leaf = BATCH_LEAF.exec(proof.leaf)?.groups
  demand(leaf && fits63Bits(leaf.sequence), 'E_LEAF', 'its leaf is not a batch leaf')
  const recovered = recoveredOrigin(proof)
  if (recovered === undefined) {
    await checkOrdered(policy, proof, leaf)
    return listedPolicy(policy, proof)
  }
  // The digest does not cover the note, whose origin could be the line that splits an epochs file.
  const isOwn = epochOf(policy.service, proof.checkpoint.origin) !== undefined
  demand(isOwn && recovered === policy.origin, 'E_ORIGIN', 'it is the record of another epoch')
  const next = await listedPolicy(policy, proof)
  await demandAccepted(proof, recovered, accepted)
  return next
}

/**
 * @param {ParsedPolicy} policy
 * @param {Proof} proof
 * @param {Record<string, string>} leaf
 */
async function checkOrdered(policy, proof, leaf) {
  // Unlike the proof of a response, it may have more than k cosignatures.
  const quorum = Math.max(policy.quorum, proof.signatures.length - 1)
  await checkSignatures({ ...policy, quorum }, proof)
  await checkInclusion(proof)
  demand(proof.index + 1n === proof.checkpoint.size, 'E_INCLUSION', 'its leaf is not the last one')
  const ordered = leaf.batch === (await batchDigest(BigInt(leaf.sequence), proof.block))
  demand(ordered, 'E_LEAF', 'its leaf does not order the configuration that it contains')
}

/**
 * The policy of the proof's membership, which must be the epoch after `policy`.
 * @param {ParsedPolicy} policy
 * @param {Proof} proof
 * @returns {Promise<ParsedPolicy>}
 */
async function listedPolicy(policy, proof) {
  const membership = /\n(byzantine-membership\/v1\n.*)/s.exec(proof.block)?.[1] ?? ''
  const next = await policyOfMembership(membership)
  const [before, after] = [policy, next].map(({ origin }) => epochOf(policy.service, origin))
  const follows = before !== undefined && after === before + 1n
  demand(follows, 'E_ORIGIN', 'its membership is not the next epoch of the same service')
  return next
}

/**
 * @param {bigint} sequence
 * @param {string} configuration
 * @returns {Promise<string>}
 */
function batchDigest(sequence, configuration) {
  const [tag, text] = ['byzantine-ordered/v2', fromBytes(toUtf8(configuration))]
  const little = (/** @type {string} */ bytes) => [...bytes].reverse().join('')
  const batch = `${little(encoded(sequence, 8))}\x03${little(encoded(text.length, 4))}${text}`
  return sha256Base64(encoded(tag.length, 8) + tag + encoded(batch.length, 8) + batch)
}

/**
 * @param {bigint | number} number
 * @param {number} length
 * @returns {string} That many bytes, big-endian.
 */
function encoded(number, length) {
  const view = new DataView(new ArrayBuffer(8))
  view.setBigUint64(0, BigInt(number))
  return fromBytes(view.buffer).slice(-length)
}
