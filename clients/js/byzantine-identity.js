// Re-exports a part of byzantine.js, for code that imports it from here. Keep it beside that file.
//
// SPDX-License-Identifier: Apache-2.0

import { internal } from './byzantine.js'

export const { sign } = internal
