// Sends requests with the JavaScript client in a given module, and prints the outcomes as JSON.
// If the input names a `checkpoint` file, the client starts from it and saves its own there.
// `deadline` is in seconds.

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'

/**
 * @typedef {object} Request
 * @property {string} method
 * @property {string} target
 * @property {[string, string][]} headers
 * @property {string} body
 * @property {string | null} key
 */

const { createClient } = await import(pathToFileURL(process.argv[2]).href)
/**
 * @type {{
 *   servers: string[], policy: string, requests: Request[], checkpoint?: string, deadline?: number
 * }}
 */
const { servers, policy, requests, checkpoint, deadline } = JSON.parse(process.argv[3])
const client = createClient({
  servers,
  policy: readFileSync(policy, 'utf8'),
  ...(checkpoint && existsSync(checkpoint) && { checkpoint: readFileSync(checkpoint, 'utf8') }),
  ...(deadline && { deadlineMs: 1000 * deadline }),
})

/**
 * @param {Request} request
 * @returns {Promise<{ Ok: [number, string] } | { Err: string }>}
 */
async function send({ method, target, headers, body, key }) {
  const fields = key === null ? headers : [...headers, ['idempotency-key', key]]
  try {
    const response = await client.fetch(target, { method, headers: fields, body: body || null })
    return { Ok: [response.status, await response.text()] }
  } catch (error) {
    return { Err: String(error) }
  }
}

const outcomes = []
for (const request of requests) outcomes.push(await send(request))
if (checkpoint && client.checkpoint()) writeFileSync(checkpoint, client.checkpoint())
console.log(JSON.stringify(outcomes))
