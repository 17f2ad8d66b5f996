// Unordered reads (§17). `npm run build` bundles it into ../../byzantine-reads.js.

import { demand } from '../errors.js'
import { checkBlock, parseBlock } from '../field-block.js'
import { valuesOf } from '../headers.js'
import { parseLeaf, proofLink } from '../leaf.js'
import { proofIn } from '../proof.js'
import { baseFields, checkRequest, checkRequestFields } from '../request.js'
import { checkAge, checkBody, checkFields, checkStatus } from '../response.js'
import { verify } from '../verify.js'
import { checkReadSignatures, parseReadProof } from './proof.js'

/** @import { Certified, Conditions, Fields, Policy, Received } from '../../byzantine.js' */
/** @import { Outgoing } from '../client/exchange.js' */
/** @import { ParsedPolicy } from '../policy.js' */

const ASKING = 'byzantine-read'
const SAFE = ['GET', 'HEAD']
const FORMAT = {
  parseLeaf,
  parseBlock,
  baseFields,
  checkRequestFields,
  proofLink,
  facts: () => ({}),
}

/** @type {(response: Received) => string[]} */
const readProofs = ({ headers }) => valuesOf(headers, 'byzantine-read-proof')

/**
 * Makes a request ask for an unordered read, if it can be one. A caller's key may have been sent
 * before, and asks for that response.
 * @param {Outgoing} request
 * @returns {Outgoing}
 */
export function ask(request) {
  if (request.key || !SAFE.includes(request.method)) return request
  return {
    ...request,
    headers: [...request.headers, [ASKING, '1']],
    proofIn: (response) => readProofs(response)[0],
    verify: (policy, response, conditions = {}) =>
      (readProofs(response).length > 0 ? verifyRead : verify)(policy, response, conditions),
  }
}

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
  const block = await checkBlock(leaf, proof.block, FORMAT)
  demand(!redirected, 'E_REDIRECTED', 'the response is from a URL other than the requested one')
  const unchecked = await checkRequest(request, response, leaf, block, FORMAT)
  checkStatus(leaf, response)
  await checkFields(leaf, block, response, FORMAT)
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
