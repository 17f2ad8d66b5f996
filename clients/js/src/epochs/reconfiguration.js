// The proof that ends an epoch (§15).

import { fromBytes, toUtf8 } from '../bytes.js'
import { sha256Base64 } from '../crypto.js'
import { demand } from '../errors.js'
import { ascends, DECIMAL, DIGEST, grammar, SERVICE } from '../grammar.js'
import { readLeaf } from '../leaf.js'
import { checkInclusion } from '../merkle.js'
import { epochOf } from '../policy.js'
import { parseProof } from '../proof.js'
import { checkLive, checkSignatures } from '../signatures.js'
import { policyOfMembership } from './membership.js'
import { demandAccepted, recoveredOrigin } from './recovery.js'

/** @import { ParsedPolicy } from '../policy.js' */
/** @import { Proof } from '../proof.js' */

export const MAX_RECONFIGURATION_BYTES = 64 * 1024

const BATCH_LEAF = grammar(
  'byzantine-batch/v1',
  `service ${SERVICE}`,
  `seq (?<sequence>${DECIMAL})`,
  `time ${DECIMAL}`,
  `batch (?<batch>${DIGEST})`,
  `count (?<leaves>${DECIMAL}) (?<duplicates>${DECIMAL})`,
  `calls ${DECIMAL}`,
  `resolved(?: -|(?<resolved>(?: ${DECIMAL}){1,1024}))`,
)

/**
 * Checks all of the form: nothing else protects the leaf of a record, or a skipped proof.
 * @param {string} text
 * @returns {{ proof: Proof, leaf: Record<string, string>, recovered?: string }}
 */
function parseEnd(text) {
  demand(toUtf8(text).length <= MAX_RECONFIGURATION_BYTES, 'E_PROOF_FORMAT', 'it exceeds 64 KiB')
  const proof = parseProof(text)
  const leaf = readLeaf(
    BATCH_LEAF,
    proof.leaf,
    'batch',
    ({ leaves, duplicates, resolved = '' }) =>
      [leaves, duplicates].every((it) => Number(it) < 2 ** 32) &&
      ascends(resolved.split(' ').slice(1).map(BigInt)),
  )
  return { proof, leaf, recovered: recoveredOrigin(proof) }
}

/**
 * The origin of the epoch that a proof claims to end.
 * @param {string} text
 * @returns {string}
 */
export function endedOrigin(text) {
  const { proof, recovered } = parseEnd(text)
  return recovered ?? proof.checkpoint.origin
}

/**
 * Returns the policy of the next epoch, if the proof ends that of `policy`.
 * @param {ParsedPolicy} policy
 * @param {string} text
 * @returns {Promise<ParsedPolicy>}
 */
export async function nextPolicy(policy, text) {
  const { proof, leaf, recovered } = parseEnd(text)
  if (!recovered) {
    // Lost members that run again can order a reconfiguration, too.
    if (policy.endedEpochs?.some((it) => it === epochOf(policy))) checkLive(policy)
    await checkOrdered(policy, proof, leaf)
    return listedPolicy(policy, proof)
  }
  // The digest does not cover the note, whose origin could be the line that splits an epochs file.
  const isOwn = epochOf(policy, proof.checkpoint.origin) !== undefined
  demand(isOwn && recovered === policy.origin, 'E_ORIGIN', 'it is the record of another epoch')
  const next = await listedPolicy(policy, proof)
  await demandAccepted(proof, policy)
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
  const [before, after] = [epochOf(policy), epochOf(policy, next.origin)]
  const follows = before !== undefined && after === before + 1n
  demand(follows, 'E_ORIGIN', 'its membership is not the next epoch of the same service')
  // What the comments of the trusted policy say holds in all later epochs.
  return { ...policy, ...next }
}

/**
 * @param {bigint} sequence
 * @param {string} configuration
 * @returns {Promise<string>}
 */
function batchDigest(sequence, configuration) {
  const [tag, text] = ['byzantine-ordered/v2', fromBytes(toUtf8(configuration))]
  const batch = `${encoded(sequence, true)}\x03${encoded(text.length, true).slice(0, 4)}${text}`
  return sha256Base64(encoded(tag.length) + tag + encoded(batch.length) + batch)
}

/**
 * @param {bigint | number} number
 * @param {boolean} [littleEndian]
 * @returns {string} Eight bytes.
 */
function encoded(number, littleEndian) {
  const view = new DataView(new ArrayBuffer(8))
  view.setBigUint64(0, BigInt(number), littleEndian)
  return fromBytes(view.buffer)
}
