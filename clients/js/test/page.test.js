// The page and the module in Chromium.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, test } from 'node:test'
import { checkLooks, INSECURE_HOST, launch } from './support/browser.js'
import { FULL, PACKAGE, range } from './support/environment.js'
import { Puppets } from './support/puppets.js'
import {
  allVectors,
  expected,
  handMade,
  legacyVectors,
  mutations,
  outcome,
} from './support/vectors.js'
import { startWallet } from './support/wallet.js'

const HOME = '/.well-known/byzantine/'
const PATIENT = { timeout: 180_000 }

const browser = await launch()
after(() => browser.close())

async function open(t, gateway) {
  const [page, errors] = [await browser.newPage(), []]
  page.on('pageerror', (error) => errors.push(error))
  t.after(async () => {
    await page.close()
    assert.deepEqual(errors, [])
  })
  await page.goto(gateway + HOME)
  return page
}

/** Fills in the form, presses Enter, and returns the verdict and the body that are shown. */
async function send(page, path, json) {
  await page.waitForSelector('#send:enabled')
  await page.selectOption('[name=verb]', json ? 'POST' : 'GET')
  if (json) await page.fill('[name=content]', JSON.stringify(json))
  await page.fill('[name=path]', path)
  await page.keyboard.press('Enter')
  await page.waitForSelector('#send[aria-disabled=false]')
  return Promise.all([page.textContent('#verdict'), page.textContent('#body')])
}

/** Opens accounts until the page makes a charge, and at every gateway; then adds them up. */
async function bankUntil(t, page, charge, whenCharged) {
  const items = page.locator('#seen li, #reported li')
  const charged = items.filter({ hasText: charge })
  let accounts = 0
  while ((await charged.count()) === 0) await openAccount(page, `guest-${++accounts}`)
  await whenCharged?.(page)
  while (accounts < 4) await openAccount(page, `guest-${++accounts}`)
  assert.deepEqual(await send(page, '/total'), verified(200, { total: 100 * accounts }))
  const slandered = items.filter({ hasText: /invalid|wrong/, hasNotText: charge })
  assert.deepEqual(await slandered.allTextContents(), [])
  t.diagnostic(`${accounts + 1} right answers. ${await charged.textContent()}`)
}

async function openAccount(page, owner) {
  const shown = await send(page, '/accounts', { owner, opening: 100 })
  assert.deepEqual(shown, verified(201, { balance: 100, owner }))
}

function verified(status, json) {
  return [`✓ Verified: the app returned ${status}.`, `${JSON.stringify(json)}\n`]
}

test('a lying gateway is passed over and named, legibly', PATIENT, async (t) => {
  const { servers } = await startWallet(t, '--fault', '2=lying-gateway')
  await bankUntil(t, await open(t, servers[0]), 'Gateway 2 sent an invalid response', checkLooks)
})

test('a replica with wrong answers is outvoted and named', PATIENT, async (t) => {
  const { servers } = await startWallet(t, '--fault', '1=wrong-answer')
  await bankUntil(t, await open(t, servers[0]), 'Replica 1 returned a wrong response')
})

test('an equivocating replica is named, with its evidence file', PATIENT, async (t) => {
  const { servers } = await startWallet(t, '--fault', '0=equivocate')
  const page = await open(t, servers[1])
  await bankUntil(t, page, /Replica 0 is convicted: replica 0 signed two batches/)
  const file = await fetch(await page.getAttribute('#reported a[download]', 'href'))
  assert.match(await file.text(), /^byzantine-evidence\/v1\nkind double-vote\n/)
})

test('a single provider is verified, and called what it is', PATIENT, async (t) => {
  const { servers } = await startWallet(t, '--faults', '0')
  const page = await open(t, servers[0])
  await openAccount(page, 'ada')
  assert.match(await page.textContent('#summary'), /single provider.*does not show that/)
  assert.match(await page.textContent('#tree'), /Signed by its only replica/)
})

test('a killed gateway is passed over and named', PATIENT, async (t) => {
  const wallet = await startWallet(t)
  const page = await open(t, wallet.servers[0])
  await wallet.unsupervised(async () => {
    wallet.kill(3)
    await bankUntil(t, page, 'Gateway 3 gave no usable response')
  })
})

/** Puppets that serve the page as a gateway behind a load balancer does. */
async function puppetsWithPage(t) {
  const service = await Puppets.start(t)
  const file = (name, type) => ({
    fields: [['content-type', `text/${type}`]],
    body: readFileSync(`${PACKAGE}/${name}`),
  })
  const files = {
    '': file('page/index.html', 'html'),
    'page.css': file('page/page.css', 'css'),
    'page.js': file('page/page.js', 'javascript'),
    'byzantine.js': file('byzantine.js', 'javascript'),
    'byzantine-epochs.js': file('byzantine-epochs.js', 'javascript'),
    policy: { body: service.policy },
    service: { body: '{"replica":0,"faults":1,"ports":[],"noticed":[]}' },
  }
  service.act = (request) => files[request.url.replace(HOME, '')] ?? service.honest(request)
  return service
}

