// The response leaf (§7; step 6).

import { hex } from './bytes.js'
import { sha256 } from './crypto.js'
import { demand } from './errors.js'
import { DECIMAL, DIGEST, fits63Bits, grammar, SERVICE } from './grammar.js'
import { PROOF_RELATION, WELL_KNOWN } from './proof.js'

/** @import { ParsedPolicy } from './policy.js' */

/**
 * The named groups of a leaf's pattern, and its whole `text`.
 * @typedef {Record<string, string>} Leaf
 */

const LEAF = grammar(
  'byzantine-response/v1',
  `service (?<service>${SERVICE})`,
  `seq (?<sequence>${DECIMAL}) (?<index>${DECIMAL})`,
  `time (?<time>${DECIMAL})`,
  'kind (?<kind>app|verdict|reused|late)',
  `key (?<key>${DIGEST})`,
  `id ${DIGEST}`,
  `until (?<until>${DECIMAL})`,
  `request (?<request>${DIGEST})`,
  'status (?<status>[2-9]\\d\\d)',
  `fields (?<fields>${DIGEST})`,
  `content (?<length>${DECIMAL}) (?<content>${DIGEST})`,
  `state (?:${DIGEST}|-)`,
)

/**
 * @param {ParsedPolicy} policy
 * @param {string} text
 * @returns {Leaf}
 */
export function parseLeaf(policy, text) {
  const legacy = text.startsWith('byzantine-response/v1\norigin ')
  demand(!legacy, 'E_LEAF', 'the legacy format is accepted from saved files only')
  return readResponseLeaf(LEAF, policy, 'service', text)
}

/**
 * Reads a response leaf of either format, which has the policy's service or its origin.
 * @param {RegExp} pattern
 * @param {ParsedPolicy} policy
 * @param {'service' | 'origin'} name
 * @param {string} text
 * @returns {Leaf}
 */
export function readResponseLeaf(pattern, policy, name, text) {
  const leaf = readLeaf(pattern, text, 'response', ({ index }) => Number(index) < 2 ** 32)
  demand(leaf[name] === policy[name], 'E_LEAF', `the leaf is for another ${name}, ${leaf[name]}`)
  return leaf
}

/**
 * Reads a leaf of any kind. All numbers in it must fit into 63 bits.
 * @param {RegExp} pattern
 * @param {string} text
 * @param {string} kind
 * @param {(leaf: Leaf) => boolean} isValid What the pattern cannot express.
 * @returns {Leaf}
 */
export function readLeaf(pattern, text, kind, isValid) {
  const leaf = pattern.exec(text)?.groups
  const fits = leaf && text.match(/(?<= )\d+(?=\s)/g)?.every(fits63Bits)
  demand(fits && isValid(leaf), 'E_LEAF', `the leaf is not a ${kind} leaf`)
  return { ...leaf, text }
}

/**
 * Returns the `Link` value that a gateway may send in place of the proof.
 * @param {Leaf} leaf
 * @returns {Promise<string>}
 */
export async function proofLink({ key, text }) {
  return `<${WELL_KNOWN}/proof/${hex(atob(key))}/${hex(await sha256(text))}>; ${PROOF_RELATION}`
}
