// Fork detection: all responses must belong to one log (step 16).

import { fromBase64 } from '../bytes.js'
import { ByzantineError, demand } from '../errors.js'
import { page } from '../exchange.js'
import { linesOf } from '../grammar.js'
import { bySize, isConsistent, rollback } from '../merkle.js'
import { parseCheckpoint } from '../proof.js'
import { within } from './timeout.js'

/** @import { Trees } from '../merkle.js' */
/** @import { Checkpoint } from '../proof.js' */
/** @import { Gateways } from './gateways.js' */
/** @import { Settings } from './settings.js' */

const MAX_PATH_BYTES = 64 * 45
const HEAD_START_MS = 1000
const EXPIRED = 'E_CHECKPOINT_EXPIRED'

/**
 * @param {Trees} trees
 * @returns {ByzantineError}
 */
function expired([first, second]) {
  const message =
    `the gateways have pruned the hashes for the checkpoint of size ${first.size}, so a fork since ` +
    'then cannot be ruled out. If it is old enough for that, create the client without it'
  return new ByzantineError(EXPIRED, message, { checkpoints: [first.text, second.text] })
}

export class Log {
  #settings
  #gateways
  /** @type {Map<string, Promise<void>>} */
  #linking = new Map()
  #queue = Promise.resolve()
  /**
   * The value of `largest` once all queued checkpoints are admitted.
   * @type {Checkpoint | undefined}
   */
  #expected

  /**
   * @param {Settings} settings
   * @param {Gateways} gateways
   */
  constructor(settings, gateways) {
    this.#settings = settings
    this.#gateways = gateways
    this.largest = settings.checkpoint ? parseCheckpoint(settings.checkpoint) : undefined
  }

  /**
   * Requires consistency with the largest checkpoint. Calls are admitted one at a time, or two of
   * them could each accept a different branch. Each still requests its path at once, so that no
   * call waits for a series of requests.
   * @param {Checkpoint} checkpoint
   * @param {string} gateway
   * @param {number} faults
   * @returns {Promise<void>}
   */
  admit(checkpoint, gateway, faults) {
    this.largest ??= checkpoint
    /** @param {Checkpoint} known */
    const linkTo = (known) => this.#linkOnce(bySize(known, checkpoint), gateway, faults)
    const expected = this.#expected ?? this.largest
    const early = linkTo(expected)
    early.catch(() => (this.#expected = undefined))
    this.#expected = bySize(expected, checkpoint)[1]
    const turn = this.#queue.then(async () => {
      const largest = this.largest ?? checkpoint
      await (largest.text === expected.text ? early : linkTo(largest)).catch((error) => {
        if (error.code !== EXPIRED) throw error
        // The response may be the old one, and then the client's checkpoint is not at fault.
        demand(largest.size < checkpoint.size, 'E_BUSY', 'the response is too old to be compared')
        if (this.#settings.discardExpired?.(largest.text) !== true) throw error
      })
      this.largest = bySize(largest, checkpoint)[1]
    })
    this.#queue = turn.catch(() => undefined)
    return turn
  }

  /**
   * The responses of one batch share a checkpoint, so they share one consistency request.
   * @param {Trees} trees
   * @param {string} gateway
   * @param {number} faults
   * @returns {Promise<void>}
   */
  #linkOnce(trees, gateway, faults) {
    const name = trees[0].text + trees[1].text
    const forget = () => this.#linking.delete(name)
    const linking = this.#linking.get(name) ?? this.#link(trees, gateway, faults).finally(forget)
    this.#linking.set(name, linking)
    return linking
  }

  /**
   * An invalid path proves nothing, and a valid one is conclusive, whichever gateway sends it.
   * @param {Trees} trees
   * @param {string} gateway
   * @param {number} faults
   * @returns {Promise<void>}
   */
  async #link(trees, gateway, faults) {
    if (trees[0].size === trees[1].size) {
      if (await isConsistent(trees, [])) return
      throw rollback(trees, { proven: true })
    }
    const { servers, timeoutMs } = this.#settings
    /** @type {Map<string, number>} */
    const failures = new Map()
    /** @type {(gateways: string[], ms: number) => Promise<void>} */
    const askAll = (gateways, ms) =>
      within(ms, undefined, (signal) =>
        Promise.any(gateways.map((one) => this.#askPath(one, trees, failures, signal))),
      )
    try {
      await askAll([gateway], HEAD_START_MS).catch(() => {
        this.#gateways.shun(gateway)
        return askAll(servers, timeoutMs)
      })
    } catch {
      /** @param {number[]} statuses */
      const isAgreed = (...statuses) => {
        const { length } = [...failures.values()].filter((it) => statuses.includes(it))
        return length > faults || length === servers.length
      }
      // Once a correct gateway has pruned the path, denials say nothing: a lagging one denies too.
      if (isAgreed(410)) throw expired(trees)
      const denied = isAgreed(200, 404)
      demand(denied, 'E_BUSY', 'no gateway has proven that the log extends the last checkpoint')
      throw rollback(trees)
    }
  }

  /**
   * @param {string} gateway
   * @param {Trees} trees
   * @param {Map<string, number>} failures Gets the status of a denial, or of a pruned path.
   * @param {AbortSignal} signal
   * @returns {Promise<void>}
   */
  async #askPath(gateway, trees, failures, signal) {
    const name = `consistency/${trees[0].size}/${trees[1].size}`
    const { status, text } = await page(this.#settings, gateway, name, signal, MAX_PATH_BYTES)
    const path = linesOf(text).map(fromBase64)
    if (path.every((hash) => hash.length === 32) && (await isConsistent(trees, path))) return
    if ([200, 404, 410].includes(status)) failures.set(gateway, status)
    throw rollback(trees)
  }
}