test('markup is shown as text, and an altered answer not at all', PATIENT, async (t) => {
  const service = await puppetsWithPage(t)
  const [page, honest] = [await open(t, service.servers[0]), service.act]
  service.app = () => ({ fields: [['set-cookie', 'a=b']], body: '<b>bold</b>' })
  for (const _ of range(2)) assert.equal((await send(page, '/'))[1], '<b>bold</b>')
  assert.match(await page.textContent('#unchecked'), /cookie and user-agent/)
  service.act = (request) => ({ ...honest(request), body: 'other' })
  const [verdict, body] = await send(page, '/')
  assert.match(verdict, /No verified response. E_BODY/)
  assert.deepEqual([body, await page.isVisible('#proof')], ['', false])
})

test("the app's redirect is not held against a gateway", PATIENT, async (t) => {
  const service = await puppetsWithPage(t)
  const page = await open(t, service.servers[0])
  service.app = () => ({ status: 302, fields: [['location', '/new']] })
  assert.match((await send(page, '/old'))[0], /E_REDIRECTED/)
  assert.equal(await page.textContent('#seen'), 'None so far.')
  assert.equal(await page.locator('#steps .bad').count(), 0)
})

/** Chooses a vector's files, and returns the verdict, the body and the caveat that are shown. */
async function verifyFiles(
  page,
  { response: { status, headers, body }, proof, policy },
  before = '',
) {
  const head = [`HTTP/1.1 ${status} Any`, ...headers.map((field) => field.join(': '))]
  const response = Buffer.from(`${before}${head.join('\r\n')}\r\n\r\n${body}`, 'latin1')
  for (const [name, content] of Object.entries({ response, proof, policy })) {
    const files = content ? [{ name, mimeType: 'text/plain', buffer: Buffer.from(content) }] : []
    await page.setInputFiles(`#saved [name=${name}]`, files)
  }
  await page.click('#saved button')
  await page.waitForSelector('#verdict span')
  return Promise.all(['#verdict', '#body', '#unchecked'].map((id) => page.textContent(id)))
}

