// Decoding of a policy as editors, Git and Windows save it (§4).

import { toUtf8, tryTo } from './bytes.js'
import { demand } from './errors.js'
import { DECIMAL, fits63Bits, trim } from './grammar.js'

const MAX_POLICY_BYTES = 64 * 1024
const PASS_CONTENTS = "Pass the policy's text as a string, or the file's contents as bytes"

/**
 * @param {unknown} condition
 * @param {string} problem
 * @param {string} [remedy]
 * @returns {asserts condition}
 */
export function demandOfPolicy(
  condition,
  problem,
  remedy = 'Get it again from whoever operates the service',
) {
  demand(condition, 'E_POLICY', `the policy ${problem}. ${remedy}`)
}

/**
 * Returns the lines that are neither blank nor comments, with single spaces between their words,
 * the digests of the recoveries that the comments accept, and the epochs that they say have ended.
 * @param {unknown} input
 * @returns {{ statements: string[], recoveries: string[], endedEpochs: bigint[] }}
 */
export function readPolicy(input) {
  demandOfPolicy(input != null, 'is missing', PASS_CONTENTS)
  const isFile = ArrayBuffer.isView(input)
  demandOfPolicy(isFile || typeof input === 'string', 'is not a string', PASS_CONTENTS)
  const text = isFile ? decodePolicy(input) : input.replace(/^\ufeff/, '')
  demandOfPolicy(toUtf8(text).length <= MAX_POLICY_BYTES, 'is larger than 64 KiB')
  demandOfPolicy(!text.includes('\0'), 'has NUL bytes and is probably UTF-16', 'Save it as UTF-8')
  demandOfPolicy(/[^ \t\n\f\r]/.test(text), 'is empty')
  const lines = text.split(/\r\n?|\n/).map((line) => trim(line).replace(/[ \t]+/g, ' '))
  const statements = lines.flatMap(statementIn)
  const mayBePath = !/[\r\n]|^(log |#)/.test(text)
  demandOfPolicy(!mayBePath, 'is a single line, perhaps a path', PASS_CONTENTS)
  /** @param {string} pattern */
  const comments = (pattern) => lines.flatMap((line) => line.match(`^# ${pattern}$`)?.[1] ?? [])
  return {
    statements,
    recoveries: comments('accept-recovery ([0-9a-f]{64})'),
    endedEpochs: comments(`recovery-ended-epoch (${DECIMAL})`).filter(fits63Bits).map(BigInt),
  }
}

/**
 * @param {ArrayBufferView} view
 * @returns {string}
 */
function decodePolicy(view) {
  const bytes = new Uint8Array(view.buffer, view.byteOffset, view.byteLength)
  const encoding = { 0xfffe: 'UTF-16LE', 0xfeff: 'UTF-16BE' }[bytes[0] * 256 + bytes[1]] ?? 'UTF-8'
  const text = tryTo(() => new TextDecoder(encoding, { fatal: true }).decode(bytes))
  demandOfPolicy(text !== undefined, `is not valid ${encoding}`, 'Save it as UTF-8')
  return text
}

/**
 * @param {string} statement
 * @param {number} index
 * @returns {string[]} One statement, or none.
 */
function statementIn(statement, index) {
  if (!statement || statement.startsWith('#')) return []
  const foreign = /\P{ASCII}/u.exec(statement)?.[0].codePointAt(0)
  const name = `U+${foreign?.toString(16).toUpperCase().padStart(4, '0')}`
  demandOfPolicy(!foreign, `has the non-ASCII character ${name} on line ${index + 1}`, 'Retype it')
  return [statement]
}
