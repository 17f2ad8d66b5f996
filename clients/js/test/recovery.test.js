// Recovery records: a client follows only those that its policy accepts.

import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { test } from 'node:test'
import { policyFile } from '../byzantine-node.js'
import { Epochs, parsePolicy, verify, verifySaved } from '../byzantine.js'
import { range, REPOSITORY } from './support/environment.js'
import { certify, recover, rotateKeys } from './support/notary.js'
import { isAboutEpoch, Puppets } from './support/puppets.js'
import { expected, linesIn, outcome } from './support/vectors.js'

const VECTOR = JSON.parse(readFileSync(`${REPOSITORY}/crates/proof/vectors/epochs/recovered.json`))
const EXTRA = /(?<=\nextra ).+/
const [, LEAF, TEXT] = /^(.*?\n\n)(.*)$/s.exec(atob(EXTRA.exec(VECTOR.record)[0]))

const scene = (name, play) =>
  test(name, { timeout: 60_000 }, async (t) => play(await Puppets.start(t), t))
const epochOf = ({ certified }) => Number(/\/(\d+)-/.exec(certified.checkpoint)[1])
const sha256 = (text) => createHash('sha256').update(text).digest()
const accepting = (text) => `# accept-recovery ${sha256(text).toString('hex')}\n`
const recordOf = (text) => VECTOR.record.replace(EXTRA, Buffer.from(LEAF + text).toString('base64'))

/** `followed`, or the error's code. */
async function ending(comments, record) {
  const epochs = new Epochs(await parsePolicy(VECTOR.policy + comments))
  const code = await epochs.extend(record).catch((error) => error.code)
  assert.equal(epochs.text, code ? '' : record)
  return code ?? 'followed'
}

/** Returns a function that picks an item, in the same order on every run. */
function picker(seed) {
  let count = 0
  return (items) => items[sha256(`${seed} ${count++}`).readUInt32BE() % items.length]
}