test('saved responses are verified, and legacy ones marked', PATIENT, async (t) => {
  const page = await open(t, (await puppetsWithPage(t)).servers[0])
  await page.click('text=Verify a saved response')
  const genuine = ({ expect, certified }) => expect === 'verified' && certified
  const legacy = legacyVectors().filter(genuine)
  for (const vector of [legacy.find(({ proof }) => proof), legacy.at(-1)]) {
    const [verdict, body, caveat] = await verifyFiles(page, vector)
    assert.match(verdict, /^✓ Verified.*legacy format/)
    assert.equal(body, vector.certified.body)
    assert.match(caveat, /does not cover the request's header fields/)
  }
  const current = handMade.find(({ name }) => name === 'get.json')
  const [verdict] = await verifyFiles(page, current, 'HTTP/1.1 100 Continue\r\n\r\n')
  assert.equal(verdict, '✓ Verified: the app returned 200.')
  const altered = { ...legacy.at(-1), response: { ...legacy.at(-1).response, body: 'other' } }
  assert.match((await verifyFiles(page, altered))[0], /Not verified. E_BODY/)
  assert.match((await verifyFiles(page, current, 'HTTP/2 302\n\n'))[0], /E_REDIRECTED/)
  assert.match((await verifyFiles(page, current, 'text'))[0], /not an HTTP response/)
  assert.match((await verifyFiles(page, current, '\xff\xfe'))[0], /UTF-16/)
  const { headers, body } = current.response
  const sized = [...headers, ['content-length', body.length]]
  /** @param {string} added */
  const edited = (added) => ({
    response: { ...current.response, headers: sized, body: body + added },
    policy: Buffer.from(`\ufeff${current.policy.replaceAll('\n', '\r\n')}`, 'utf16le'),
  })
  assert.equal((await verifyFiles(page, edited('\r\n'), '\xef\xbb\xbf\n'))[0], verdict)
  assert.match((await verifyFiles(page, edited('x\n')))[0], /E_BODY/)
})

/**
 * Runs in the page: the certified body of each saved response, or `refused`.
 * @param {{ policy: string, file: string }[]} cases
 * @returns {Promise<string[]>}
 */
async function runSaved(cases) {
  const { parsePolicy, verifySaved } = await import('/.well-known/byzantine/byzantine.js')
  const { verifyFile } = await import('/.well-known/byzantine/page.js')
  const [policies, results] = [{}, []]
  for (const { policy, file } of cases) {
    const trusted = await (policies[policy] ??= parsePolicy(policy))
    const bytes = Uint8Array.from(file, (byte) => byte.charCodeAt(0))
    const check = (saved) => verifySaved(trusted, saved, { redirected: saved.redirected })
    const ending = verifyFile(bytes, check).then(({ body }) => String.fromCharCode(...body))
    results.push(await ending.catch(() => 'refused'))
  }
  return results
}

test('the page accepts the same edited files as the Rust verifier', PATIENT, async (t) => {
  const page = await open(t, (await puppetsWithPage(t)).servers[0])
  const cases = mutations().filter(({ original }) => original.certified)
  const given = cases.map(({ original: { policy }, file }) => ({ policy, file }))
  const found = await page.evaluate(runSaved, given)
  const differing = cases.filter(({ original, expect }, i) => {
    return found[i] !== (expect === 'verified' ? original.certified.body : 'refused')
  })
  assert.deepEqual(
    differing.map(({ name }) => name),
    [],
  )
  assert.ok(cases.filter(({ plain }) => !plain).length >= 100)
})

test('the page follows epochs, for live and saved responses', PATIENT, async (t) => {
  const service = await puppetsWithPage(t)
  const page = await open(t, service.servers[0])
  await send(page, '/')
  const keys = await page.textContent('#replicas')
  range(2).forEach(() => service.reconfigure())
  assert.equal((await send(page, '/'))[0], '✓ Verified: the app returned 200.')
  assert.match(await page.textContent('#epoch:not(:empty)'), /keys of epoch 2/)
  assert.notEqual(await page.textContent('#replicas'), keys)
  const proof = await page.textContent('#proof-text')
  const response = { status: 200, headers: [['x-app', 'echo']], body: 'GET / ' }
  await page.click('text=Verify a saved response')
  assert.match((await verifyFiles(page, { response, proof }))[0], /^✓ Verified/)
})

test('without crypto.subtle the page names the remedy', PATIENT, async (t) => {
  const { servers } = await puppetsWithPage(t)
  const page = await open(t, servers[0].replace('127.0.0.1', INSECURE_HOST))
  assert.match(await page.textContent('#problem:not(:empty)'), /E_NO_CRYPTO.*HTTPS.*byz proxy/)
})

/** Runs in the page: each vector's outcome, and the milliseconds that it took. */
async function runVectors(outcome, vectors) {
  const { parsePolicy, verify } = await import('/.well-known/byzantine/byzantine.js')
  const [policies, results] = [{}, []]
  for (const vector of vectors) {
    const [policy, start] = [
      (policies[vector.policy] ??= parsePolicy(vector.policy)),
      performance.now(),
    ]
    results.push([await outcome(verify, policy, vector), performance.now() - start])
  }
  return JSON.stringify(results)
}

test('a call that the browser blocks names CORS, and the flag allows it', PATIENT, async (t) => {
  const closed = await startWallet(t, '--faults', '0')
  const [home] = closed.servers
  const opened = await startWallet(t, '--faults', '0', '--cors-origin', home)
  const page = await browser.newPage()
  t.after(() => page.close())
  const callFrom = async (origin, { servers, policy }) => {
    await page.goto(`${origin}${HOME}service`)
    return page.evaluate(
      async ([module, options]) => {
        const { createClient } = await import(module)
        const stop = new AbortController()
        const onEvent = ({ error }) => error?.code === 'E_UNREACHABLE' && stop.abort(error.message)
        const call = createClient({ ...options, onEvent }).fetch('/total', { signal: stop.signal })
        return call.then(({ status }) => status, String)
      },
      [`${HOME}byzantine.js`, { servers, policy }],
    )
  }
  assert.equal(await callFrom(home, opened), 200)
  const [other] = opened.servers
  assert.match(await callFrom(other, closed), RegExp(`CORS.*allow ${other} .*--cors-origin`))
})

test('the vectors end alike in the browser, and quickly', PATIENT, async (t) => {
  const page = await open(t, (await puppetsWithPage(t)).servers[0])
  const run = async (vectors) =>
    JSON.parse(await page.evaluate(`(${runVectors})(${outcome}, ${JSON.stringify(vectors)})`))
  const vectors = allVectors()
  assert.deepEqual(
    (await run(vectors)).map(([result]) => result),
    vectors.map(expected),
  )
  const transfer = handMade.find(({ name }) => name === 'transfer.json')
  const times = (await run(Array(201).fill(transfer))).map(([, ms]) => ms).sort((a, b) => a - b)
  t.diagnostic(`${vectors.length} vectors; median of a proof: ${times[100].toFixed(1)} ms`)
  // On a busy machine, a time says nothing about the code.
  if (FULL) assert.ok(times[100] <= 2)
})
