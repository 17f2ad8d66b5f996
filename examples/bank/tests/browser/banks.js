// The banks A, V and B under `byz run`, with a courier between them.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { createClient, parsePolicy } from '../../../../clients/js/byzantine.js'
import { INSECURE_HOST } from '../../../../clients/js/test/support/browser.js'
import { PROGRAMS, REPOSITORY } from '../../../../clients/js/test/support/environment.js'
import { startService } from '../../../../clients/js/test/support/wallet.js'

const SUPPLY = 1_000_000

/** Each bank's `call` signs as the administrator, who owns all EUR at A. */
export async function startA(t) {
  const identity = await crypto.subtle.generateKey('Ed25519', false, ['sign', 'verify'])
  const key = Buffer.from(await crypto.subtle.exportKey('raw', identity.publicKey))
  const administrator = { identity, key: key.toString('base64') }
  const a = await startBank(t, 'a', administrator, '--host', 'localhost', '--host', INSECURE_HOST)
  const { currency } = await a.call('POST', '/currencies', { code: 'EUR', supply: SUPPLY })
  return { a, currency, administrator }
}

/** Connects A through V to B, where gateway 2 lies. */
export async function startPeers(t, { a, currency, administrator }) {
  const [v, b] = await Promise.all([
    startBank(t, 'v', administrator),
    startBank(t, 'b', administrator, '--fault', '2=lying-gateway'),
  ])
  const peer = ({ policy }) => ({ policy, limits: { [currency]: SUPPLY }, trust: 'contract' })
  await Promise.all([
    a.call('PUT', '/banks/v', peer(v)),
    v.call('PUT', '/banks/a', peer(a)),
    v.call('PUT', '/banks/b', peer(b)),
    b.call('PUT', '/banks/v', peer(v)),
  ])
  return { v, b }
}

async function startBank(t, name, { identity, key }, ...options) {
  const directory = mkdtempSync(`${tmpdir()}/bank-page-`)
  t.after(() => rmSync(directory, { recursive: true }))
  const manifest = readFileSync(`${REPOSITORY}/examples/bank/${name}.yaml`, 'utf8')
  writeFileSync(`${directory}/bank.yaml`, manifest.replaceAll('ADMINISTRATOR_KEY', key))
  const service = await startService(t, '-f', `${directory}/bank.yaml`, ...options)
  const { servers, policy } = service
  const client = createClient({ servers, policy, identity, deadlineMs: 120_000 })
  const call = async (method, path, json) => {
    const response = await client.fetch(path, { method, body: JSON.stringify(json) })
    assert.ok(response.ok, await response.clone().text())
    return response.json()
  }
  await call('PUT', '/banks/self', { policy })
  return { ...service, call, origin: (await parsePolicy(policy)).origin }
}

/** Carries receipts until none is left. */
export async function runCourier(...banks) {
  const gateways = banks.flatMap(({ servers }) => ['--bank', servers.join(',')])
  const stdio = ['ignore', 'ignore', 'inherit']
  const courier = spawn(`${PROGRAMS}/bank`, ['courier', '--once', ...gateways], { stdio })
  assert.deepEqual(await once(courier, 'close'), [0, null])
}
