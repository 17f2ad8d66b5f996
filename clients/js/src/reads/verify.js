// Verification of an unordered read (§17).

import { demand } from '../errors.js'
import { checkBlock } from '../field-block.js'
import { valuesOf } from '../headers.js'
import { parseLeaf } from '../leaf.js'
import { proofIn } from '../proof.js'
import { checkRequest } from '../request.js'
import { checkAge, checkBody, checkFields, checkStatus } from '../response.js'
import { CURRENT } from '../verify.js'
import { checkReadSignatures, parseReadProof } from './proof.js'

/** @import { Certified, Conditions, Fields, Policy, Received } from '../../byzantine.js' */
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
  const { request, redirected, onSignature } = conditions
  const asked = request?.key && valuesOf(request.headers ?? [], ASKING).join() === '1'
  demand(asked && SAFE.includes(request.method), 'E_NO_PROOF', 'no unordered read was asked for')
  /** @type {Fields} */
  const renamed = readProofs(response).map((value) => ['byzantine-proof', value])
  const text = conditions.proof ?? proofIn(renamed)
  const [trusted, proof] = [/** @type {ParsedPolicy} */ (policy), parseReadProof(text)]
  const signers = await checkReadSignatures(trusted, proof, onSignature)
  const leaf = parseLeaf(trusted, proof.leaf)
  const block = await checkBlock(leaf, proof.block, CURRENT)
  demand(!redirected, 'E_REDIRECTED', 'the response is from a URL other than the requested one')
  const unchecked = await checkRequest(request, response, leaf, block, CURRENT)
  checkStatus(leaf, response)
  await checkFields(leaf, block, response, CURRENT)
  const body = await checkBody(leaf, response)
  checkAge(leaf, conditions)
  return {
    unordered: true,
    proof: text,
    checkpoint: '',
    position: -1,
    path: [],
    leaf: leaf.text,
    status: Number(leaf.status),
    sequence: Number(leaf.sequence),
    index: Number(leaf.index),
    timeMs: Number(leaf.time),
    untilMs: Number(leaf.until),
    kind: /** @type {Certified['kind']} */ (leaf.kind),
    fields: block.fields,
    body,
    signers,
    freshness: 'own-key',
    unchecked,
  }
}
