// Fork detection: all responses must belong to one log (step 16).

import { fromBase64, fromUtf8 } from '../bytes.js'
import { demand } from '../errors.js'
import { linesOf } from '../grammar.js'
import { bySize, isConsistent, rollback } from '../merkle.js'
import { parseCheckpoint, WELL_KNOWN } from '../proof.js'
import { exchange } from './exchange.js'
import { within } from './timeout.js'

const MAX_PATH_BYTES = 64 * 45
const HEAD_START_MS = 1000

export class Log {
  #settings
  #gateways
  #linking = new Map()
  #queue = Promise.resolve()
  /** What `largest` will be if all in the queue are admitted. */
  #expected

  constructor(settings, gateways) {
    this.#settings = settings
    this.#gateways = gateways
    this.largest = settings.checkpoint ? parseCheckpoint(settings.checkpoint) : undefined
  }

  /**
   * Demands consistency with the largest checkpoint. Calls take turns, or two of them could each
   * accept a branch; but each asks for its path at once, so that none waits for a row of questions.
   */
  admit(checkpoint, gateway, faults) {
    this.largest ??= checkpoint
    const linkTo = (known) => this.#linkOnce(bySize(known, checkpoint), gateway, faults)
    const expected = this.#expected ?? this.largest
    const early = linkTo(expected)
    early.catch(() => (this.#expected = undefined))
    this.#expected = bySize(expected, checkpoint)[1]
    const turn = this.#queue.then(async () => {
      await (this.largest.text === expected.text ? early : linkTo(this.largest))
      this.largest = bySize(this.largest, checkpoint)[1]
    })
    this.#queue = turn.catch(() => undefined)
    return turn
  }

  /** The answers of one batch share their checkpoint, and so one question. */
  #linkOnce(trees, gateway, faults) {
    const name = trees[0].text + trees[1].text
    const forget = () => this.#linking.delete(name)
    const linking = this.#linking.get(name) ?? this.#link(trees, gateway, faults).finally(forget)
    this.#linking.set(name, linking)
    return linking
  }

  /** A bad path proves nothing and a good one everything, whoever sends it. */
  async #link(trees, gateway, faults) {
    if (trees[0].size === trees[1].size) {
      if (await isConsistent(trees, [])) return
      throw rollback(trees, { proven: true })
    }
    const { servers, timeoutMs } = this.#settings
    const deniers = new Set()
    const askAll = (gateways, ms) =>
      within(ms, undefined, (signal) =>
        Promise.any(gateways.map((one) => this.#askPath(one, trees, deniers, signal))),
      )
    try {
      await askAll([gateway], HEAD_START_MS).catch(() => {
        this.#gateways.shun(gateway)
        return askAll(servers, timeoutMs)
      })
    } catch {
      const denied = deniers.size > faults || deniers.size === servers.length
      demand(denied, 'E_BUSY', 'no gateway has shown yet that the log continues the one seen')
      throw rollback(trees)
    }
  }

  async #askPath(gateway, trees, deniers, signal) {
    const url = `${gateway}${WELL_KNOWN}/consistency/${trees[0].size}/${trees[1].size}`
    const { status, body } = await exchange(this.#settings, url, { signal }, MAX_PATH_BYTES)
    const path = linesOf(fromUtf8(body)).map(fromBase64)
    if (path.every((hash) => hash.length === 32) && (await isConsistent(trees, path))) return
    if (status === 200 || status === 404) deniers.add(gateway)
    throw rollback(trees)
  }
}
