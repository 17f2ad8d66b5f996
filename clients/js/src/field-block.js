// The block of certified header fields (§6; step 8).

import { fromBase64, toUtf8 } from './bytes.js'
import { sha256Base64 } from './crypto.js'
import { demand } from './errors.js'
import { ascends, DIGEST, grammar, isFieldValue, isPrintable, TOKEN, trim } from './grammar.js'

/** @import { Fields } from '../byzantine.js' */
/** @import { Format } from './format.js' */
/** @import { Leaf } from './leaf.js' */

/**
 * @typedef {object} FieldBlock
 * @property {string} digest The digest of the request fields that reached the app.
 * @property {string[]} listed Their names.
 * @property {string[]} dropped The request fields that the service is configured to drop.
 * @property {Fields} fields The certified response fields.
 */

const MAX_BLOCK_BYTES = 96 * 1024

const BLOCK = grammar(
  'byzantine-fields/v1',
  `request-fields (?<digest>${DIGEST})(?<listed>(?: ${TOKEN})*)`,
  `request-dropped(?<dropped>(?: ${TOKEN})*)(?<fields>(?:\n.+)*)`,
)

const FIELD = new RegExp(`^(${TOKEN})(;bs)?: ([ -~]*)$`)

/**
 * @param {unknown} condition
 * @returns {asserts condition}
 */
export function demandOfBlock(condition) {
  demand(condition, 'E_FIELDS', 'the field block is malformed')
}

/**
 * @template Block
 * @param {Leaf} leaf
 * @param {string} text
 * @param {Format<Block>} format
 * @returns {Promise<Block>}
 */
export async function checkBlock(leaf, text, format) {
  const certified = (await sha256Base64(toUtf8(text))) === leaf.fields
  demand(certified, 'E_FIELDS', 'the field block was altered after the replicas certified it')
  return format.parseBlock(text)
}

/**
 * @param {string} text
 * @returns {FieldBlock}
 */
export function parseBlock(text) {
  const parts = text.length <= MAX_BLOCK_BYTES && BLOCK.exec(text)?.groups
  demandOfBlock(parts)
  const [listed, dropped] = [parts.listed, parts.dropped].map((names) => names.split(' ').slice(1))
  demandOfBlock(ascends(listed) && ascends(dropped))
  return { digest: parts.digest, listed, dropped, fields: parseFields(parts.fields) }
}

/**
 * Parses field lines, each of which follows a line feed.
 * @param {string} text
 * @returns {Fields}
 */
export function parseFields(text) {
  const fields = text.split('\n').slice(1).map(parseField)
  demandOfBlock(fields.every(([name], i) => i === 0 || fields[i - 1][0] <= name))
  return fields
}

/**
 * @param {string} line
 * @returns {Fields[number]}
 */
function parseField(line) {
  const [, name, binary, text] = FIELD.exec(line) ?? []
  const value = binary ? fromBase64(text) : text
  demandOfBlock(name && value === trim(value) && isFieldValue(value))
  demandOfBlock(!binary || !isPrintable(value))
  return [name, value]
}
