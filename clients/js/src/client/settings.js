// Validation and defaults of the client's options.

import { tryTo } from '../bytes.js'

/** Browsers keep some fields to themselves, in both directions. */
function isBrowser() {
  return !new Request('http://localhost', { headers: { cookie: 'a=b' } }).headers.has('cookie')
}

function originOf(server) {
  const { origin, href } = tryTo(() => new URL(server)) ?? {}
  if (/^https?:/.test(origin) && href === `${origin}/`) return origin
  throw new TypeError(`${server} is no gateway's address: write it as https://host[:port]`)
}

export function settingsOf(options) {
  const { timeoutMs = 3000, deadlineMs = 30_000, maxBodyBytes = 8 * 2 ** 20 } = options
  const servers = [...new Set(Array.from(options.servers ?? [], originOf))]
  if (servers.length === 0) throw new TypeError('`servers` must name at least one gateway')
  return { ...options, servers, timeoutMs, deadlineMs, maxBodyBytes, partial: isBrowser() }
}
