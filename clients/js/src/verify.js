// Verification: all steps in their order (§11).

import { demand } from './errors.js'
import { checkBlock, parseBlock } from './field-block.js'
import { LEGACY_LEAF, parseLeaf, proofLink } from './leaf.js'
import { LEGACY } from './legacy.js'
import { checkContinuity, checkInclusion } from './merkle.js'
import { parseProof, proofIn } from './proof.js'
import { baseFields, checkRequest, checkRequestFields } from './request.js'
import { checkAge, checkBody, checkFields, checkStatus } from './response.js'
import { checkSignatures } from './signatures.js'

/** @type {Format} */
const CURRENT = {
  parseLeaf,
  parseBlock,
  baseFields,
  checkRequestFields,
  proofLink,
  facts: (leaf) => ({ untilMs: Number(leaf.until) }),
}

export async function verify(policy, response, conditions = {}) {
  return verifyIn(() => CURRENT, policy, response, conditions)
}

/** @type {import('./byzantine.js').verifySaved} */
export async function verifySaved(policy, response, conditions = {}) {
  const formatOf = (leaf) => (LEGACY_LEAF.test(leaf) ? LEGACY : CURRENT)
  return { legacy: false, ...(await verifyIn(formatOf, policy, response, conditions)) }
}

/**
 * @param {(leaf: string) => Format} formatOf
 * @param {import('./byzantine.js').Policy} policy
 * @param {import('./byzantine.js').Received} response
 * @param {import('./byzantine.js').Conditions} conditions
 * @returns {Promise<object>}
 */
async function verifyIn(formatOf, policy, response, conditions) {
  const { request, redirected, seen, onSignature } = conditions
  const proof = parseProof(conditions.proof ?? proofIn(response.headers))
  const signers = await checkSignatures(policy, proof, onSignature)
  const format = formatOf(proof.leaf)
  const leaf = format.parseLeaf(policy, proof.leaf)
  const path = await checkInclusion(proof)
  const block = await checkBlock(leaf, proof.block, format)
  demand(!redirected, 'E_REDIRECTED', 'the response came from another URL than the one asked')
  const unchecked = request ? await checkRequest(request, response, leaf, block, format) : []
  checkStatus(leaf, response)
  await checkFields(leaf, block, response, format)
  const body = await checkBody(leaf, response)
  checkAge(leaf, conditions)
  if (seen) await checkContinuity(proof.checkpoint, seen)
  const freshness = request ? (request.key ? 'own-key' : 'gateway-key') : 'unbound'
  return {
    ...factsOf(proof, leaf),
    ...format.facts(leaf, block),
    fields: block.fields,
    body,
    path,
    signers,
    freshness,
    unchecked,
  }
}

function factsOf(proof, leaf) {
  return {
    proof: proof.text,
    checkpoint: proof.checkpoint.text,
    position: Number(proof.index),
    leaf: leaf.text,
    kind: leaf.kind,
    status: Number(leaf.status),
    sequence: Number(leaf.sequence),
    index: Number(leaf.index),
    timeMs: Number(leaf.time),
  }
}
