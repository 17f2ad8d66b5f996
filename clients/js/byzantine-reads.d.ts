import type { Certified, Conditions, Policy, Received } from './byzantine.js'

/**
 * Like `verify`, for a response with `Byzantine-Read-Proof`. `conditions.request` must be a GET
 * or HEAD with `Byzantine-Read: 1` and a key that was never sent before.
 */
export function verifyRead(
  policy: Policy,
  response: Received,
  conditions: Conditions,
): Promise<Certified>
