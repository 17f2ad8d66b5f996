// The cases that all clients share, and random chains of redirects behind a gateway that runs ahead.

import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { inspect } from 'node:util'
import { parsePolicy, verify } from '../byzantine.js'
import { range, REPOSITORY } from './support/environment.js'
import { certify, policyWith, PUBLIC_KEYS, signRead } from './support/notary.js'
import { Puppets } from './support/puppets.js'

const CASES = JSON.parse(readFileSync(`${REPOSITORY}/clients/cases.json`, 'utf8'))
const KEYED = { 'idempotency-key': CASES.key }

const scene = (name, play) =>
  test(name, { timeout: 300_000 }, async (t) => play(await Puppets.start(t)))
const sha256 = (text) => createHash('sha256').update(text).digest()
const keyOf = ({ headers }) => JSON.parse(headers['idempotency-key'])
const isRead = (method) => ['GET', 'HEAD'].includes(method)
const redirectTo = (status, location) => ({ status: +status, fields: [['location', location]] })

function redirecting({ url }) {
  const [, status, ...rest] = url.split('/')
  return status ? redirectTo(status, `/${rest.join('/')}`) : {}
}

for (const { method, path, signed, then, javascript = then } of CASES.redirects) {
  scene(`the keys after ${signed ? 'a signed ' : ''}${method} ${path}`, async (service) => {
    const identity = signed && (await crypto.subtle.generateKey('Ed25519', false, ['sign']))
    const [{ fetch }, sent] = [service.client({ identity }), []]
    service.app = redirecting
    service.act = (request) => {
      if (request.url.endsWith('/checkpoint')) return { status: 404 }
      if (request.headers['idempotency-key']) sent.push(`${request.method} ${keyOf(request)}`)
      return service.honest(request)
    }
    await fetch(path, { method, headers: KEYED })
    assert.deepEqual(sent, [`${method} ${CASES.key}`, ...javascript])
  })
}

for (const { about, status, location } of CASES.failures) {
  scene(`the error for ${about} has the first key`, async (service) => {
    service.app = () => redirectTo(status, location)
    service.act = (request) =>
      request.url === '/refused' ? { status: 400 } : service.honest(request)
    for (const headers of [{}, KEYED]) {
      service.ran = []
      const call = service.client().fetch('/pay', { method: 'POST', headers })
      await assert.rejects(call, ({ key }) => key === keyOf(service.ran[0]))
    }
  })
}

for (const { about, replicas, servers } of CASES.early) {
  scene(`a read that ran before its redirect is repeated: ${about}`, async (service) => {
    service.policy = policyWith(PUBLIC_KEYS.slice(0, replicas))
    service.log.signers = range(replicas).slice(0, 3)
    service.app = redirecting
    service.act = (request) => {
      const key = sha256(`byzantine-redirect/v1\n${CASES.key}\n`).toString('hex')
      const headers = { ...request.headers, 'idempotency-key': `"${key}"` }
      if (request.url === '/303') service.honest({ ...request, method: 'GET', url: '/', headers })
      return service.honest(request)
    }
    const { fetch } = service.client({ servers: service.servers.slice(0, servers) })
    const { status } = await fetch('/303', { method: 'POST', headers: KEYED })
    assert.deepEqual([status, ...service.ran.map(({ url }) => url)], [200, '/', '/303', '/'])
  })
}

for (const { about, coding, verifies, body } of CASES.codings) {
  test(`the content coding: ${about}`, async () => {
    const request = { method: 'GET', url: '/', headers: { 'idempotency-key': '"a"' }, body: '' }
    const { proof } = certify([], request, { body: CASES.content })
    const headers = [['content-encoding', coding]]
    const response = { status: 200, headers, body: Buffer.from(body, 'hex') }
    const found = await verify(await parsePolicy(policyWith(PUBLIC_KEYS)), response, {
      proof,
    }).then(
      (certified) => Buffer.from(certified.body).toString(),
      (error) => error.code,
    )
    assert.equal(found, verifies ? CASES.content : 'E_BODY')
  })
}

scene('calls that share a signal each report their own key', async (service) => {
  for (const reason of [undefined, new RangeError('enough'), Object.freeze(new Error('cold'))]) {
    const [stop, keys, { fetch }] = [new AbortController(), {}, service.client()]
    service.act = (request) => {
      keys[request.url] = keyOf(request)
      if (keys['/a'] && keys['/b']) stop.abort(reason)
    }
    const call = (path) => fetch(path, { method: 'POST', signal: stop.signal }).catch((it) => it)
    const errors = [...(await Promise.all([call('/a'), call('/b')])), await call('/unsent')]
    const { constructor, name, message } = stop.signal.reason
    assert.deepEqual(
      errors.map((it) => [it.key, it.constructor, it.name, it.message]),
      [keys['/a'], keys['/b'], undefined].map((key) => [key, constructor, name, message]),
    )
    assert.ok(errors.includes(stop.signal.reason))
  }
})

