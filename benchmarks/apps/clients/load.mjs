// Sends writes through the JavaScript client, and prints what a tally needs as JSON.
// Usage: load.mjs POLICY CLIENTS MILLISECONDS BYTES GATEWAY...
import { readFileSync } from 'node:fs'
import process from 'node:process'

import { createClient } from '../../../clients/js/byzantine.js'

const [file = '', clients, milliseconds, bytes, ...servers] = process.argv.slice(2)
const client = createClient({ servers, policy: readFileSync(file, 'utf8') })
const request = { method: 'POST', body: 'x'.repeat(Number(bytes)) }

/** @type {number[]} */
const latencies = []
/** @type {string[]} */
const errors = []

/** @param {number} end */
async function sendUntil(end) {
  do {
    const sent = performance.now()
    try {
      const response = await client.fetch('/add', request)
      await response.arrayBuffer()
      if (response.ok) latencies.push((performance.now() - sent) / 1000)
      else errors.push(String(response.status))
    } catch (error) {
      errors.push(String(error))
    }
  } while (performance.now() < end)
}

/** @param {number} duration */
async function measure(duration) {
  const start = performance.now()
  latencies.length = 0
  await Promise.all(Array.from({ length: Number(clients) }, () => sendUntil(start + duration)))
  return (performance.now() - start) / 1000
}

// A new process has no connections and no compiled code.
await measure(Number(milliseconds) / 4)
const elapsed = await measure(Number(milliseconds))
console.log(JSON.stringify({ elapsed, latencies, errors }))
