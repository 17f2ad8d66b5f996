// The gateways' failures, and the order in which gateways are tried.

const SHUNNED_MS = 10_000

export class Gateways {
  #records
  #turn = Math.floor(Math.random() * 2 ** 30)

  constructor(servers) {
    const blank = (gateway) => [gateway, { gateway, lies: 0, failures: 0, failedAtMs: 0 }]
    this.#records = new Map(servers.map(blank))
  }

  /** All of them: the sound ones in rotation, then who failed lately, then who ever lied. */
  nextLap() {
    const ranks = [[], [], []]
    for (const { gateway, lies, failedAtMs } of this.#records.values()) {
      ranks[lies > 0 ? 2 : Number(Date.now() - failedAtMs < SHUNNED_MS)].push(gateway)
    }
    const turn = this.#turn++
    return ranks.flatMap((rank) => rank.map((_, i) => rank[(turn + i) % rank.length]))
  }

  failed(gateway) {
    this.#records.get(gateway).failures++
    this.shun(gateway)
  }

  shun(gateway) {
    this.#records.get(gateway).failedAtMs = Date.now()
  }

  lied(error) {
    const record = this.#records.get(error.gateway)
    record.lies++
    record.lastLie = error
  }

  noticed() {
    return [...this.#records.values()].filter(({ failures }) => failures).map((it) => ({ ...it }))
  }
}