scene("an error before the send has the caller's key", async (service) => {
  for (const [client, signal] of [
    [service.client(), AbortSignal.abort()],
    [service.client({ policy: 'invalid' })],
  ]) {
    for (const key of ['one', 'other']) {
      const init = { method: 'POST', headers: { 'idempotency-key': key }, signal }
      await assert.rejects(client.fetch('/pay', init), { key })
    }
  }
})

scene('the copy of a shared reason can read its private fields', async (service) => {
  const withSecret = (Base) =>
    class extends Base {
      #why = 'closed'
      get why() {
        return this.#why
      }
      explain() {
        return this.#why
      }
    }
  for (const Reason of [Error, DOMException].map(withSecret)) {
    const [stop, keys, { fetch }] = [new AbortController(), {}, service.client()]
    service.act = (request) => {
      keys[request.url] = keyOf(request)
      if (keys['/a'] && keys['/b']) stop.abort(new Reason('enough'))
    }
    const call = (path) => fetch(path, { method: 'POST', signal: stop.signal }).catch((it) => it)
    const errors = await Promise.all([call('/a'), call('/b')])
    assert.deepEqual(
      errors.map((it) => [it.key, it instanceof Reason, it.why, it.explain()]),
      [keys['/a'], keys['/b']].map((key) => [key, true, 'closed', 'closed']),
    )
    for (const error of errors) assert.match(inspect(error), /enough/)
  }
})

/** Draws from lists, as a function of the seed. */
function chooser(seed) {
  let count = 0
  return (list) => list[sha256(`${seed} ${count++}`).readUInt32BE() % list.length]
}

scene('no response is older than the redirect to it, and errors have the key', async (service) => {
  const outcomes = new Set()
  for (const seed of range(150)) {
    const choose = chooser(seed)
    const statuses = range(choose([1, 2, 3, 4])).map(() => choose([301, 302, 303, 307, 308]))
    const methods = [choose(['POST', 'POST', 'PUT', 'DELETE', 'GET'])]
    for (const status of statuses) {
      const last = methods.at(-1)
      methods.push(status === 303 || (status < 303 && last === 'POST') ? 'GET' : last)
    }
    const early = methods.map(() => choose([true, false]))
    const end = choose(['page', 'page', 'page', 'abort', 'http://elsewhere.invalid/', 'http://['])
    const [stop, ran] = [new AbortController(), []]
    let firstKey
    service.offers = choose([true, false])
    service.app = ({ url }) => {
      const hop = Number(url.slice(1))
      const isStale = !range(hop).every((before) => ran.includes(before))
      ran.push(hop)
      if (hop < statuses.length) return redirectTo(statuses[hop], `/${hop + 1}`)
      if (end.startsWith('http')) return redirectTo(303, end)
      return { body: isStale ? 'stale' : 'fresh' }
    }
    service.act = (request) => {
      if (request.url === '/0' && !firstKey) {
        let key = (firstKey = keyOf(request))
        for (const hop of range(methods.length).slice(1)) {
          key = sha256(`byzantine-redirect/v1\n${key}\n`).toString('hex')
          const headers = { ...request.headers, 'idempotency-key': `"${key}"` }
          if (early[hop])
            service.honest({ ...request, method: methods[hop], url: `/${hop}`, headers })
        }
      }
      if (end === 'abort' && request.url === `/${statuses.length}` && !stop.signal.aborted) {
        return stop.abort()
      }
      if (!request.headers['byzantine-read']) return service.honest(request)
      return signRead(service.log, request, service.app(request))
    }
    const { fetch } = service.client({ unorderedReads: choose([true, false]) })
    const call = (key, signal) =>
      fetch('/0', { method: methods[0], headers: key ? { 'idempotency-key': key } : {}, signal })
    const judge = (key, signal) =>
      call(key, signal).then(
        async (response) => {
          assert.equal(await response.text(), 'fresh', `seed ${seed}`)
          return 'fresh'
        },
        (error) => {
          assert.equal(error.key, firstKey, `seed ${seed}: ${error}`)
          return error.code === 'E_KEY_TAKEN' ? error.code : error.name
        },
      )
    const outcome = await judge(choose([undefined, `order-${seed}`]), stop.signal)
    const isDisturbed = methods.some((method, hop) => hop > 0 && early[hop] && !isRead(method))
    if (end === 'page' && !isDisturbed) assert.equal(outcome, 'fresh', `seed ${seed}`)
    outcomes.add(outcome)
    await judge(firstKey)
    const writes = ran.filter((hop) => !isRead(methods[hop]))
    assert.deepEqual(writes, [...new Set(writes)], `seed ${seed}: a write ran twice`)
  }
  assert.deepEqual([...outcomes].sort(), ['AbortError', 'E_KEY_TAKEN', 'TypeError', 'fresh'])
})
