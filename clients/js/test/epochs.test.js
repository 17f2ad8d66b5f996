// Following epochs: the shared vectors, and gateways that do what a test tells them.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import {
  copyFileSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname } from 'node:path'
import { test } from 'node:test'
import { Epochs } from '../byzantine-epochs.js'
import { policyFile } from '../byzantine-node.js'
import { ByzantineError, parsePolicy, verifySaved } from '../byzantine.js'
import { PACKAGE, range, REPOSITORY } from './support/environment.js'
import { certify } from './support/notary.js'
import { isAboutEpoch, Puppets } from './support/puppets.js'
import { expected, outcome } from './support/vectors.js'

const read = (name) => readFileSync(`${REPOSITORY}/crates/proof/vectors/${name}`, 'utf8')
const scene = (name, play) =>
  test(name, { timeout: 60_000 }, async (t) => play(await Puppets.start(t), t))
const epochOf = ({ certified }) => Number(/\/(\d+)-/.exec(certified.checkpoint)[1])

function directory(t) {
  const path = mkdtempSync(`${tmpdir()}/byzantine-js-`)
  t.after(() => rmSync(path, { recursive: true }))
  return path
}

for (const [name, least, method, member] of [
  ['proofs.json', 30, 'extend', 'proof'],
  ['files.json', 10, 'load', 'epochs'],
  ['recoveries.json', 22, 'load', 'epochs'],
]) {
  test(`the vectors in ${name} lead to their policy, or are refused`, async () => {
    const vectors = JSON.parse(read(`epochs/${name}`))
    assert.ok(vectors.length >= least)
    const facts = ({ log, replicas, quorum }) => [log.text, replicas.map((it) => it.text), quorum]
    for (const { about, policy, expect, [member]: input } of vectors) {
      const epochs = new Epochs(await parsePolicy(policy))
      const following = epochs[method](input)
      if (expect.startsWith('E_')) {
        const refused = (error) => error instanceof ByzantineError && error.code === expect
        await assert.rejects(following, refused, about)
      } else {
        await assert.doesNotReject(following, about)
        assert.deepEqual(facts(epochs.current), facts(await parsePolicy(expect)), about)
      }
    }
  })
}

test('the first policy verifies a saved response of each epoch', async () => {
  const epochs = new Epochs(await parsePolicy(read('policy.txt')))
  const vectors = JSON.parse(read('epochs/responses.json'))
  await assert.rejects(epochs.policyOf(vectors[1].response), /E_ORIGIN.*end of epoch 0.*gateway/)
  await epochs.load(read('epochs/policy.epochs'))
  assert.deepEqual([epochs.text, vectors.length], [read('epochs/policy.epochs'), 6])
  for (const vector of vectors) {
    const policy = epochs.policyOf(vector.response)
    assert.deepEqual(await outcome(verifySaved, policy, vector), expected(vector))
  }
  await assert.rejects(new Epochs(epochs.current).policyOf(vectors[1].response), /older than/)
})

scene('a client follows five epochs, and stores their proofs', async (service, t) => {
  const path = `${directory(t)}/policy`
  writeFileSync(path, service.policy)
  const [client, slower] = range(2).map(() => policyFile(path))
  const { fetch, noticed } = service.client(client)
  for (const epoch of range(6)) {
    service.linked = epoch % 2 === 1
    const responses = await Promise.all(range(4).map(() => fetch('/')))
    assert.deepEqual(responses.map(epochOf), Array(4).fill(epoch))
    if (epoch < 5) service.reconfigure()
  }
  slower.onEpochs(service.ends[0])
  assert.deepEqual(noticed(), [])
  assert.equal(readFileSync(`${path}.epochs`, 'utf8'), service.ends.join(''))
  assert.deepEqual(readdirSync(dirname(path)), ['policy', 'policy.epochs'])
  service.act = (request) => (isAboutEpoch(request) ? { status: 404 } : service.honest(request))
  assert.equal(epochOf(await service.client(policyFile(path)).fetch('/')), 5)
  writeFileSync(`${path}.epochs`, service.ends[0] + service.ends[2])
  await assert.rejects(service.client(policyFile(path)).fetch('/'), { code: 'E_EPOCH' })
})

