// The public API. `npm run build` bundles it into ../byzantine.js.

export { ByzantineError } from './errors.js'
export { parsePolicy } from './policy.js'
export { verify, verifySaved } from './verify.js'
export { createClient } from './client/client.js'
