// Policies as people save and pass them.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { createClient, parsePolicy } from '../byzantine.js'
import { REPOSITORY } from './support/environment.js'

const VECTORS = `${REPOSITORY}/crates/proof/vectors`
const CLEAN = readFileSync(`${VECTORS}/policy.txt`, 'utf8')

/**
 * Everything that a policy says, or the message with which it is rejected.
 * @param {string | Uint8Array} input
 * @returns {Promise<string>}
 */
function outcome(input) {
  return parsePolicy(input).then(JSON.stringify, (error) => {
    assert.equal(error.code, 'E_POLICY', error.stack)
    return error.message.toLowerCase()
  })
}

test('the shared variants give the clean policy, or name the cause', async () => {
  const variants = JSON.parse(readFileSync(`${VECTORS}/policies/variants.json`, 'utf8'))
  assert.ok(variants.length >= 30)
  const clean = JSON.stringify(await parsePolicy(CLEAN))
  for (const { name, base64, result, mentions } of variants) {
    const bytes = Buffer.from(base64, 'base64')
    const found = await outcome(bytes)
    if (result === 'same') assert.equal(found, clean, name)
    else assert.ok(found.startsWith('e_policy') && found.includes(mentions), `${name}: ${found}`)
    if (!name.startsWith('utf16')) assert.equal(await outcome(bytes.toString()), found, name)
  }
})

test('wrong encodings and sizes are named', async () => {
  assert.match(await outcome(Buffer.from(`\ufeff${CLEAN}`, 'utf16le').toString()), /utf-16/)
  assert.match(await outcome(Buffer.from(`# caf\xe9\n${CLEAN}`, 'latin1')), /not valid utf-8/)
  assert.match(await outcome(Buffer.from([0xff, 0xfe, 0x6c])), /not valid utf-16/)
  assert.match(await outcome(CLEAN.padEnd(65_537, '\n')), /64 kib/)
})

test('a missing policy, a path and a promise are told what to pass', async () => {
  const mistakes = [
    [undefined, 'missing'],
    ['data/policy', 'path'],
    ['C:\\My Files\\policy', 'path'],
    [Promise.resolve(CLEAN), 'not a string'],
  ]
  for (const [policy, cause] of mistakes) {
    const fetch = () => assert.fail('a request was sent')
    const client = createClient({ servers: ['http://localhost'], policy, fetch })
    const message = new RegExp(`${cause}.*Pass the policy's text as a string`)
    await assert.rejects(client.fetch('/'), { code: 'E_POLICY', message })
  }
})

test('a randomly changed policy is the same policy, or E_POLICY', async () => {
  let state = Number(process.env.BYZANTINE_SEED ?? 1)
  /** @param {number} bound */
  const below = (bound) => (state = (state * 48271) % (2 ** 31 - 1)) % bound
  const pieces = ['\r', '\n', '\r\n', ' ', '\t', '#', '\0', '\xa0', '\ufeff', '\ud800', '\u2028']
  const clean = await outcome(CLEAN)
  for (let round = 0; round < 200; round++) {
    const at = below(CLEAN.length + 1)
    const text = CLEAN.slice(0, at) + pieces[below(pieces.length)] + CLEAN.slice(at)
    const found = await outcome(below(2) ? text : Buffer.from(`\ufeff${text}`, 'utf16le'))
    assert.ok(found === clean || found.startsWith('e_policy'), JSON.stringify(text))
  }
})
