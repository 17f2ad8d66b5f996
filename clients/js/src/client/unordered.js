// Asks for unordered reads (§17).

import { ASKING, readProofs, SAFE, verifyRead } from '../reads/verify.js'
import { verify } from '../verify.js'

/** @import { Outgoing } from './context.js' */

/**
 * Makes a request ask for an unordered read, if it can be one. A caller's key may have been sent
 * before, and asks for that response.
 * @param {Outgoing} request
 * @returns {Outgoing}
 */
export function asUnorderedRead(request) {
  if (request.key || !SAFE.includes(request.method)) return request
  return {
    ...request,
    headers: [...request.headers, [ASKING, '1']],
    proofIn: (response) => readProofs(response)[0],
    verify: (policy, response, conditions = {}) =>
      (readProofs(response).length > 0 ? verifyRead : verify)(policy, response, conditions),
  }
}
