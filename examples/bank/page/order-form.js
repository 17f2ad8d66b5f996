// The form that sends money, and the notice about an order whose outcome is unknown.

import { Refusal } from './bank.js'
import { byId, field, offer, write } from './dom.js'
import * as names from './names.js'

/** @import { Bank, Payment, Peer, Wallet } from './bank.js' */
/** @import { Outbox, Outcome, Unconfirmed } from './outbox.js' */
/** @import { Status } from './status.js' */

const NO_RECEIVER =
  'The receiver is neither an address nor a nickname at this bank. Paste the whole address from the receiver’s page.'

export class OrderForm {
  #parts
  /** @type {{ home: string, peers: Peer[] }} */
  #banks = { home: '', peers: [] }

  /** @param {{ bank: Bank, outbox: Outbox, status: Status, onChange: () => void }} parts */
  constructor(parts) {
    this.#parts = parts
    const { outbox, status } = parts
    byId('receiver').addEventListener('input', () => this.#offerRoutes())
    byId('order').addEventListener('submit', (event) => {
      event.preventDefault()
      status.during(byId('send'), 'Sending…', async () =>
        this.#send(await outbox.add(await this.#payment())),
      )
    })
    byId('retry').addEventListener('click', () =>
      status.during(byId('retry'), 'Sending the same order again…', async () => {
        const entry = await outbox.waiting()
        if (entry) return this.#send(entry)
        status.say('quiet', 'The order is no longer waiting. See your outgoing orders.')
      }),
    )
  }

  /**
   * @param {{ home: string, peers: Peer[] }} banks
   * @param {Wallet} wallet
   */
  update(banks, { balances }) {
    this.#banks = banks
    const held = Object.keys(balances).sort()
    const options = held.map((value) => {
      const code = names.codeOf(value)
      const unique = held.filter((other) => names.codeOf(other) === code).length === 1
      return { value, label: unique ? code : `${code} of ${names.issuerOf(value)}` }
    })
    offer('currency', options.length > 0 ? options : [{ value: '', label: 'None yet' }])
    this.#offerRoutes()
  }

  /** Finds out what became of an unconfirmed order, which may be from another tab or visit. */
  async reconcile() {
    const { outbox, status } = this.#parts
    const entry = await outbox.waiting()
    if (status.busy) return
    this.#showUnconfirmed(entry)
    const outcome = entry && (await outbox.lookUp(entry))
    if (outcome) this.#conclude(outcome)
  }

  #offerRoutes() {
    const { home, peers } = this.#banks
    const target = names.parseAddress(field('receiver').value, home)?.bank ?? home
    const options = names
      .routesTo(home, peers, target)
      .map((route) => ({ value: route.join(' '), label: names.routeName(route) }))
    offer('route', options.length > 0 ? options : [{ value: '', label: 'No route' }])
  }

  /** @returns {Promise<Payment>} */
  async #payment() {
    const [text, currency, route] = ['receiver', 'currency', 'route'].map((id) => field(id).value)
    if (!currency) throw new Error('You have no money to send. Accept an order first.')
    if (!route) throw new Error('This bank has no usable peer. Ask its administrator to add one.')
    const amount = names.parseAmount(field('amount').value)
    const { key } = names.parseAddress(text, this.#banks.home) ?? (await this.#named(text.trim()))
    return { receiver: key, amount, currency, route: route.split(' ') }
  }

  /**
   * @param {string} nickname
   * @returns {Promise<Wallet>}
   */
  async #named(nickname) {
    try {
      return (await this.#parts.bank.walletNamed(nickname)).value
    } catch (cause) {
      const unknown = cause instanceof Refusal && [400, 404].includes(cause.answer.status)
      throw unknown ? new Error(NO_RECEIVER, { cause }) : cause
    }
  }

  /** @param {Unconfirmed} entry */
  async #send(entry) {
    try {
      this.#conclude(await this.#parts.outbox.send(entry))
    } catch (error) {
      this.#showUnconfirmed(entry)
      throw error
    }
  }

  /** @param {Outcome} outcome */
  #conclude({ placed, order, answer, reason }) {
    const { status, onChange } = this.#parts
    const what = `The order of ${names.money(order.amount, order.currency)}`
    this.#showUnconfirmed(undefined)
    if (!placed) return status.say('bad', `${what} was not placed: ${reason}.`, answer)
    status.say('good', `${what} was placed.`, answer)
    field('receiver').value = field('amount').value = ''
    this.#offerRoutes()
    onChange()
  }

  /** @param {Unconfirmed | undefined} entry */
  #showUnconfirmed(entry) {
    byId('unconfirmed').hidden = !entry
    byId('order').hidden = Boolean(entry)
    if (!entry) return
    const { amount, currency, receiver } = entry.order
    write(
      'unconfirmed-text',
      `Your order of ${names.money(amount, currency)} to ${receiver.slice(0, 10)}… is not confirmed. `,
      'It may have reached the bank. A retry is safe: the bank runs the order at most once.',
    )
  }
}
