// Repeats a refresh. Each one adds requests to the bank's ledger, so an unused page slows down.

const ACTIVE_MS = 2000
const IDLE_MS = 15_000
const IDLE_AFTER_MS = 2 * 60 * 1000

export class Poller {
  #usedAt = performance.now()
  #wake = () => {}

  /** Refreshes as soon as the current refresh has ended. */
  now() {
    this.#usedAt = performance.now()
    this.#wake()
  }

  /**
   * Never runs two refreshes at once, so an older response cannot replace a newer one.
   * @param {() => Promise<void>} refresh
   * @returns {Promise<never>}
   */
  async run(refresh) {
    document.addEventListener('visibilitychange', () => this.now())
    addEventListener('focus', () => this.now())
    for (;;) {
      const woken = new Promise((resolve) => (this.#wake = () => resolve(undefined)))
      if (!document.hidden) await refresh()
      const idle = performance.now() - this.#usedAt > IDLE_AFTER_MS
      const timer = setTimeout(this.#wake, idle ? IDLE_MS : ACTIVE_MS)
      await woken
      clearTimeout(timer)
    }
  }
}
