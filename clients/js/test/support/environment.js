// Where things are, how much to test, and which ports are free.

import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

export const PACKAGE = fileURLToPath(new URL('../..', import.meta.url))
export const REPOSITORY = resolve(PACKAGE, '../..')
export const PROGRAMS = resolve(REPOSITORY, process.env.BYZANTINE_PROGRAMS ?? 'target/debug')
export const FULL = process.env.BYZANTINE_FULL === '1'

export const range = (length) => Array.from({ length }, (_, i) => i)

/** The first of `count` free ports, below those that outgoing connections take. */
export async function freePorts(count) {
  for (;;) {
    // 10080 is on the Fetch standard's list of bad ports.
    const first = randomInt(10_100, 20_000 - count)
    const free = await Promise.all(range(count).map((i) => isFree(first + i)))
    if (free.every(Boolean)) return first
  }
}

async function isFree(port) {
  const server = createServer().listen(port)
  const free = await once(server, 'listening').then(
    () => true,
    () => false,
  )
  await new Promise((closed) => server.close(closed))
  return free
}
