// The expiry of a signed request's key, after the replicas' clocks were ahead.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createClient } from '../byzantine.js'
import { policyWith, PUBLIC_KEYS, rotateKeys, signedCheckpoint } from './support/notary.js'

const SERVERS = [0, 1, 2, 3].map((replica) => `http://r${replica}`)
const LIFETIME = 300
/** In seconds, in the year 2096. */
const AHEAD = 4_000_000_000

const newLog = () => [Buffer.alloc(32)]
const noteAt = (time, log = newLog()) => signedCheckpoint(log, [time, time, time])
const never = () => new Promise(() => {})

/** Gives the gateways a minute for their checkpoints, so that a slow machine changes nothing. */
function bePatient(t) {
  const real = setTimeout
  t.mock.method(globalThis, 'setTimeout', (run, ms, ...rest) =>
    real(run, ms === 2000 ? 60_000 : ms, ...rest),
  )
}

/** A client whose gateways give `notes` as their checkpoints, and refuse every call. */
async function stage(notes, ends = []) {
  const seen = { pages: 0, keys: new Set() }
  const fetch = async (url, { headers }) => {
    const { host, pathname } = new URL(url)
    const [page, epoch] = pathname.split('/').slice(3)
    if (page === 'epoch') return new Response(ends[epoch], { status: ends[epoch] ? 200 : 404 })
    if (page !== 'checkpoint') {
      seen.keys.add(new Headers(headers).get('idempotency-key'))
      return new Response('', { status: 410 })
    }
    seen.pages++
    const note = notes[host[1]]
    return typeof note === 'function' ? note() : new Response(note)
  }
  const identity = await crypto.subtle.generateKey('Ed25519', false, ['sign', 'verify'])
  const policy = policyWith(PUBLIC_KEYS)
  const client = createClient({ servers: SERVERS, policy, identity, fetch })
  /** The time in seconds from which a call's key expires. */
  const start = async (init) => {
    const { key } = await client.fetch('/', init).catch((error) => error)
    return Number(key.split('-')[1]) / 1000 - LIFETIME
  }
  return { client, start, seen }
}

async function assertLocal(start) {
  const before = Date.now() / 1000
  const time = await start()
  assert.ok(before - 1 <= time && time <= Date.now() / 1000 + 1, `${time}`)
}

test('a key expires from the agreed time, for which calls ask once', async (t) => {
  bePatient(t)
  t.mock.method(performance, 'now', () => 0)
  const { start, seen } = await stage(Array(4).fill(noteAt(AHEAD)))
  assert.deepEqual(await Promise.all([start(), start()]), [AHEAD, AHEAD])
  assert.deepEqual([seen.pages, seen.keys.size], [4, 2])
})

test('an old checkpoint, an error and silence do not hide the time', async (t) => {
  bePatient(t)
  const late = () => new Promise((done) => setTimeout(done, 20, new Response(noteAt(AHEAD))))
  const busy = () => new Response('busy', { status: 503 })
  assert.equal(await (await stage([noteAt(1), busy, never, late])).start(), AHEAD)
})

test('the time of a later epoch counts once that is proved', async (t) => {
  bePatient(t)
  const log = newLog()
  const ends = [rotateKeys(log)]
  const notes = Array(4).fill(noteAt(AHEAD, log))
  assert.equal(await (await stage(notes, ends)).start(), AHEAD)
  await assertLocal((await stage(notes)).start)
})

test('fewer than a quorum cannot prolong a key', async (t) => {
  bePatient(t)
  const lines = noteAt(AHEAD).split('\n')
  for (const note of [
    signedCheckpoint(newLog(), [AHEAD, AHEAD, 1]),
    lines.with(7, lines[6]).join('\n'),
    lines.with(1, '2').join('\n'),
  ]) {
    await assertLocal((await stage(Array(4).fill(note))).start)
  }
})

test('without a checkpoint the local clock counts', async () => {
  const missing = () => new Response('', { status: 404 })
  await assertLocal((await stage([missing, 'text', never, never])).start)
})

test("the caller's own key and signal are respected", async () => {
  const { client, start, seen } = await stage(Array(4).fill(never))
  const headers = { 'idempotency-key': 'until-1000000300000-a' }
  assert.deepEqual([await start({ headers }), seen.pages], [1_000_000_000, 0])
  const call = client.fetch('/', { signal: AbortSignal.timeout(10) })
  await assert.rejects(call, { name: 'TimeoutError' })
  assert.equal(seen.keys.size, 1)
})
