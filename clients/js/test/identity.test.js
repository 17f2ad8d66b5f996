// Signed requests, against four real replicas of an app that says whom it takes its caller for.

import assert from 'node:assert/strict'
import { createHash, KeyObject, randomUUID } from 'node:crypto'
import { test } from 'node:test'
import { createSigner, httpbis } from 'http-message-signatures'
import { createClient, parsePolicy } from '../byzantine.js'
import { launch } from './support/browser.js'
import { REPOSITORY } from './support/environment.js'
import { startService } from './support/wallet.js'

const APP = `${REPOSITORY}/testing/acceptance/apps/callers`
const PATIENT = { timeoutMs: 60_000, deadlineMs: 120_000 }

const expiringKey = () => `until-${Date.now() + 300_000}-${randomUUID()}`

async function newIdentity(extractable = false) {
  const identity = await crypto.subtle.generateKey('Ed25519', extractable, ['sign', 'verify'])
  const bytes = await crypto.subtle.exportKey('raw', identity.publicKey)
  return [identity, Buffer.from(bytes).toString('base64')]
}

async function byLibrary(t, { servers, policy }) {
  const [[identity, own], body] = [await newIdentity(true), '{"amount":5}']
  const config = {
    key: createSigner(KeyObject.from(identity.privateKey), 'ed25519', own),
    name: 'byzantine',
    fields: ['@method', '@path', '@query', 'idempotency-key', 'content-digest', 'content-type'],
    params: ['created', 'expires', 'keyid', 'alg', 'tag'],
    paramValues: { tag: (await parsePolicy(policy)).origin },
  }
  for (const target of ['/pay', '/pay?to=b%20b&x']) {
    const headers = {
      'content-type': 'application/json',
      'content-digest': `sha-256=:${createHash('sha256').update(body).digest('base64')}:`,
      'idempotency-key': `"${expiringKey()}"`,
    }
    const request = { method: 'POST', url: servers[0] + target, headers }
    const signed = await httpbis.signMessage(config, request)
    const call = await (await fetch(signed.url, { ...signed, body })).json()
    assert.deepEqual([call.client, call.request], [own, `POST ${target}`])
  }
  t.diagnostic(`the app saw ${own}`)
}

async function inNode(t, { servers, policy }) {
  const [identity, own] = await newIdentity()
  const { fetch } = createClient({ servers, policy, identity, ...PATIENT })
  const headers = { 'x-a': 'Zürich', 'x-dropped': '1', 'byzantine-client': 'eve' }
  const call = await (await fetch('/pay?', { method: 'POST', headers, body: '5' })).json()
  assert.equal(call.client, own)
  assert.ok(call.headers.includes('x-a') && !call.headers.includes('x-dropped'))

  const moved = { method: 'POST', headers: { 'idempotency-key': expiringKey() } }
  const [first, again] = [await fetch('/moved', moved), await fetch('/moved', moved)]
  assert.equal(first.certified.leaf, again.certified.leaf)
  const { client, request } = await first.json()
  assert.deepEqual([client, request], [own, 'GET /target'])

  await assert.rejects(fetch('/', { headers: { 'idempotency-key': 'order-17' } }), /until-/)
  const mistaken = createClient({ servers, policy, identity: identity.privateKey })
  await assert.rejects(mistaken.fetch('/'), /Ed25519 key pair/)
  const mixed = { ...identity, publicKey: (await newIdentity())[0].publicKey }
  const refused = createClient({ servers, policy, identity: mixed, ...PATIENT }).fetch('/')
  await assert.rejects(refused, { code: 'E_NO_PROOF', status: 401, message: /does not match/ })
}

/** Runs in the page. */
async function signInPage(options) {
  const { createClient } = await import('/.well-known/byzantine/byzantine.js')
  const identity = await crypto.subtle.generateKey('Ed25519', false, ['sign', 'verify'])
  const bytes = new Uint8Array(await crypto.subtle.exportKey('raw', identity.publicKey))
  const init = { method: 'POST', headers: { 'x-a': '1' }, body: 'ten' }
  const response = await createClient({ ...options, identity }).fetch('/pay', init)
  return {
    own: btoa(String.fromCharCode(...bytes)),
    exported: await crypto.subtle.exportKey('pkcs8', identity.privateKey).catch((it) => it.name),
    call: await response.json(),
    unchecked: response.certified.unchecked,
  }
}

async function inChromium(t, { servers, policy }) {
  const browser = await launch()
  t.after(() => browser.close())
  const page = await browser.newPage()
  await page.goto(`${servers[0]}/.well-known/byzantine/`)
  // The other gateways are other origins, so the request needs a preflight too.
  const options = { servers: servers.slice(1), policy, ...PATIENT }
  const { own, exported, call, unchecked } = await page.evaluate(signInPage, options)
  assert.deepEqual([call.client, exported, unchecked], [own, 'InvalidAccessError', []])
  assert.ok(call.headers.includes('x-a') && !call.headers.includes('user-agent'))
  t.diagnostic(`the app saw ${call.client}; exporting the private key: ${exported}`)
}

test("the app gets the client's key", { timeout: 300_000 }, async (t) => {
  const service = await startService(t, '-f', `${APP}.yaml`, '--', 'python3', `${APP}.py`)
  await t.test('from the package http-message-signatures', (t) => byLibrary(t, service))
  await t.test('from the client in Node', (t) => inNode(t, service))
  await t.test('from Chromium, with a key that cannot be exported', (t) => inChromium(t, service))
})
