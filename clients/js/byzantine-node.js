// Stores a client's reconfiguration proofs beside its policy file, in Node, Deno and Bun.
//
// SPDX-License-Identifier: Apache-2.0
// @ts-self-types="./byzantine-node.d.ts"

import { existsSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { emitWarning } from 'node:process'

const MAX_FILE_BYTES = 64 * 2 ** 20

/** @type {typeof import('./byzantine-node.d.ts').policyFile} */
export function policyFile(path, epochsPath = `${path}.epochs`) {
  const file = resolve(epochsPath)
  let warned = false
  /** @param {string} text */
  function onEpochs(text) {
    try {
      store(file, text)
    } catch (error) {
      const effect = "the next run starts from the policy's epoch again. Name a writable file"
      if (!warned) emitWarning(`cannot write ${file} (${error}), so ${effect}`)
      warned = true
    }
  }
  return { policy: readFileSync(path), epochs: read(file), onEpochs }
}

/**
 * @param {string} file
 * @returns {string}
 */
function read(file) {
  if (!existsSync(file)) return ''
  const stats = statSync(file)
  if (stats.isFile() && stats.size <= MAX_FILE_BYTES) return readFileSync(file, 'utf8')
  throw new TypeError(`${file} is not an epochs file of at most 64 MiB. Check the path`)
}

/**
 * Replaces the file atomically, unless another process has already stored the last proof.
 * @param {string} file
 * @param {string} text
 */
function store(file, text) {
  // Not its origin: a recovery record may have the checkpoint of the proof before it.
  const lastExtra = text.match(/\nextra .+/g)?.at(-1) ?? ''
  if (read(file).includes(lastExtra)) return
  const temporary = `${file}.${crypto.randomUUID()}`
  try {
    writeFileSync(temporary, text, { flag: 'wx', flush: true })
    renameSync(temporary, file)
  } finally {
    rmSync(temporary, { force: true })
  }
}
