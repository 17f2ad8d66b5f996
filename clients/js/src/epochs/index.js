// The second module. `npm run build` bundles it into ../../byzantine-epochs.js.

export { Epochs } from './epochs.js'
export { livePolicy, policyAt, restore } from './following.js'
