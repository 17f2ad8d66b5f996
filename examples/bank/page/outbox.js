// Places an order at most once, however often the network fails or the page is reloaded.
//
// An order is stored with its idempotency key before it is sent, and every retry uses that key.
// No other order is sent until a verified response shows whether this one ran.

import { MAX_LISTED, Refusal } from './bank.js'

/** @import { Answer } from '/.well-known/byzantine/byzantine.js' */
/** @import { Bank, Payment, Terms } from './bank.js' */
/** @import { Storage } from './storage.js' */

/**
 * @typedef {object} Unconfirmed
 * @property {Payment & { deadline: number }} order
 * @property {string} key The idempotency key.
 * @property {number} untilMs When the key expires, in agreed time. The order cannot run later.
 * @property {number} after The number of the wallet's newest order before this one.
 */

/** @typedef {{ placed: boolean, order: Payment, answer: Answer, reason?: string }} Outcome */

const KEY_LIFETIME_MS = 5 * 60 * 1000
const ORDER_LIFETIME_MS = 24 * 60 * 60 * 1000
const TOO_LATE = 'it did not reach the bank in time; you can send it again'

/** @type {(keyof Terms)[]} */
const TERMS = ['payer', 'receiver', 'amount', 'currency', 'route', 'deadline']

/** @type {(one: Terms, other: Terms) => boolean} */
const isSame = (one, other) => TERMS.every((name) => String(one[name]) === String(other[name]))

export class Outbox {
  #bank
  #storage
  #name

  /**
   * @param {Bank} bank
   * @param {Storage} storage
   * @param {string} fingerprint That of the pinned policy: an order is for one bank only.
   */
  constructor(bank, storage, fingerprint) {
    this.#bank = bank
    this.#storage = storage
    this.#name = `outbox ${fingerprint}`
  }

  /** @returns {Promise<Unconfirmed | undefined>} */
  waiting() {
    return this.#storage.get(this.#name)
  }

  /**
   * Stores an order, unless one is waiting already.
   * @param {Payment} payment
   * @returns {Promise<Unconfirmed>}
   */
  async add(payment) {
    const { time, orders } = (await this.#bank.orders({ limit: 1 })).value
    const untilMs = time + KEY_LIFETIME_MS
    const entry = {
      order: { ...payment, deadline: time + ORDER_LIFETIME_MS },
      key: `until-${untilMs}-${crypto.randomUUID()}`,
      untilMs,
      after: orders[0]?.number ?? -1,
    }
    const stored = await this.#storage.update(
      this.#name,
      (/** @type {Unconfirmed=} */ earlier) => earlier ?? entry,
    )
    if (stored === entry) return entry
    throw new Error('An earlier order is not confirmed yet. Retry that one first.')
  }

  /**
   * Sends the stored order. If this throws, the order may have run, and stays stored.
   * @param {Unconfirmed} entry
   * @returns {Promise<Outcome>}
   */
  async send(entry) {
    try {
      const { answer } = await this.#bank.order(entry.order, entry.key)
      return await this.#close(entry, answer)
    } catch (error) {
      if (!(error instanceof Refusal)) throw error
      const { answer, message } = error
      if (answer.kind === 'app') return this.#close(entry, answer, message)
      if (answer.kind === 'late') return this.#close(entry, answer, TOO_LATE)
      throw error
    }
  }

  /**
   * Looks for the stored order among the wallet's, which works after the bank has forgotten its key.
   * @param {Unconfirmed} entry
   * @returns {Promise<Outcome | undefined>} Nothing while the order may still run.
   */
  async lookUp(entry) {
    const wanted = { ...entry.order, payer: this.#bank.key }
    const first = await this.#bank.orders({ limit: MAX_LISTED })
    for (let { value, answer } = first; ;) {
      const later = value.orders.filter(({ number }) => number > entry.after)
      if (later.some(({ terms }) => isSame(terms, wanted))) return this.#close(entry, answer)
      if (value.next === null || later.length < value.orders.length) break
      ;({ value, answer } = await this.#bank.orders({ limit: MAX_LISTED, cursor: value.next }))
    }
    return first.value.time > entry.untilMs ? this.#close(entry, first.answer, TOO_LATE) : undefined
  }

  /**
   * @param {Unconfirmed} entry
   * @param {Answer} answer
   * @param {string} [reason] Why the order was not placed.
   * @returns {Promise<Outcome>}
   */
  async #close({ key, order }, answer, reason) {
    await this.#storage.update(this.#name, (/** @type {Unconfirmed=} */ stored) =>
      stored?.key === key ? undefined : stored,
    )
    return { placed: reason === undefined, order, answer, reason }
  }
}
