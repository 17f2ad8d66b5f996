// Addresses, routes and amounts, as people type and read them.

/** @import { Peer } from './bank.js' */

/** The bank's own limit for one order. */
const MAX_AMOUNT = 10 ** 14

/** `KEY@ORIGIN`, or only the key for a wallet at this bank. */
const ADDRESS = /^([A-Za-z0-9+/]{43}=)(?:@([a-z0-9.-]+\/0-[0-9a-f]{16}))?$/

/** @type {(origin: string) => string} */
export const bankName = (origin) => origin.split('/')[0].replace(/\.cluster\.local$/, '')

/** @type {(currency: string) => string} */
export const codeOf = (currency) => currency.split('@')[0]

/** Any bank can issue a currency with any code. @type {(currency: string) => string} */
export const issuerOf = (currency) => bankName(currency.split('@')[1])

/** @type {(amount: number, currency: string) => string} */
export const money = (amount, currency) => `${amount.toLocaleString('en')} ${codeOf(currency)}`

/**
 * @param {string} text
 * @param {string} home This bank's origin.
 * @returns {{ key: string, bank: string } | undefined}
 */
export function parseAddress(text, home) {
  // Mail programs break long lines.
  const [, key, bank = home] = ADDRESS.exec(text.replace(/\s/g, '')) ?? []
  return key ? { key, bank } : undefined
}

/**
 * Takes no separators, because `1.000` and `1,000` mean different amounts in different countries.
 * @param {string} text
 * @returns {number}
 */
export function parseAmount(text) {
  const amount = /^\d+$/.test(text.trim()) ? Number(text) : 0
  if (amount >= 1 && amount <= MAX_AMOUNT) return amount
  throw new Error('The amount must be a whole number from 1 to 10¹⁴. Write it with digits only.')
}

/**
 * The routes to a bank that begin with a usable peer, shortest first. Only that peer knows whether
 * it can reach the bank; if it cannot, it rejects the order.
 * @param {string} home
 * @param {Peer[]} peers
 * @param {string} target
 * @returns {string[][]}
 */
export function routesTo(home, peers, target) {
  if (target === home) return [[home]]
  return peers
    .filter(({ usable }) => usable)
    .map(({ origin }) => (origin === target ? [home, target] : [home, origin, target]))
    .sort((one, other) => one.length - other.length)
}

/** @type {(route: string[]) => string} */
export function routeName(route) {
  const [, second, third] = route.map(bankName)
  if (third) return `To ${third} through ${second}`
  return second ? `Directly to ${second}` : 'Within this bank'
}
