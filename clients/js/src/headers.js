// Lookup in a list of header fields.

import { trim } from './grammar.js'

/** @import { Fields } from '../byzantine.js' */

/**
 * @param {Fields} fields
 * @param {string} name
 * @returns {string[]}
 */
export function valuesOf(fields, name) {
  return fields.filter(([other]) => other.toLowerCase() === name).map(([, value]) => trim(value))
}

/**
 * Returns the members of a field that is a list of tokens.
 * @param {Fields} fields
 * @param {string} name
 * @returns {string[]}
 */
export function membersOf(fields, name) {
  return valuesOf(fields, name).flatMap((value) => value.toLowerCase().split(',').map(trim))
}
