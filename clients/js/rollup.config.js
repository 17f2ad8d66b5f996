// Bundles src/ into byzantine.js.

import { readdirSync } from 'node:fs'
import { relative, resolve } from 'node:path'
import { format, resolveConfig } from 'prettier'
import { forbidCycles } from './cycles.js'

const banner = `// A \`fetch\` that accepts only responses that a quorum of a Byzantine service's replicas signed.
//
// Generated from src/ by \`npm run build\`; do not edit. It has no dependencies.
// Sections (§) and steps refer to docs/proof-format.md.
// Keys, hashes and field values are byte strings, as in \`atob\` and \`Headers\`: one character per byte.
//
// SPDX-License-Identifier: Apache-2.0
// @ts-self-types="./byzantine.d.ts"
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

/** The package's files, except the bundle, which may be out of date. */
const packaged = readdirSync('.').filter((name) => /^byzantine.+\.[jt]s$/.test(name))

/** @type {import('rollup').RollupOptions} */
export default {
  input: 'src/index.js',
  output: { format: 'es', banner, file: resolve(process.env.BUNDLES ?? '.', 'byzantine.js') },
  plugins: [forbidCycles(['src', 'page', '../../examples/bank/page'], packaged), readable],
  treeshake: false,
  // Import cycles and unresolved imports are only warnings by default.
  onwarn(warning) {
    throw new Error(warning.message)
  },
}