test('the responses before and after a recovery verify once it is accepted', async () => {
  const refusing = new Epochs(await parsePolicy(VECTOR.policy))
  const error = await refusing.extend(VECTOR.record).catch((it) => it)
  assert.match(error.message, /^E_RECOVERED: .*lost its quorum.*operator.*# accept-recovery DIGEST/)
  assert.ok(!error.message.includes(VECTOR.digest))
  await assert.rejects(refusing.policyOf(VECTOR.after.response), { code: 'E_ORIGIN' })
  const epochs = new Epochs(await parsePolicy(`${VECTOR.policy}# accept-recovery ${VECTOR.digest}`))
  await epochs.extend(VECTOR.record)
  for (const vector of [VECTOR.before, VECTOR.after]) {
    const policy = epochs.policyOf(vector.response)
    assert.deepEqual(await outcome(verifySaved, policy, vector), expected(vector))
  }
})

test('a live response of an ended epoch is refused, and a saved one verifies', async () => {
  const vectors = linesIn('epochs/ended.jsonl')
  assert.equal(new Set(vectors.map(({ expect }) => expect)).size, 2)
  for (const vector of vectors) {
    const epochs = new Epochs(await parsePolicy(vector.policy))
    await epochs.load(vector.epochs)
    assert.deepEqual(await outcome(verify, epochs.current, vector), expected(vector), vector.about)
    assert.deepEqual(await outcome(verifySaved, epochs.current, vector), vector.certified)
  }
})

for (const rotations of [0, 1]) {
  scene(`lost members are refused after ${rotations} key rotations`, async (lost, t) => {
    const recovered = await Puppets.start(t)
    await recovered.client().fetch('/')
    const policy = `${lost.policy}${recovered.recover()}# recovery-ended-epoch 0`
    range(rotations).forEach(() => lost.reconfigure())
    const refusal = { code: 'E_EPOCH', message: /a recovery ended/ }
    await assert.rejects(lost.client({ policy }).fetch('/'), refusal)
    assert.equal(epochOf(await recovered.client({ policy }).fetch('/')), 1)
  })
}

test('a record that would split the epochs file is refused', async () => {
  const record = VECTOR.record.replace(/\n\n.+/, '\n\nc2sp.org/tlog-proof@v1')
  assert.equal(await ending(accepting(TEXT), record), 'E_EPOCH')
})

test('only a comment with exactly the three words accepts', async () => {
  const [pick, { digest }, endings] = [picker('comments'), VECTOR, new Set()]
  const blanks = [' ', '\t', ' \t ']
  const parts = [
    [
      ['', ...blanks],
      ['# ', '#'],
    ],
    [['#'], ['##', '#\u2028#', '#\f#']],
    [blanks, ['', '\u00a0', '\v', ' never ']],
    [['accept-recovery'], ['Accept-Recovery', 'accept-recovery:']],
    [blanks, ['', '\u2003', '\n# ', '\r# ']],
    [[digest], [digest.toUpperCase(), digest.slice(1), `${digest}0`, `0${digest}`]],
    [
      ['', ...blanks, '\n', '\r', '\r\n'],
      [' x', '\f', '\u0085', '\u2028', ` ${digest}`],
    ],
  ]
  for (let round = 0; round < 150; round++) {
    const wrong = pick([-1, -1, ...parts.keys()])
    const comment = parts.map((part, i) => pick(part[Number(i === wrong)])).join('')
    const found = await ending(comment, VECTOR.record)
    assert.equal(found, wrong < 0 ? 'followed' : 'E_RECOVERED', JSON.stringify(comment))
    endings.add(found)
  }
  assert.equal(endings.size, 2)
})

test('a record is followed only if its line is well formed and its text accepted', async () => {
  const [pick, endings] = [picker('lines'), new Set()]
  const [line, origin, root] = /(?<=\n)recovered (\S+) \d+ (\S+).*/.exec(TEXT)
  const carried = (count) => ` ${root}`.repeat(count)
  const parts = [
    [
      ['', 'later \u0141\n', 'x\rrecovered y\n'],
      ['x\r', 'x\u2028', ' ', 'recovered \n'],
    ],
    [['recovered '], ['recovered  ', 'recovered\t', 'Recovered ']],
    [[`${origin} `], [`${origin}0 `, `${origin}  `, '']],
    [
      ['0', '8', `${2n ** 63n - 1n}`],
      ['', '08', '-1', '\u0668', `${2n ** 63n}`],
    ],
    [[1, 2, 32].map(carried), ['', carried(33), ` ${root.slice(0, -2)}B=`, ` ${root.slice(4)}`]],
    [
      ['', '\nrecovered again'],
      [' ', '\r', '\u2028', ' x'],
    ],
  ]
  for (let round = 0; round < 150; round++) {
    const wrong = pick([-1, -1, -1, ...parts.keys()])
    const changed = parts.map((part, i) => pick(part[Number(i === wrong)])).join('')
    const text = TEXT.replace(line, changed)
    // The last has the same low byte in each character.
    const accepted = pick([text, text, TEXT, text.replace('\u0141', 'A')])
    const found = await ending(accepting(accepted), recordOf(text))
    const wellFormed = accepted === text ? 'followed' : 'E_RECOVERED'
    assert.equal(found, wrong < 0 ? wellFormed : 'E_EPOCH', JSON.stringify(changed))
    endings.add(found)
  }
  assert.equal(endings.size, 3)
})

scene('a client stops at a recovery, and its checkpoint survives it', async (service) => {
  const stored = []
  const client = service.client({ onEpochs: (text) => stored.push(text) })
  await client.fetch('/')
  const [checkpoint, acceptance] = [client.checkpoint(), service.recover()]
  const error = await client.fetch('/').catch((it) => it)
  assert.deepEqual([error.code, client.checkpoint(), stored], ['E_RECOVERED', checkpoint, []])
  assert.ok(!error.message.includes(acceptance.slice(-65, -1)))
  const later = service.client({ policy: service.policy + acceptance, checkpoint })
  const headers = { 'idempotency-key': `"${error.key}"` }
  assert.deepEqual([epochOf(await later.fetch('/', { headers })), service.ran.length], [1, 2])
})

for (const grown of [0, 1, 5]) {
  scene(`a lost checkpoint is reported after ${grown} more entries`, async (service) => {
    const earlier = service.client()
    for (let call = 0; call < 3; call++) await earlier.fetch('/')
    service.log.length = 1
    const [policy, checkpoint] = [service.policy + service.recover(), earlier.checkpoint()]
    service.log.push(...range(grown).map((i) => sha256(`${i}`)))
    const client = service.client({ policy, checkpoint })
    await assert.rejects(client.fetch('/'), { code: 'E_ROLLBACK' })
    assert.equal(client.checkpoint(), checkpoint)
    assert.equal(epochOf(await service.client({ policy }).fetch('/')), 1)
  })
}

scene('proofs of an epoch that a recovery lost must be discarded', async (service) => {
  await service.client().fetch('/')
  const epochs = rotateKeys([...service.log], 'lost')
  const policy = service.policy + service.recover()
  await assert.rejects(service.client({ policy, epochs }).fetch('/'), { code: 'E_ORIGIN' })
  assert.equal(epochOf(await service.client({ policy }).fetch('/')), 1)
})

scene('a gateway that forges a recovery is passed over', async (service) => {
  const [forged, errors] = [[sha256('forged')], []]
  const { record } = recover(forged)
  service.corruptNext((request) =>
    isAboutEpoch(request) ? { body: record } : certify(forged, request, { body: 'forged' }),
  )
  const policy = service.policy + accepting('another recovery')
  const client = service.client({ policy, onEvent: (it) => it.error && errors.push(it.error) })
  assert.equal(epochOf(await client.fetch('/')), 0)
  assert.deepEqual([errors[0].gateway, errors[0].code], [service.culprit, 'E_RECOVERED'])
})

scene('a record with the checkpoint of the proof before it is stored', async (service, t) => {
  const directory = mkdtempSync(`${tmpdir()}/byzantine-js-`)
  t.after(() => rmSync(directory, { recursive: true }))
  const path = `${directory}/policy`
  writeFileSync(path, service.policy)
  service.reconfigure()
  const signing = [...service.log]
  await service.client(policyFile(path)).fetch('/')
  service.log.length = signing.length
  writeFileSync(path, service.policy + service.recover(signing))
  assert.equal(epochOf(await service.client(policyFile(path)).fetch('/')), 2)
  assert.equal(readFileSync(`${path}.epochs`, 'utf8'), service.ends.join(''))
  service.reconfigure()
  assert.equal(epochOf(await service.client(policyFile(path)).fetch('/')), 3)
  writeFileSync(path, service.policy)
  await assert.rejects(service.client(policyFile(path)).fetch('/'), { code: 'E_RECOVERED' })
})
