// Parsing of proofs (§9, §10; steps 1 and 2).

import { fromBase64, fromBytes, fromUtf8, hexByte, toBytes, toUtf8, tryTo } from './bytes.js'
import { demand } from './errors.js'
import { DECIMAL, DIGEST, fits63Bits, grammar, isPrintable, linesOf, ORIGIN } from './grammar.js'
import { valuesOf } from './headers.js'

/** @import { Fields } from '../byzantine.js' */

/** @typedef {{ text: string, origin: string, size: bigint, root: string }} Checkpoint */

/** @typedef {{ name: string, id: string, bytes: string }} SignatureLine */

/**
 * @typedef {object} Proof
 * @property {string} text
 * @property {string} leaf
 * @property {string} block
 * @property {bigint} index
 * @property {string[]} path
 * @property {Checkpoint} checkpoint
 * @property {SignatureLine[]} signatures
 */

export const WELL_KNOWN = '/.well-known/byzantine'
export const PROOF_RELATION = 'rel="https://byzantine.dev/rel/proof"'

export const MAX_PROOF_BYTES = 160 * 1024
const MAX_HEADER_BYTES = 192 * 1024
const CHECKPOINT = grammar(`(${ORIGIN})`, `(${DECIMAL})`, `(${DIGEST})`)

const PROOF = grammar(
  'c2sp\\.org/tlog-proof@v1',
  'extra (?<extra>.+)',
  `index (?<index>${DECIMAL})`,
  `(?<path>(?:${DIGEST}\n){0,63})`,
  '(?<checkpoint>(?:.+\n){3})',
  '(?<signatures>.+(?:\n.+){0,15})',
)

/**
 * @param {unknown} condition
 * @param {string} part
 * @returns {asserts condition}
 */
export function demandForm(condition, part) {
  demand(condition, 'E_PROOF_FORMAT', `the proof's ${part} is malformed`)
}

/**
 * Returns the text of the proof in the `Byzantine-Proof` field.
 * @type {(headers: Fields) => string}
 */
export const proofIn = (headers) => proofOf(valuesOf(headers, 'byzantine-proof'))

/**
 * The same for the lines of a field.
 * @param {string[]} lines
 * @returns {string}
 */
export function proofOf([value, ...more]) {
  demand(value !== undefined, 'E_NO_PROOF', 'the response has no proof')
  demandForm(more.length === 0 && value.length <= MAX_HEADER_BYTES && isPrintable(value), 'header')
  const text = tryTo(() => decodeURIComponent(value.slice(2, -1))) ?? ''
  const escaped = fromBytes(toUtf8(text)).replace(/[^ !#$&-~]/g, (byte) => `%${hexByte(byte)}`)
  demandForm(value === `%"${escaped}"`, 'header')
  return text
}

/**
 * @param {string} text
 * @returns {Proof}
 */
export function parseProof(text) {
  const parts = toUtf8(text).length <= MAX_PROOF_BYTES && PROOF.exec(text)?.groups
  demandForm(parts && fits63Bits(parts.index), 'text')
  return {
    text,
    ...parseExtra(parts.extra),
    index: BigInt(parts.index),
    path: linesOf(parts.path).map(fromBase64),
    checkpoint: parseCheckpoint(parts.checkpoint),
    signatures: parts.signatures.split('\n').map(parseSignature),
  }
}

/**
 * @param {string} encoded
 * @returns {{ leaf: string, block: string }}
 */
export function parseExtra(encoded) {
  const extra = /^(.*?\n)\n(.*)$/s.exec(fromUtf8(toBytes(fromBase64(encoded))))
  demandForm(extra, '`extra`')
  return { leaf: extra[1], block: extra[2] }
}

/**
 * @param {string} text
 * @returns {Checkpoint}
 */
export function parseCheckpoint(text) {
  const [, origin, size, root] = CHECKPOINT.exec(text) ?? []
  demandForm(origin && fits63Bits(size), 'checkpoint')
  return { text, origin, size: BigInt(size), root: atob(root) }
}

/**
 * @param {string} line
 * @returns {SignatureLine}
 */
export function parseSignature(line) {
  const [, name, encoded] = /^\u2014 ([^\p{White_Space}+]+) (.+)$/u.exec(line) ?? []
  const bytes = fromBase64(encoded ?? '')
  demandForm(bytes.length > 4, 'signature line')
  return { name, id: bytes.slice(0, 4), bytes: bytes.slice(4) }
}
