// The response leaf (§7; step 6).

import { hex } from './bytes.js'
import { sha256 } from './crypto.js'
import { demand } from './errors.js'
import { DECIMAL, DIGEST, fits63Bits, grammar } from './grammar.js'
import { PROOF_RELATION, WELL_KNOWN } from './proof.js'

/** @import { ParsedPolicy } from './policy.js' */

/**
 * The named groups of a leaf's pattern, and its whole `text`.
 * @typedef {Record<string, string>} Leaf
 */

const LEAF = grammar(
  'byzantine-response/v1',
  'service (?<service>[a-z0-9.-]{1,253})',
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
  const leaf = LEAF.exec(text)?.groups
  const fits = leaf && [leaf.sequence, leaf.time, leaf.until, leaf.length].every(fits63Bits)
  const legacy = text.startsWith('byzantine-response/v1\norigin ')
  demand(!legacy, 'E_LEAF', 'the legacy format is accepted from saved files only')
  demand(fits && Number(leaf.index) < 2 ** 32, 'E_LEAF', 'the leaf is not a response leaf')
  demand(
    leaf.service === policy.service,
    'E_LEAF',
    `the leaf is for another service, ${leaf.service}`,
  )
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
