// The public API. `npm run build` bundles it into ../byzantine.js.

import { livePolicy, policyAt, restore } from './client/following.js'
import { sign } from './client/signing.js'
import { asUnorderedRead } from './client/unordered.js'

export { createClient } from './client/client.js'
export { Epochs } from './epochs/epochs.js'
export { ByzantineError } from './errors.js'
export { parsePolicy } from './policy.js'
export { verifyRead } from './reads/verify.js'
export { verifySaved } from './saved.js'
export { verify } from './verify.js'

/** What byzantine-epochs.js, -identity.js and -reads.js export without declaring it. */
export const internal = { ask: asUnorderedRead, livePolicy, policyAt, restore, sign }
