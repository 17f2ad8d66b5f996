// Validation and defaults of the client's options.

import { tryTo } from '../bytes.js'

/** @import { ClientOptions } from '../../byzantine.js' */

/**
 * The options with their defaults. `partial` is true where header fields may be hidden.
 * @typedef {Omit<ClientOptions, 'servers'> & {
 *   servers: string[], timeoutMs: number, deadlineMs: number, partial: boolean
 * }} Settings
 */

/**
 * Browsers hide some header fields from scripts, in requests and in responses.
 * @returns {boolean}
 */
function isBrowser() {
  return !new Request('http://localhost', { headers: { cookie: 'a=b' } }).headers.has('cookie')
}

/**
 * @param {string | URL} server
 * @returns {string}
 */
function originOf(server) {
  const { origin = '', href } = tryTo(() => new URL(server)) ?? {}
  if (/^https?:/.test(origin) && href === `${origin}/`) return origin
  throw new TypeError(`${server} is not a gateway address: write it as https://host[:port]`)
}

/**
 * @param {ClientOptions} options
 * @returns {Settings}
 */
export function settingsOf(options) {
  const { timeoutMs = 3000, deadlineMs = 30_000 } = options
  const servers = [...new Set(Array.from(options.servers ?? [], originOf))]
  if (servers.length === 0) throw new TypeError('`servers` must name at least one gateway')
  return { ...options, servers, timeoutMs, deadlineMs, partial: isBrowser() }
}
