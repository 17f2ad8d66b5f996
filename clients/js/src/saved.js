// Verification of a saved response, which may have the legacy format (§14).

import { LEGACY, LEGACY_LEAF } from './legacy.js'
import { CURRENT, verifyIn } from './verify.js'

/** @import { Certified, CertifiedLegacy, Conditions, Policy, Received } from '../byzantine.js' */
/** @import { Format } from './format.js' */
/** @import { LegacyFacts } from './legacy.js' */
/** @import { ParsedPolicy } from './policy.js' */
/** @import { CurrentFacts } from './verify.js' */

/**
 * @param {Policy} policy
 * @param {Received} response
 * @param {Conditions} [conditions]
 * @returns {Promise<(Certified & { legacy: false }) | CertifiedLegacy>}
 */
export async function verifySaved(policy, response, conditions = {}) {
  /** @type {(leaf: string) => Format<any, CurrentFacts | LegacyFacts>} */
  const formatOf = (leaf) => (LEGACY_LEAF.test(leaf) ? LEGACY : CURRENT)
  // A saved response may be of an epoch that has ended.
  const timeless = /** @type {ParsedPolicy} */ ({ ...policy, endedEpochs: undefined })
  const certified = await verifyIn(formatOf, timeless, response, conditions)
  return 'legacy' in certified ? certified : { legacy: false, ...certified }
}
