// The gateways' failures, and the order in which gateways are tried.

/** @import { Noticed } from '../../byzantine.js' */
/** @import { ByzantineError } from '../errors.js' */

const SHUNNED_MS = 10_000

export class Gateways {
  /** @type {Noticed[]} */
  #records
  #turn = Math.floor(Math.random() * 2 ** 30)

  /** @param {string[]} servers */
  constructor(servers) {
    this.#records = servers.map((gateway) => ({ gateway, lies: 0, failures: 0, failedAtMs: 0 }))
  }

  /**
   * Returns all gateways: healthy ones in rotation, then recently failed ones, then faulty ones.
   * @returns {string[]}
   */
  nextLap() {
    /** @type {string[][]} */
    const ranks = [[], [], []]
    for (const { gateway, lies, failedAtMs } of this.#records) {
      ranks[lies > 0 ? 2 : Number(Date.now() - failedAtMs < SHUNNED_MS)].push(gateway)
    }
    const turn = this.#turn++
    return ranks.flatMap((rank) => rank.map((_, i) => rank[(turn + i) % rank.length]))
  }

  /** @param {string} gateway */
  failed(gateway) {
    this.#record(gateway).failures++
    this.shun(gateway)
  }

  /**
   * Moves a gateway behind the healthy ones for a while.
   * @param {string} gateway
   */
  shun(gateway) {
    this.#record(gateway).failedAtMs = Date.now()
  }

  /**
   * Records a response that failed verification while another one passed.
   * @param {string} gateway
   * @param {ByzantineError} error
   */
  lied(gateway, error) {
    const record = this.#record(gateway)
    record.lies++
    record.lastLie = error
  }

  /** @returns {Noticed[]} */
  noticed() {
    return this.#records.filter(({ failures }) => failures).map((it) => ({ ...it }))
  }

  /** @param {string} gateway One of the client's servers. */
  #record(gateway) {
    return /** @type {Noticed} */ (this.#records.find((it) => it.gateway === gateway))
  }
}
