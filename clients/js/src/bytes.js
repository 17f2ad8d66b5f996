// Conversions between bytes, byte strings and text (§2).

import { ByzantineError } from './errors.js'

export const EMPTY = new Uint8Array()
/** @type {(text: string) => Uint8Array} */
export const toUtf8 = (text) => new TextEncoder().encode(text)
/** @type {(byte: string) => string} */
export const hexByte = (byte) => byte.charCodeAt(0).toString(16).padStart(2, '0')
/** @type {(bytes: Iterable<string>) => string} */
export const hex = (bytes) => Array.from(bytes, hexByte).join('')
/** @type {(bytes: Iterable<string>) => bigint} */
export const bigEndian = (bytes) => BigInt(`0x${hex(bytes)}`)
/** @type {(bytes: string) => bigint} */
export const littleEndian = (bytes) => bigEndian([...bytes].reverse())

/**
 * Converts in slices, because a function call takes a limited number of arguments.
 * @param {ArrayBuffer | Uint8Array} buffer
 * @returns {string}
 */
export function fromBytes(buffer) {
  const bytes = new Uint8Array(buffer)
  let string = ''
  for (let i = 0; i < bytes.length; i += 8192) {
    string += Reflect.apply(String.fromCharCode, null, bytes.subarray(i, i + 8192))
  }
  return string
}

/**
 * @param {string} string
 * @returns {Uint8Array<ArrayBuffer>}
 */
export function toBytes(string) {
  const bytes = new Uint8Array(string.length)
  for (let i = 0; i < bytes.length; i++) bytes[i] = string.charCodeAt(i)
  return bytes
}

/**
 * Returns the result of `read`, or `undefined` if it throws.
 * @template T
 * @param {() => T} read
 * @returns {T | undefined}
 */
export function tryTo(read) {
  try {
    return read()
  } catch {
    return undefined
  }
}

/**
 * Decodes canonical base64. Any other text gives an empty string.
 * @param {string} text
 * @returns {string}
 */
export function fromBase64(text) {
  const bytes = tryTo(() => atob(text)) ?? ''
  return btoa(bytes) === text ? bytes : ''
}

/**
 * Decodes valid UTF-8. Any other bytes give an empty string.
 * @param {Uint8Array} bytes
 * @returns {string}
 */
export function fromUtf8(bytes) {
  const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
  return tryTo(() => decoder.decode(bytes)) ?? ''
}

/**
 * Reads a whole stream, and fails if it has more than `limit` bytes.
 * @param {ReadableStream<Uint8Array> | null | undefined} stream
 * @param {number} limit
 * @param {() => Promise<number>} [raise] Asked once for a higher limit, when `limit` is exceeded.
 * @returns {Promise<Uint8Array<ArrayBuffer>>}
 */
export async function readUpTo(stream, limit, raise) {
  /** @type {[chunk: Uint8Array, offset: number][]} */
  const chunks = []
  const reader = stream?.getReader()
  let length = 0
  for (let chunk; (chunk = (await reader?.read())?.value); length += chunk.length) {
    if (raise && length + chunk.length > limit) {
      limit = Math.max(limit, await raise())
      raise = undefined
    }
    if (length + chunk.length > limit) {
      await reader?.cancel()
      throw new ByzantineError('E_TOO_LARGE', `the response exceeds ${limit} bytes`)
    }
    chunks.push([chunk, length])
  }
  const bytes = new Uint8Array(length)
  for (const [chunk, offset] of chunks) bytes.set(chunk, offset)
  return bytes
}
