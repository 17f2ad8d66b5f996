// Edited responses, epochs files and recovery records get the verdicts of the Rust verifier.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { Epochs, parsePolicy, verifySaved } from '../byzantine.js'
import { expected, mutations, outcome } from './support/vectors.js'

const ALL = mutations()
const TEXTS = new Set(ALL.map(({ original }) => original.policy))
const POLICIES = new Map([...TEXTS].map((text) => [text, parsePolicy(text)]))

// The page reads saved files, and its tests have the edits of their framing.
test('edited responses', async () => {
  const [cases, differing] = [ALL.filter(({ original, plain }) => original.certified && plain), []]
  for (const { original, file, expect, name } of cases) {
    const [, status, lines, body] = /^\S+ (\d+).*?\r\n(.*?)\r\n\r\n(.*)$/s.exec(file)
    const headers = lines.split('\r\n').map((line) => /^(.*?): (.*)$/s.exec(line).slice(1))
    const vector = { ...original, expect, response: { status: Number(status), headers, body } }
    const found = await outcome(verifySaved, POLICIES.get(original.policy), vector)
    if (!isDeepStrictEqual(found, expected(vector))) differing.push([name, found])
  }
  assert.deepEqual(differing, [])
  assert.ok(cases.length >= 700)
})

test('edited epochs files and recovery records', async () => {
  const [cases, differing] = [ALL.filter(({ original }) => !original.certified), []]
  for (const { original, file, expect, name } of cases) {
    const epochs = new Epochs(await POLICIES.get(original.policy))
    const found = await epochs.load(Buffer.from(file, 'latin1').toString()).then(
      () => epochs.current.origin,
      (error) => error.code,
    )
    if (found !== expect) differing.push([name, found])
  }
  assert.deepEqual(differing, [])
  assert.ok(cases.length >= 1500)
})
