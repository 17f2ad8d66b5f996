// The bank's HTTP API, for one wallet.

/** @import { Answer } from '/.well-known/byzantine/byzantine.js' */
/** @import { Connection } from './connection.js' */

/** @typedef {{ name: string, origin: string, usable: boolean }} Peer */
/** @typedef {Record<string, number>} Amounts By currency. */
/** @typedef {{ key: string, nickname: string | null, balances: Amounts, escrow: Amounts }} Wallet */
/** @typedef {{ receiver: string, amount: number, currency: string, route: string[] }} Payment */
/** @typedef {Payment & { payer: string, deadline: number }} Terms */
/** @typedef {{ time: number, orders: Order[], next: number | null }} Listing */

/**
 * @typedef {object} Order
 * @property {string} id
 * @property {number} number Its place among this bank's orders.
 * @property {Terms} terms
 * @property {'pending' | 'accepted' | 'rejected'} state
 * @property {string | null} reason
 * @property {string | null} payerNickname
 * @property {string | null} receiverNickname
 */

/**
 * @template T
 * @typedef {{ value: T, answer: Answer }} Verified
 */

/** The most orders that the bank lists in one response. */
export const MAX_LISTED = 500

/** A verified response that is not a success. */
export class Refusal extends Error {
  /** @param {Answer} answer */
  constructor(answer) {
    super(jsonOf(answer)?.detail ?? `The bank returned status ${answer.status}.`)
    this.answer = answer
  }
}

/**
 * @param {Answer} answer
 * @returns {any}
 */
function jsonOf({ body }) {
  try {
    return JSON.parse(new TextDecoder().decode(body))
  } catch {
    return undefined
  }
}

export class Bank {
  #connection

  /**
   * @param {Connection} connection
   * @param {string} key The wallet's public key, in base64.
   */
  constructor(connection, key) {
    this.#connection = connection
    this.key = key
  }

  /** @returns {Promise<{ home: string, peers: Peer[] }>} */
  async banks() {
    /** @type {Peer[]} */
    const banks = (await this.#call('GET', '/banks')).value.banks
    const own = banks.find(({ name }) => name === 'self')
    if (!own) throw new Error('This bank is not open yet: its administrator must set it up.')
    return { home: own.origin, peers: banks.filter((bank) => bank !== own) }
  }

  /** @returns {Promise<Verified<Wallet>>} */
  wallet() {
    return this.#call('GET', `/wallets/${encodeURIComponent(this.key)}`)
  }

  /**
   * @param {string} nickname
   * @returns {Promise<Verified<Wallet>>}
   */
  walletNamed(nickname) {
    return this.#call('GET', `/wallets?nickname=${encodeURIComponent(nickname)}`)
  }

  /** @param {string | null} nickname */
  rename(nickname) {
    return this.#call('PUT', `/wallets/${encodeURIComponent(this.key)}`, { nickname })
  }

  /**
   * The wallet's orders, newest first.
   * @param {{ limit: number, state?: 'pending', cursor?: number }} filter
   * @returns {Promise<Verified<Listing>>}
   */
  orders(filter) {
    const query = new URLSearchParams({ wallet: this.key, sort: 'newest' })
    for (const [name, value] of Object.entries(filter)) query.set(name, String(value))
    return this.#call('GET', `/orders?${query}`)
  }

  /**
   * @param {Payment & { deadline: number }} order
   * @param {string} key The idempotency key.
   */
  order(order, key) {
    return this.#call('POST', '/orders', order, { 'idempotency-key': key })
  }

  /**
   * Safe to repeat: the bank decides an order once.
   * @param {string} id
   * @param {'accept' | 'reject'} decision
   */
  decide(id, decision) {
    return this.#call('POST', `/orders/${id}/${decision}`)
  }

  /**
   * @param {string} method
   * @param {string} path
   * @param {object} [json]
   * @param {Record<string, string>} [fields]
   * @returns {Promise<Verified<any>>}
   */
  async #call(method, path, json, fields) {
    const headers = { ...(json && { 'content-type': 'application/json' }), ...fields }
    const answer = await this.#connection.call(path, {
      method,
      headers,
      body: JSON.stringify(json),
    })
    if (answer.status >= 300) throw new Refusal(answer)
    return { value: jsonOf(answer), answer }
  }
}
