// Unordered reads: the shared vectors, and the client among gateways that do what a test says.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { verifyRead } from '../byzantine-reads.js'
import { parsePolicy, verify } from '../byzantine.js'
import { signRead } from './support/notary.js'
import { Puppets } from './support/puppets.js'
import { expected, outcome, readVectors } from './support/vectors.js'

const scene = (name, play) =>
  test(name, { timeout: 60_000 }, async (t) => play(await Puppets.start(t)))
const asks = (request) => request.headers['byzantine-read'] === '1'
const read = (service, request) => signRead(service.log, request, { body: 'read' })
const serveReads = (service) => (request) =>
  asks(request) ? read(service, request) : service.honest(request)

test('every vector ends as it says, and none passes for a logged response', async () => {
  const vectors = readVectors()
  assert.ok(vectors.length >= 30)
  for (const vector of vectors) {
    const policy = parsePolicy(vector.policy)
    const unlogged = { position: -1, checkpoint: '', freshness: 'own-key' }
    const wanted = vector.certified ? { ...vector.certified, ...unlogged } : expected(vector)
    assert.deepEqual(await outcome(verifyRead, policy, vector), wanted, vector.about)
    assert.equal(typeof (await outcome(verify, policy, vector)), 'string', vector.about)
  }
})

test('a changed proof is refused, and throws nothing else', async () => {
  const vector = readVectors().find((it) => it.proof && it.certified)
  const [policy, genuine] = [parsePolicy(vector.policy), vector.proof]
  for (let at = 0; at < genuine.length; at += 7) {
    const proof = genuine.slice(0, at) + ['', '\n', ' x', 'é'][at % 4] + genuine.slice(at + 1)
    const ending = await outcome(verifyRead, policy, { ...vector, proof })
    assert.equal(typeof ending === 'string', proof !== genuine, proof)
  }
})

scene('only reads under a random key ask, and only if the client opts in', async (service) => {
  service.act = serveReads(service)
  const client = service.client({ unorderedReads: true })
  const response = await client.fetch('/a')
  assert.deepEqual([await response.text(), response.certified.unordered], ['read', true])
  assert.equal(client.checkpoint(), undefined)
  await client.fetch('/a', { method: 'POST' })
  await client.fetch('/a', { headers: { 'idempotency-key': 'mine' } })
  await service.client().fetch('/a')
  assert.equal(service.ran.length, 3)
})

scene("a caller's own Byzantine-Read field is never sent", async (service) => {
  service.act = serveReads(service)
  const headers = { 'Byzantine-Read': '1' }
  const { certified } = await service.client().fetch('/a', { headers })
  assert.equal(certified.unordered, undefined)
  const client = service.client({ unorderedReads: true })
  await client.fetch('/a', { headers: { ...headers, 'idempotency-key': 'mine' } })
  assert.equal(service.ran.length, 2)
  assert.equal((await client.fetch('/a', { headers })).certified.unordered, true)
})

scene('a read that the gateway orders has a logged proof', async (service) => {
  const { certified } = await service.client({ unorderedReads: true }).fetch('/a')
  assert.deepEqual([certified.unordered, certified.position], [undefined, 0])
})

scene('a read proof that was not asked for, or is an old one, is passed over', async (service) => {
  const earlier = (request) => ({ ...request.headers, 'idempotency-key': '"earlier"' })
  for (const unorderedReads of [false, true]) {
    service.culprit = undefined
    service.corruptNext((it) =>
      read(service, unorderedReads ? { ...it, headers: earlier(it) } : it),
    )
    const response = await service.client({ unorderedReads }).fetch('/a')
    assert.notEqual(response.certified.gateway, service.culprit)
    assert.equal(await response.text(), 'GET /a ')
  }
})

scene('a read of a later epoch is verified after the reconfiguration proof', async (service) => {
  service.act = serveReads(service)
  service.reconfigure()
  const response = await service.client({ unorderedReads: true }).fetch('/a')
  assert.equal(await response.text(), 'read')
})
