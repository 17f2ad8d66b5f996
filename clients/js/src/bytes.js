// Conversions between bytes, byte strings and text (§2).

import { ByzantineError } from './errors.js'

export const EMPTY = new Uint8Array()
export const toUtf8 = (text) => new TextEncoder().encode(text)
export const hexByte = (byte) => byte.charCodeAt(0).toString(16).padStart(2, '0')
export const hex = (bytes) => Array.from(bytes, hexByte).join('')
export const bigEndian = (bytes) => BigInt(`0x${hex(bytes)}`)
export const littleEndian = (bytes) => bigEndian([...bytes].reverse())

/**
 * In slices, since a call takes only so many arguments.
 * @param {ArrayBuffer | Uint8Array} buffer
 * @returns {string}
 */
export function fromBytes(buffer) {
  const bytes = new Uint8Array(buffer)
  let string = ''
  for (let i = 0; i < bytes.length; i += 8192) {
    string += String.fromCharCode.apply(null, bytes.subarray(i, i + 8192))
  }
  return string
}

export function toBytes(string) {
  const bytes = new Uint8Array(string.length)
  for (let i = 0; i < bytes.length; i++) bytes[i] = string.charCodeAt(i)
  return bytes
}

/** What `read` returns, or `undefined` where it throws. */
export function tryTo(read) {
  try {
    return read()
  } catch {
    return undefined
  }
}

/** The bytes of canonical base64, and none for any other text. */
export function fromBase64(text) {
  const bytes = tryTo(() => atob(text)) ?? ''
  return btoa(bytes) === text ? bytes : ''
}

/** The text of valid UTF-8, and an empty one for any other bytes. */
export function fromUtf8(bytes) {
  const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
  return tryTo(() => decoder.decode(bytes)) ?? ''
}

export async function readUpTo(stream, limit) {
  const chunks = []
  const reader = stream?.getReader()
  let length = 0
  for (let chunk; (chunk = (await reader?.read())?.value); length += chunk.length) {
    if (length + chunk.length > limit) {
      await reader.cancel()
      throw new ByzantineError('E_TOO_LARGE', `more than the ${limit} bytes allowed were sent`)
    }
    chunks.push([chunk, length])
  }
  const bytes = new Uint8Array(length)
  for (const [chunk, offset] of chunks) bytes.set(chunk, offset)
  return bytes
}
