// The verifier, against the shared vectors and against random changes to them.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parsePolicy, verify, verifySaved } from '../byzantine.js'
import { FULL, range } from './support/environment.js'
import { policyWith, PUBLIC_KEYS } from './support/notary.js'
import { allVectors, expected, handMade, legacyVectors, outcome } from './support/vectors.js'

const policies = new Map()

function run(vector) {
  if (!policies.has(vector.policy)) policies.set(vector.policy, parsePolicy(vector.policy))
  return outcome(verify, policies.get(vector.policy), vector)
}

test('every vector ends as it says', async (t) => {
  const vectors = allVectors()
  assert.ok(vectors.length >= 500)
  for (const vector of vectors) {
    const name = `${vector.name}: ${vector.about}`
    assert.deepEqual({ [name]: await run(vector) }, { [name]: expected(vector) })
  }
  t.diagnostic(`${vectors.length} vectors`)
})

test('legacy proofs verify when saved, are marked, and are refused otherwise', async () => {
  const vectors = legacyVectors()
  assert.ok(vectors.length >= 80)
  const marked = async (...given) => {
    const certified = await verifySaved(...given)
    assert.deepEqual([certified.legacy, 'untilMs' in certified], [true, false])
    assert.ok(certified.unchecked.every((name) => !certified.covered.includes(name)))
    return certified
  }
  for (const vector of vectors) {
    const result = await outcome(marked, parsePolicy(vector.policy), vector)
    assert.equal(typeof result === 'string' ? result : 'verified', vector.expect, vector.about)
    if (vector.expect !== 'verified') continue
    assert.deepEqual({ ...result, ...vector.certified }, result, vector.about)
    assert.equal(await run(vector), 'E_LEAF', vector.about)
  }
})

test('current proofs end alike when saved', async () => {
  for (const vector of handMade) {
    const result = await outcome(verifySaved, parsePolicy(vector.policy), vector)
    assert.deepEqual(result, expected(vector), vector.name)
  }
})

test('keys of small order, off the curve or in a second encoding are refused', async () => {
  const points = [
    '00'.repeat(32),
    `01${'00'.repeat(31)}`,
    `02${'00'.repeat(31)}`,
    ...['ec', 'ed', 'ee', 'f0'].map((low) => `${low}${'ff'.repeat(30)}7f`),
    '26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05',
    'c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a',
  ].map((point) => Buffer.from(point, 'hex'))
  const negated = points.map((point) => point.map((byte, i) => (i === 31 ? byte | 0x80 : byte)))
  for (const point of [...points, ...negated]) {
    await assert.rejects(parsePolicy(policyWith(PUBLIC_KEYS.with(1, point))), /small order/)
  }
})

let state = Number(process.env.BYZANTINE_SEED ?? 1)
const below = (bound) => (state = (state * 48271) % (2 ** 31 - 1)) % bound
const pick = (items) => items[below(items.length)]

/** Removes, repeats or replaces one item. */
function changeList(items) {
  return items.toSpliced(below(items.length), below(2), ...range(below(2)).map(() => pick(items)))
}

function changeBytes(text) {
  const at = below(text.length || 1)
  const put = (bytes, cut) => text.slice(0, at) + bytes + text.slice(at + cut)
  return pick([
    () => put(String.fromCharCode(text.charCodeAt(at) ^ (1 << below(8))), 1),
    () => put(String.fromCharCode(below(256)), below(2)),
    () => put(pick('0123456789'), below(2)),
    () => put('', 1 + below(8)),
    () => changeList(text.split('\n')).join('\n'),
  ])()
}

/** Changes bytes under one of the proof's base64 texts, to get past its outer form. */
function changeEncoded(proof) {
  const encoded = pick(proof.match(/[A-Za-z0-9+/]{43,}=*$/gm))
  return proof.replace(encoded, btoa(changeBytes(atob(encoded))))
}

const changeExtra = (proof, change) =>
  proof.replace(/(?<=^extra ).+/m, (it) => btoa(change(atob(it))))

/** Tells one lie twice, on the wire and in the proof: only the hashes stand against it. */
function forgeField({ response, certified }, proof) {
  const [name, value] = pick(certified.fields) ?? ['', '']
  const lie = changeBytes(value)
  const headers = response.headers.map((line) => (line[1] === value ? [line[0], lie] : line))
  const forge = (extra) => extra.replace(`${name}: ${value}`, () => `${name}: ${lie}`)
  return { headers, proof: changeExtra(proof, forge) }
}

function forgeStatus(proof, status) {
  const forge = (extra) => extra.replace(/^status \d+/m, `status ${status}`)
  return { status, proof: changeExtra(proof, forge) }
}

function proofOf({ proof, response }) {
  const header = response.headers.find(([name]) => name.toLowerCase() === 'byzantine-proof')
  return proof ?? decodeURIComponent(header[1].trim().slice(2, -1))
}

/** Parts of a response, or a proof, that differ from the vector's. */
function mutation(vector) {
  const [{ headers, body }, proof] = [vector.response, proofOf(vector)]
  const [line, part] = [below(headers.length), below(2)]
  const change = pick([
    () => ({ status: 200 + below(400) }),
    () => ({ body: changeBytes(body) }),
    () => ({ headers: changeList(headers) }),
    () => ({
      headers: headers.with(line, headers[line].with(part, changeBytes(headers[line][part]))),
    }),
    () => ({ proof: changeBytes(proof) }),
    () => ({ proof: changeEncoded(proof) }),
    () => ({ proof: changeExtra(proof, changeBytes) }),
    () => forgeField(vector, proof),
    () => forgeStatus(proof, 200 + below(400)),
  ])()
  const before = { ...vector.response, proof }
  const same = JSON.stringify({ ...before, ...change }) === JSON.stringify(before)
  return same ? mutation(vector) : change
}

/** What the wire says of certified things, but for the exemptions of steps 13 and 14. */
function wireOf({ status, headers, body }, { certified, response }) {
  const lines = headers.map(([name, value]) => [name.toLowerCase(), value.trim()])
  const valueOf = (field) =>
    lines
      .filter(([name, value]) => name === field && !value.includes('/rel/proof'))
      .map(([, value]) => value)
      .join(', ')
      .replace(/^W\//, '')
  const names = certified.fields.map(([name]) => name)
  const fields = names.filter((name) => !['vary', 'content-encoding'].includes(name)).map(valueOf)
  return { status, fields, body: response.body === certified.body ? body : 'compressed' }
}

async function judge(vector) {
  const { proof = vector.proof, ...change } = mutation(vector)
  const response = { ...vector.response, ...change }
  const result = await run({ ...vector, response, proof })
  if (typeof result === 'string') return result
  assert.deepEqual(result, vector.certified)
  assert.deepEqual(wireOf(response, vector), wireOf(vector.response, vector))
  assert.equal(proofOf({ proof, response }), proofOf(vector))
  return 'harmless'
}

test('no mutation is accepted whose status, certified fields, content or proof differ', async (t) => {
  const genuine = handMade.filter(({ expect }) => expect === 'verified')
  const [total, atOnce, counts] = [FULL ? 1_000_000 : 2000, 100, {}]
  for (let done = 0; done < total; done += atOnce) {
    const results = await Promise.all(range(atOnce).map(() => judge(pick(genuine))))
    for (const result of results) counts[result] = (counts[result] ?? 0) + 1
  }
  t.diagnostic(`${total} mutations of ${genuine.length} answers: ${JSON.stringify(counts)}`)
})