scene('a client works from memory if it cannot store the proofs', async (service, t) => {
  const path = `${directory(t)}/policy`
  writeFileSync(path, service.policy)
  service.reconfigure()
  const warned = once(process, 'warning')
  const client = service.client(policyFile(path, `${path}.missing/epochs`))
  assert.equal(epochOf(await client.fetch('/')), 1)
  assert.match((await warned)[0].message, /cannot write/)
})

const LIES = {
  skips: [(service) => ({ body: service.ends[1] }), 'E_EPOCH'],
  replays: [(service) => ({ body: service.ends[0] }), 'E_EPOCH'],
  withholds: [() => ({ status: 404 }), 'E_ORIGIN'],
  inflates: [() => ({ body: 'a'.repeat(2 ** 16 + 1) }), 'E_TOO_LARGE'],
  'never sends': [() => undefined, 'E_TIMEOUT'],
}

for (const [name, [lie, code]] of Object.entries(LIES)) {
  scene(`a gateway that ${name} a reconfiguration proof is passed over`, async (service) => {
    range(2).forEach(() => service.reconfigure())
    service.corruptNext((request) =>
      isAboutEpoch(request) ? lie(service) : service.honest(request),
    )
    const [errors, timeoutMs] = [[], code === 'E_TIMEOUT' ? 1000 : 20_000]
    const client = service.client({ timeoutMs, onEvent: (it) => it.error && errors.push(it.error) })
    assert.equal(epochOf(await client.fetch('/')), 2)
    assert.deepEqual([errors[0].gateway, errors[0].code], [service.culprit, code])
    assert.equal(service.ran.length, 1)
  })
}

scene('a response of an ended epoch is refused, but is no lie', async (service) => {
  const [client, retired, errors] = [service.client(), [...service.log], []]
  service.reconfigure()
  await client.fetch('/')
  service.corruptNext((request) => {
    errors.push(request)
    return certify(retired, request, { body: 'stale' })
  })
  assert.equal(epochOf(await client.fetch('/')), 1)
  const noticed = client.noticed().map(({ gateway, lies }) => [gateway, lies])
  assert.deepEqual([noticed, errors.length], [[[service.culprit, 0]], 1])
})

scene('a fork is detected across epochs', async (service) => {
  const earlier = service.client()
  await earlier.fetch('/')
  service.log[0] = Buffer.alloc(32)
  service.reconfigure()
  const client = service.client({ checkpoint: earlier.checkpoint() })
  await assert.rejects(client.fetch('/'), { code: 'E_ROLLBACK' })
})

scene('a long response can be the first of an epoch', async (service) => {
  service.reconfigure()
  service.app = () => ({ body: 'a'.repeat(9 * 2 ** 20) })
  assert.equal(epochOf(await service.client().fetch('/')), 1)
})

scene('a pause is waited for, at the pace that the gateways ask for', async (service) => {
  const [start, asked] = [performance.now(), []]
  service.act = (request) => {
    asked.push(request.gateway)
    const paused = asked.filter((it) => it === request.gateway).length < 3
    return paused ? { status: 503, fields: [['retry-after', '1']] } : service.honest(request)
  }
  await service.client().fetch('/')
  assert.ok(performance.now() - start > 1900)
  assert.equal(service.ran.length, 1)
})

scene('a copy of byzantine.js alone follows a reconfiguration', async (service, t) => {
  const path = `${directory(t)}/byzantine.mjs`
  copyFileSync(`${PACKAGE}/byzantine.js`, path)
  const client = (await import(path)).createClient(service)
  await client.fetch('/')
  service.reconfigure()
  const { certified } = await client.fetch('/')
  assert.notEqual(certified.checkpoint.split('\n')[0], (await parsePolicy(service.policy)).origin)
})
