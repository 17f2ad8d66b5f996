// The error class, and helpers that throw and copy errors.

/** @import { ByzantineError as Declared } from '../byzantine.js' */

/** @typedef {Declared['code']} Code */

/**
 * The optional properties of an error.
 * @typedef {Omit<Declared, 'code' | keyof Error> & { cause?: unknown, retryAfterMs?: number }} Details
 */

/** Declares the details without class fields, which would put all of them on every error. */
const DetailedError = /** @type {new (message: string) => Error & Details} */ (Error)

export class ByzantineError extends DetailedError {
  name = 'ByzantineError'

  /**
   * @param {Code} code
   * @param {string} message
   * @param {Details} [details]
   */
  constructor(code, message, details) {
    super(`${code}: ${message}`)
    Object.assign(this, details)
    this.code = code
  }
}

/**
 * Throws a `ByzantineError` unless the condition holds.
 * @param {unknown} condition
 * @param {Code} code
 * @param {string} message
 * @param {Details} [details]
 * @returns {asserts condition}
 */
export function demand(condition, code, message, details) {
  if (!condition) throw new ByzantineError(code, message, details)
}

/**
 * Copies an error, and adds details and message lines.
 * @param {ByzantineError} error
 * @param {Details} details
 * @param {string[]} [notes]
 * @returns {ByzantineError}
 */
export function amended(error, details, notes = []) {
  const message = [error.message.slice(`${error.code}: `.length), ...notes].join('\n')
  return new ByzantineError(error.code, message, { ...error, ...details })
}

/**
 * Gives any error a `key`. Calls can share an error, as the reason of their signal, so one that
 * has another key or is frozen is replaced by a copy of the same class.
 * @param {any} error
 * @param {string | undefined} key
 * @returns {unknown}
 */
export function withKey(error, key) {
  if (Object(error) !== error) return error
  const property = { value: key, enumerable: !!key, configurable: true, writable: true }
  if (!('key' in error)) Reflect.defineProperty(error, 'key', property)
  if (error.key === key) return error
  const copy =
    error.constructor === DOMException
      ? new DOMException(error.message, error.name)
      : Object.create(new Proxy(error, { get: fromOriginal }))
  return Object.defineProperties(copy, { key: property, cause: { value: error } })
}

/**
 * Runs getters and methods on the original, because only that has the private fields.
 * @param {any} error
 * @param {string | symbol} name
 * @returns {unknown}
 */
function fromOriginal(error, name) {
  const value = error[name]
  const isMethod = typeof value === 'function' && !Object.hasOwn(error, name)
  return isMethod && name !== 'constructor' ? value.bind(error) : value
}
