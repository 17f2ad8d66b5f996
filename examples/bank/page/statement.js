// Draws the balances and the lists of orders.

import { byId, element, redraw } from './dom.js'
import { bankName, codeOf, issuerOf, money } from './names.js'

/** @import { Order, Wallet } from './bank.js' */

/** @type {Record<string, string>} */
const REASONS = {
  receiver: 'The receiver rejected it.',
  expired: 'It was not accepted in time.',
  limit: 'It exceeds a limit between two banks.',
  notaries: 'Two banks on its route share too few notaries.',
  'no-route': 'A bank on its route does not know the next one.',
}

const STATES = { pending: 'Pending', accepted: 'Accepted', rejected: 'Rejected' }

/** @param {Wallet} wallet */
export function showBalances({ balances, escrow }) {
  const currencies = Object.keys({ ...balances, ...escrow }).sort()
  const items = currencies.map((currency) => {
    const held = escrow[currency] ? ` · ${money(escrow[currency], currency)} in escrow` : ''
    const balance = element('p', 'balance', money(balances[currency] ?? 0, currency))
    return element(
      'li',
      '',
      balance,
      element('p', 'quiet', `Issued by ${issuerOf(currency)}${held}`),
    )
  })
  const empty = 'No money yet. Give your address to a payer, and accept the order here.'
  redraw('balances', [balances, escrow], () => orElse(items, empty))
}

/**
 * @param {Order[]} orders
 * @param {string} key The wallet's.
 * @param {string} home This bank's origin. The same key may have a wallet at another bank.
 */
export function showOrders(orders, key, home) {
  const incoming = orders.filter(
    ({ terms }) => terms.receiver === key && terms.route.at(-1) === home,
  )
  const outgoing = orders.filter(({ terms }) => terms.payer === key && terms.route[0] === home)
  const waiting = incoming.filter(({ state }) => state === 'pending').length
  const subject = waiting === 1 ? 'An order waits' : `${waiting} orders wait`
  redraw('waiting', waiting, () => [`${subject} for your decision`])
  byId('waiting').hidden = waiting === 0
  redraw('incoming', incoming, () => orElse(incoming.map(incomingItem), 'No orders for you yet.'))
  redraw('outgoing', outgoing, () => orElse(outgoing.map(outgoingItem), 'You have sent none yet.'))
}

/** @type {(items: HTMLElement[], text: string) => HTMLElement[]} */
const orElse = (items, text) => (items.length > 0 ? items : [element('li', 'quiet', text)])

/**
 * @param {Order} order
 * @returns {HTMLElement}
 */
function incomingItem(order) {
  const { payer, route } = order.terms
  const item = itemOf(order, ['From ', ...party(payer, order.payerNickname, route, 0)])
  if (order.state !== 'pending') return item
  item.append(element('div', 'row', button(order, 'accept'), button(order, 'reject')))
  return item
}

/**
 * @param {Order} order
 * @returns {HTMLElement}
 */
function outgoingItem(order) {
  const { receiver, route } = order.terms
  const to = party(receiver, order.receiverNickname, route, route.length - 1)
  return itemOf(order, ['To ', ...to], ' The money is back in your wallet.')
}

/**
 * Anyone can take any free nickname, so the start of the key is always shown.
 * @param {string} key
 * @param {string | null} nickname
 * @param {string[]} route
 * @param {number} place That of the party's bank in the route.
 * @returns {(Node | string)[]}
 */
function party(key, nickname, route, place) {
  const name = nickname === null ? [] : [element('bdi', 'nickname', nickname), ' ']
  /** @type {(origin: string) => HTMLElement} */
  const bank = (origin) => element('span', 'unbroken', bankName(origin))
  const at = route.length > 1 ? [' at ', bank(route[place])] : []
  const through = route.length > 2 ? [' through ', bank(route[1])] : []
  const short = Object.assign(element('code', '', `${key.slice(0, 10)}…`), { title: key })
  return [...name, short, ...at, ...through]
}

/**
 * @param {Order} order
 * @param {(Node | string)[]} other Who pays or receives.
 * @param {string} [refund] What to add about a rejected order.
 * @returns {HTMLElement}
 */
function itemOf({ id, terms, state, reason }, other, refund = '') {
  const { currency } = terms
  const amount = element('strong', 'amount', money(terms.amount, currency))
  amount.id = `amount-${id}-${refund ? 'out' : 'in'}`
  const deadline = new Date(terms.deadline).toLocaleString('en-GB', {
    dateStyle: 'medium',
    timeStyle: 'short',
  })
  const notes = {
    pending: `Open until ${deadline}. `,
    accepted: '',
    rejected: `${REASONS[reason ?? ''] ?? ''}${refund} `,
  }
  return element(
    'li',
    '',
    element('div', 'spread', amount, element('span', `badge ${state}`, STATES[state])),
    element('p', '', ...other),
    element('p', 'quiet', `${notes[state]}${codeOf(currency)} issued by ${issuerOf(currency)}.`),
  )
}

/**
 * @param {Order} order
 * @param {'accept' | 'reject'} decision
 * @returns {HTMLElement}
 */
function button({ id }, decision) {
  const accepts = decision === 'accept'
  const made = element('button', accepts ? 'primary' : '', accepts ? 'Accept' : 'Reject')
  made.id = `${decision}-${id}`
  made.setAttribute('aria-describedby', `amount-${id}-in`)
  Object.assign(made.dataset, { order: id, decision })
  return made
}
