// Verification: all steps in their order (§11).

import { demand } from './errors.js'
import { checkBlock, parseBlock } from './field-block.js'
import { parseLeaf, proofLink } from './leaf.js'
import { checkContinuity, checkInclusion } from './merkle.js'
import { parseProof, proofIn } from './proof.js'
import { baseFields, checkRequest, checkRequestFields } from './request.js'
import { checkAge, checkBody, checkFields, checkStatus } from './response.js'
import { checkLive, checkSignatures } from './signatures.js'

/** @import { Certified, Conditions, Policy, Received } from '../byzantine.js' */
/** @import { FieldBlock } from './field-block.js' */
/** @import { Format } from './format.js' */
/** @import { Leaf } from './leaf.js' */
/** @import { ParsedPolicy } from './policy.js' */

/** @typedef {Pick<Certified, 'kind' | 'untilMs'>} CurrentFacts */

/** @type {Format<FieldBlock, CurrentFacts>} */
export const CURRENT = {
  parseLeaf,
  parseBlock,
  baseFields,
  checkRequestFields,
  proofLink,
  facts: ({ kind, until }) => ({
    kind: /** @type {CurrentFacts['kind']} */ (kind),
    untilMs: Number(until),
  }),
}

/**
 * @param {Policy} policy
 * @param {Received} response
 * @param {Conditions} [conditions]
 * @returns {Promise<Certified>}
 */
export async function verify(policy, response, conditions = {}) {
  return verifyIn(() => CURRENT, /** @type {ParsedPolicy} */ (policy), response, conditions)
}

/**
 * The length of the body that a quorum certified in a proof, whichever request it is for.
 * @param {Policy} policy
 * @param {string} text
 * @returns {Promise<number>}
 */
export async function certifiedLength(policy, text) {
  const [trusted, proof] = [/** @type {ParsedPolicy} */ (policy), parseProof(text)]
  await checkSignatures(trusted, proof)
  const leaf = parseLeaf(trusted, proof.leaf)
  await checkInclusion(proof)
  return Number(leaf.length)
}

/**
 * @template {object} Facts
 * @param {(leaf: string) => Format<any, Facts>} formatOf
 * @param {ParsedPolicy} policy
 * @param {Received} response
 * @param {Conditions} conditions
 * @returns {Promise<Omit<Certified, keyof CurrentFacts> & Facts>}
 */
export async function verifyIn(formatOf, policy, response, conditions) {
  const { request, seen, onSignature } = conditions
  const proof = parseProof(conditions.proof ?? proofIn(response.headers))
  const signers = await checkSignatures(policy, proof, onSignature)
  if (request) checkLive(policy)
  const format = formatOf(proof.leaf)
  const leaf = format.parseLeaf(policy, proof.leaf)
  const path = await checkInclusion(proof)
  const exchanged = await checkExchange(format, leaf, proof.block, response, conditions)
  if (seen) await checkContinuity(proof.checkpoint, seen)
  return {
    proof: proof.text,
    checkpoint: proof.checkpoint.text,
    position: Number(proof.index),
    path,
    signers,
    ...exchanged,
  }
}

/**
 * Steps 8 to 15, which compare request and response with a leaf that a quorum has signed.
 * @template {object} Facts
 * @param {Format<any, Facts>} format
 * @param {Leaf} leaf
 * @param {string} text The field block.
 * @param {Received} response
 * @param {Conditions} conditions
 */
export async function checkExchange(format, leaf, text, response, conditions) {
  const { request, redirected } = conditions
  const block = await checkBlock(leaf, text, format)
  demand(!redirected, 'E_REDIRECTED', 'the response is from a URL other than the requested one')
  const unchecked = request ? await checkRequest(request, response, leaf, block, format) : []
  checkStatus(leaf, response)
  await checkFields(leaf, block, response, format)
  const body = await checkBody(leaf, response)
  checkAge(leaf, conditions)
  /** @type {Certified['freshness']} */
  const freshness = request ? (request.key ? 'own-key' : 'gateway-key') : 'unbound'
  return {
    leaf: leaf.text,
    status: Number(leaf.status),
    sequence: Number(leaf.sequence),
    index: Number(leaf.index),
    timeMs: Number(leaf.time),
    ...format.facts(leaf, block),
    fields: block.fields,
    body,
    freshness,
    unchecked,
  }
}
