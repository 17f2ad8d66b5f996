// The wallet page: starts its parts, and keeps them up to date.

import { Bank, MAX_LISTED } from './bank.js'
import { Connection } from './connection.js'
import { byId, field, redraw, write } from './dom.js'
import { loadIdentity, publicKeyOf, requireCryptography } from './identity.js'
import { bankName, money } from './names.js'
import { OrderForm } from './order-form.js'
import { Outbox } from './outbox.js'
import { Poller } from './poller.js'
import { showBalances, showOrders } from './statement.js'
import { clearProblem, proofOf, showProblem, showTrust, Status } from './status.js'
import { Storage } from './storage.js'

/** @import { Listing, Order, Peer, Verified, Wallet } from './bank.js' */

const FIRST_LISTED = 20
const BANKS_KEPT_MS = 60_000

class Page {
  #connection
  #bank
  #form
  #decisionStatus
  /** The number of the newest order that is shown. */
  #newest = 0
  #poller = new Poller()
  #listed = FIRST_LISTED
  /** @type {{ home: string, peers: Peer[], atMs: number } | undefined} */
  #banks

  /**
   * @param {Connection} connection
   * @param {Bank} bank
   * @param {Outbox} outbox
   */
  constructor(connection, bank, outbox) {
    this.#connection = connection
    this.#bank = bank
    const status = new Status('order-status', connection)
    this.#form = new OrderForm({ bank, outbox, status, onChange: () => this.#poller.now() })
    this.#wireAddress(new Status('address-status', connection))
    this.#decisionStatus = new Status('decision-status', connection)
    this.#wireDecisions(this.#decisionStatus)
    byId('unpin').addEventListener('click', () => connection.unpin().then(() => location.reload()))
    byId('discard-checkpoint').addEventListener('click', () =>
      connection.discardCheckpoint().then(() => location.reload()),
    )
    byId('more').addEventListener('click', () => {
      this.#listed = Math.min(5 * this.#listed, MAX_LISTED)
      this.#poller.now()
    })
  }

  run() {
    return this.#poller.run(async () => {
      await this.#refresh().then(clearProblem, (error) => showProblem(error, this.#connection))
      showTrust(this.#connection)
    })
  }

  async #refresh() {
    if (!this.#banks || performance.now() - this.#banks.atMs > BANKS_KEPT_MS) {
      this.#banks = { ...(await this.#bank.banks()), atMs: performance.now() }
    }
    const [wallet, listing] = await Promise.all([
      this.#bank.wallet(),
      this.#bank.orders({ limit: this.#listed }),
    ])
    const orders = await this.#withOlderPending(listing.value)
    await this.#form.reconcile()
    this.#showWallet(wallet, this.#banks.home)
    this.#showListing(listing, orders, this.#banks.home)
    this.#form.update(this.#banks, wallet.value)
    byId('wallet').hidden = false
  }

  /**
   * An order that waits for a decision must not drop off the end of the list.
   * @param {Listing} listing
   * @returns {Promise<Order[]>}
   */
  async #withOlderPending({ orders, next }) {
    if (next === null) return orders
    const older = await this.#bank.orders({ limit: MAX_LISTED, state: 'pending', cursor: next })
    return [...orders, ...older.value.orders]
  }

  /**
   * @param {Verified<Wallet>} wallet
   * @param {string} home
   */
  #showWallet({ value, answer }, home) {
    document.title = `Wallet at ${bankName(home)}`
    redraw('bank', home, () => [`at ${bankName(home)}`])
    redraw('address', home, () => [`${value.key}@${home}`])
    // The default value shows until the owner types.
    byId('nickname').setAttribute('value', value.nickname ?? '')
    showBalances(value)
    write('balances-proof', ...proofOf(answer, this.#connection))
  }

  /**
   * @param {Verified<Listing>} listing
   * @param {Order[]} orders
   * @param {string} home
   */
  #showListing({ value, answer }, orders, home) {
    // The message about a decision must not seem to be about a new order.
    const newest = orders[0]?.number ?? 0
    if (newest !== this.#newest) this.#decisionStatus.clear()
    this.#newest = newest
    showOrders(orders, this.#bank.key, home)
    write('incoming-proof', ...proofOf(answer, this.#connection))
    write('outgoing-proof', ...proofOf(answer, this.#connection))
    write('older', `Shown are your ${value.orders.length} newest orders, and older pending ones.`)
    byId('older').hidden = value.next === null
    byId('more').hidden = value.next === null || this.#listed === MAX_LISTED
  }

  /** @param {Status} status */
  #wireAddress(status) {
    write('origin', location.origin)
    byId('copy').addEventListener('click', () =>
      navigator.clipboard.writeText(byId('address').textContent ?? '').then(
        () => status.say('good', 'The address is copied.'),
        () => status.say('bad', 'The browser refused to copy. Select the address instead.'),
      ),
    )
    byId('naming').addEventListener('submit', (event) => {
      event.preventDefault()
      status.during(byId('save'), 'Saving…', async () => {
        const nickname = field('nickname').value.trim() || null
        const { answer } = await this.#bank.rename(nickname)
        status.say('good', `The nickname is ${nickname ? 'saved' : 'removed'}.`, answer)
        this.#poller.now()
      })
    })
  }

  /** @param {Status} status */
  #wireDecisions(status) {
    byId('incoming').addEventListener('click', ({ target }) => {
      const button = /** @type {HTMLElement} */ (target)
      const { order, decision } = button.dataset
      if (!order || (decision !== 'accept' && decision !== 'reject')) return
      status.during(button, 'Sending your decision…', async () => {
        const { value, answer } = await this.#bank
          .decide(order, decision)
          .finally(() => this.#poller.now())
        status.say(
          'good',
          `You ${decision}ed ${money(value.terms.amount, value.terms.currency)}.`,
          answer,
        )
      })
    })
  }
}

async function start() {
  await requireCryptography()
  const storage = await Storage.open()
  const identity = await loadIdentity(storage)
  // Otherwise the browser may delete the key when its disk is full.
  navigator.storage?.persist?.().catch(() => {})
  const connection = await Connection.open(storage, identity)
  const bank = new Bank(connection, await publicKeyOf(identity))
  await new Page(connection, bank, new Outbox(bank, storage, connection.fingerprint)).run()
}

start().catch(showProblem)
