// Re-exports a part of byzantine.js, for code that imports it from here. Keep it beside that file.
//
// SPDX-License-Identifier: Apache-2.0
// @ts-self-types="./byzantine-reads.d.ts"

import { internal } from './byzantine.js'

export { verifyRead } from './byzantine.js'
export const { ask } = internal
