// Verification of an unordered read (§17).

import { demand } from '../errors.js'
import { valuesOf } from '../headers.js'
import { parseLeaf } from '../leaf.js'
import { proofOf } from '../proof.js'
import { checkLive } from '../signatures.js'
import { checkExchange, CURRENT } from '../verify.js'
import { checkReadSignatures, parseReadProof } from './proof.js'

/** @import { Certified, Conditions, Policy, Received } from '../../byzantine.js' */
/** @import { ParsedPolicy } from '../policy.js' */

export const ASKING = 'byzantine-read'
export const SAFE = ['GET', 'HEAD']

/** @type {(response: Received) => string[]} */
export const readProofs = ({ headers }) => valuesOf(headers, 'byzantine-read-proof')

/**
 * @param {Policy} policy
 * @param {Received} response
 * @param {Conditions} conditions
 * @returns {Promise<Certified>}
 */
export async function verifyRead(policy, response, conditions) {
  const { request, onSignature } = conditions
  const asked = request?.key && valuesOf(request.headers ?? [], ASKING).join() === '1'
  demand(asked && SAFE.includes(request.method), 'E_NO_PROOF', 'no unordered read was asked for')
  const text = conditions.proof ?? proofOf(readProofs(response))
  const [trusted, proof] = [/** @type {ParsedPolicy} */ (policy), parseReadProof(text)]
  const signers = await checkReadSignatures(trusted, proof, onSignature)
  checkLive(trusted)
  const leaf = parseLeaf(trusted, proof.leaf)
  return {
    unordered: true,
    proof: text,
    checkpoint: '',
    position: -1,
    path: [],
    signers,
    ...(await checkExchange(CURRENT, leaf, proof.block, response, conditions)),
  }
}
