// Payments through real replicas, whose sidecars are killed while they hold requests.

import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { createClient } from '../byzantine.js'
import { FULL, range } from './support/environment.js'
import { startWallet } from './support/wallet.js'

const PAYMENTS = FULL ? 20_000 : 50
const PAYERS = FULL ? 128 : 8
/** `byz run` gives up a sidecar that ends five times in a minute. */
const SPARED_MS = 16_000

/** Kills a sidecar that has a request, whenever the last victim is back. */
class Killer {
  kills = 0
  /** The keys of the requests that a sidecar had been sent, and died without answering. */
  cutOff = new Set()
  #holders = new Map()
  #heldAtKill = new Map()
  #killedAt = new Map()

  onEvent = ({ type, key, gateway }) => {
    if (type === 'sent') this.#holders.set(key, gateway)
    else this.#holders.delete(key)
    if (type === 'failed' && this.#heldAtKill.get(key) === gateway) this.cutOff.add(key)
  }

  async strike(wallet) {
    await setTimeout(randomInt(FULL ? 20_000 : 100))
    const enough = !FULL && this.cutOff.size > 0
    if (enough || !(await wallet.allReady())) return
    const isDue = (gateway) => Date.now() - (this.#killedAt.get(gateway) ?? 0) > SPARED_MS
    const victim = [...this.#holders.values()].find(isDue)
    if (!victim) return
    wallet.kill(wallet.servers.indexOf(victim))
    this.#heldAtKill = new Map([...this.#holders].filter(([, gateway]) => gateway === victim))
    this.#killedAt.set(victim, Date.now())
    this.kills++
  }
}

test(
  'no payment is lost and none is made twice',
  { timeout: FULL ? 3_600_000 : 180_000 },
  async (t) => {
    const [wallet, killer] = [await startWallet(t), new Killer()]
    const { servers, policy } = wallet
    const client = createClient({
      servers,
      policy,
      timeoutMs: 20_000,
      deadlineMs: 120_000,
      onEvent: killer.onEvent,
    })
    const call = async (path, json) => {
      const response = await client.fetch(
        path,
        json && { method: 'POST', body: JSON.stringify(json) },
      )
      assert.deepEqual([response.ok, response.certified.unchecked], [true, []])
      return response.json()
    }
    await call('/accounts', { owner: 'ada', opening: 1_000_000 })
    await call('/accounts', { owner: 'bob', opening: 0 })

    let sent = 0
    const balances = []
    const goesOn = () => !t.signal.aborted && (sent < PAYMENTS || killer.cutOff.size === 0)
    const repeat = async (step) => {
      while (goesOn()) await step()
    }
    const pay = async () => {
      sent++
      balances.push((await call('/payments', { from: 'ada', to: 'bob', amount: 1 })).to.balance)
    }
    await Promise.all([
      repeat(() => killer.strike(wallet)),
      ...range(PAYERS).map(() => repeat(pay)),
    ])

    // Each payment saw a balance of its own, and there was none besides.
    assert.deepEqual(
      balances.sort((a, b) => a - b),
      range(sent + 1).slice(1),
    )
    assert.equal((await call('/accounts/bob')).balance, sent)
    assert.deepEqual(
      client.noticed().filter(({ lies }) => lies > 0),
      [],
    )
    t.diagnostic(`${sent} payments, each once; ${killer.kills} kills cut off ${killer.cutOff.size}`)
  },
)
