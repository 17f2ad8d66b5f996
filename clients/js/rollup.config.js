// Bundles src/ into byzantine.js and the three modules that it loads. Gateways serve all four.

import { relative, resolve } from 'node:path'
import { format, resolveConfig } from 'prettier'

const banner = `// A \`fetch\` that accepts only responses that a quorum of a Byzantine service's replicas signed.
//
// Generated from src/ by \`npm run build\`; do not edit. It has no dependencies, and loads
// byzantine-epochs.js from its own directory to follow a reconfigured service,
// byzantine-identity.js to sign requests, and byzantine-reads.js for unordered reads.
// Sections (§) and steps refer to docs/proof-format.md.
// Keys, hashes and field values are byte strings, as in \`atob\` and \`Headers\`: one character per byte.
//
// SPDX-License-Identifier: Apache-2.0
// @ts-self-types="./byzantine.d.ts"
`

const epochsBanner = `// Follows a Byzantine service from one epoch to the next. Keep it beside byzantine.js.
//
// Generated from src/ by \`npm run build\`; do not edit.
//
// SPDX-License-Identifier: Apache-2.0
// @ts-self-types="./byzantine-epochs.d.ts"
/* eslint no-unused-vars: ["error", { "args": "none" }] -- Tree shaking leaves some parameters. */
`

const identityBanner = `// Signs the requests of a client that has an \`identity\`. Keep it beside byzantine.js.
//
// Generated from src/ by \`npm run build\`; do not edit.
//
// SPDX-License-Identifier: Apache-2.0
/* eslint no-unused-vars: ["error", { "args": "none" }] -- Tree shaking leaves some parameters. */
`

const readsBanner = `// Asks for unordered reads, and verifies them. Keep it beside byzantine.js.
//
// Generated from src/ by \`npm run build\`; do not edit.
//
// SPDX-License-Identifier: Apache-2.0
// @ts-self-types="./byzantine-reads.d.ts"
/* eslint no-unused-vars: ["error", { "args": "none" }] -- Tree shaking leaves some parameters. */
`

/**
 * Labels each module, drops its type imports, and formats the bundle like the source.
 * @type {import('rollup').Plugin}
 */
const readable = {
  name: 'readable',
  transform(code, id) {
    const label = `// ---- ${relative('.', id).replaceAll('\\', '/')} ----`
    return `${label}\n${code.replace(/^\/\*\* @import .*\n/gm, '')}`
  },
  async renderChunk(code) {
    return format(code, { ...(await resolveConfig('byzantine.js')), parser: 'babel' })
  },
}

/**
 * @param {string} input
 * @param {string} name The bundle's file name.
 * @param {string} banner
 * @param {Record<string, string>} shared The bundle that provides each of these source files.
 * @returns {import('rollup').RollupOptions}
 */
function bundle(input, name, banner, shared) {
  /** @type {import('rollup').ResolveIdHook} */
  const resolveId = (source, importer) => {
    const path = relative('.', resolve(importer ?? '.', '..', source)).replaceAll('\\', '/')
    return importer && shared[path] ? { id: shared[path], external: true } : null
  }
  return {
    input,
    output: { format: 'es', banner, file: resolve(process.env.BUNDLES ?? '.', name) },
    plugins: [readable, { name: 'shared', resolveId }],
    makeAbsoluteExternalsRelative: false,
    // Import cycles and unresolved imports are only warnings by default.
    onwarn(warning) {
      throw new Error(warning.message)
    },
  }
}

const epochs = { 'src/epochs/index.js': './byzantine-epochs.js' }
const identity = { 'src/identity/index.js': './byzantine-identity.js' }
const reads = { 'src/reads/index.js': './byzantine-reads.js' }
const treeshake = { moduleSideEffects: false, manualPureFunctions: ['grammar', 'RegExp'] }

export default [
  {
    ...bundle('src/index.js', 'byzantine.js', banner, { ...epochs, ...identity, ...reads }),
    treeshake: false,
  },
  {
    ...bundle('src/epochs/index.js', 'byzantine-epochs.js', epochsBanner, {
      ...epochs,
      'src/error.js': './byzantine.js',
    }),
    treeshake,
  },
  {
    ...bundle('src/identity/index.js', 'byzantine-identity.js', identityBanner, {
      ...epochs,
      'src/error.js': './byzantine.js',
      'src/policy.js': './byzantine.js',
    }),
    treeshake,
  },
  {
    ...bundle('src/reads/index.js', 'byzantine-reads.js', readsBanner, {
      'src/error.js': './byzantine.js',
      'src/verify.js': './byzantine.js',
    }),
    treeshake,
  },
]
