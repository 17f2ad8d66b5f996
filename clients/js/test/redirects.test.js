// A call that fails after a redirect, and its retry with the error's key.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { signRead } from './support/notary.js'
import { Puppets } from './support/puppets.js'

const POST = { method: 'POST', body: 'abc' }
const OWN_KEY = 'until-9999999999999-own'

const scene = (name, play) =>
  test(name, { timeout: 60_000 }, async (t) => play(await Puppets.start(t)))
const keyed = (key) => ({ ...POST, headers: key ? { 'idempotency-key': key } : {} })
const writesOf = ({ ran }) => ran.filter(({ method }) => method === 'POST').map(({ url }) => url)

/** `/307/303` redirects to `/303` with a 307, and that to `/` with a 303. */
function redirecting({ url }) {
  const [, status, ...rest] = url.split('/')
  return status ? { status: +status, fields: [['location', `/${rest.join('/')}`]] } : {}
}

for (const [path, writes] of Object.entries({
  '/303': ['/303'],
  '/307/303': ['/307/303', '/303'],
  '/307/308': ['/307/308', '/308', '/'],
})) {
  for (const [key, signed] of [undefined, OWN_KEY].flatMap((it) => [[it], [it, true]])) {
    const how = `${signed ? 'signed' : 'unsigned'}, with ${key ? 'its own' : 'a random'} key`
    scene(`a retry of POST ${path}, ${how}, repeats no write`, async (service) => {
      const identity = signed && (await crypto.subtle.generateKey('Ed25519', false, ['sign']))
      const { fetch } = service.client({ identity })
      service.app = redirecting
      service.act = (request) => {
        if (request.url.endsWith('/checkpoint')) return { status: 404 }
        const answer = service.honest(request)
        return lost && request.url === '/' ? { status: 400 } : answer
      }
      let lost = true
      const error = await fetch(path, keyed(key)).catch((it) => it)
      const first = service.ran[0].headers['idempotency-key']
      assert.equal(`"${error.key}"`, first)
      assert.ok(error.message.endsWith(`Idempotency-Key: ${first}`))
      lost = false
      assert.equal((await fetch(path, keyed(error.key))).status, 200)
      assert.deepEqual(writesOf(service), writes)
    })
  }
}

scene('a derived key that was taken is an error with the first key', async (service) => {
  service.app = redirecting
  service.act = (request) => {
    if (request.url === '/') service.honest({ ...request, body: 'other' })
    return service.honest(request)
  }
  const { fetch } = service.client()
  const { code, key } = await fetch('/307', POST).catch((it) => it)
  assert.deepEqual([code, `"${key}"`], ['E_KEY_TAKEN', service.ran[0].headers['idempotency-key']])
})

scene('the read after a write has a random key, and can be unordered', async (service) => {
  service.app = redirecting
  service.act = (request) =>
    request.headers['byzantine-read'] ? signRead(service.log, request, {}) : service.honest(request)
  const { certified } = await service.client({ unorderedReads: true }).fetch('/303', POST)
  assert.equal(certified.unordered, true)
})
