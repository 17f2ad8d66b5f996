// The verifying client, with the bank's gateways and the policy that this browser has pinned.

import { Epochs } from '/.well-known/byzantine/byzantine-epochs.js'
// An earlier release's client would load this on demand, when the serving gateway may be down.
import '/.well-known/byzantine/byzantine-identity.js'
import { createClient, parsePolicy } from '/.well-known/byzantine/byzantine.js'

/** @import { Answer, CallEvent, Policy } from '/.well-known/byzantine/byzantine.js' */
/** @import { Storage } from './storage.js' */

/**
 * The first policy that this browser saw, and what it has verified since.
 * @typedef {{ policy: string, sinceMs: number, epochs?: string, checkpoint?: string }} Pin
 */

/** @typedef {'unknown' | 'verified' | 'unreachable' | 'invalid'} Health */

const LOAD_TIMEOUT_MS = 10_000
const CALL_DEADLINE_MS = 20_000
const TRANSIENT = ['E_BUSY', 'E_TIMEOUT', 'E_UNREACHABLE']

/**
 * Reads a document of the serving gateway. It has no proof.
 * @param {string} name
 * @returns {Promise<string>}
 */
async function load(name) {
  const signal = AbortSignal.timeout(LOAD_TIMEOUT_MS)
  const response = await fetch(`/.well-known/byzantine/${name}`, { signal }).catch(() => undefined)
  if (response?.ok) return response.text()
  throw new Error(`The gateway did not send its ${name} document. Reload this page.`)
}

/**
 * @param {{ gateways?: string[], ports?: number[] }} service
 * @returns {string[]}
 */
function gatewaysOf({ gateways = [], ports = [] }) {
  const local = ports.map((port) => Object.assign(new URL(location.href), { port }).origin)
  const all = gateways.length > 0 ? gateways.map((gateway) => new URL(gateway).origin) : local
  // The gateways refuse a page that came through another proxy or a tunnel.
  return all.includes(location.origin) ? all : [location.origin]
}

/**
 * @param {string} text
 * @returns {Promise<string>} As `sha256sum` prints it.
 */
async function sha256(text) {
  const hash = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(text))
  return Array.from(new Uint8Array(hash), (byte) => byte.toString(16).padStart(2, '0')).join('')
}

export class Connection {
  #storage
  #client
  #epochs
  #offeredOrigin
  /** What the last attempt at each gateway led to. @type {Map<string, Health>} */
  health

  /**
   * @param {Storage} storage
   * @param {CryptoKeyPair} identity
   * @returns {Promise<Connection>}
   */
  static async open(storage, identity) {
    const [offered, service] = await Promise.all([load('policy'), load('service')])
    const { origin: offeredOrigin } = await parsePolicy(offered)
    /** @type {Pin} */
    const first = { policy: offered, sinceMs: Date.now() }
    const pin = await storage.update('pin', (/** @type {Pin=} */ stored) => stored ?? first)
    const epochs = new Epochs(await parsePolicy(pin.policy))
    await epochs.load(pin.epochs ?? '')
    const [servers, fingerprint] = [gatewaysOf(JSON.parse(service)), await sha256(pin.policy)]
    return new Connection({ storage, identity, servers, pin, epochs, offeredOrigin, fingerprint })
  }

  /**
   * @param {{ storage: Storage, identity: CryptoKeyPair, servers: string[], pin: Pin,
   *   epochs: Epochs, offeredOrigin: string, fingerprint: string }} parts
   */
  constructor({ storage, identity, servers, pin, epochs, offeredOrigin, fingerprint }) {
    this.pin = pin
    this.fingerprint = fingerprint
    this.#offeredOrigin = offeredOrigin
    this.health = new Map(servers.map((server) => [server, 'unknown']))
    this.#storage = storage
    this.#epochs = epochs
    this.#client = createClient({
      ...pin,
      servers,
      identity,
      deadlineMs: CALL_DEADLINE_MS,
      onEvent: (event) => this.#observe(event),
      onEpochs: (text) => this.#enter(text),
    })
  }

  /** The policy of the latest epoch. @returns {Policy} */
  get policy() {
    return this.#epochs.current
  }

  /** Whether the serving gateway names a policy that does not follow from the pinned one. */
  get offersOtherPolicy() {
    return !this.#epochs.find(this.#offeredOrigin)
  }

  /**
   * Returns a response whose proof is valid, from any gateway.
   * @param {string} path
   * @param {RequestInit} [init]
   * @returns {Promise<Answer>}
   */
  async call(path, init) {
    const { certified } = await this.#client.fetch(path, init)
    await this.#remember({ checkpoint: this.#client.checkpoint() })
    return certified
  }

  /** Makes the next visit compare the bank's history with nothing. The policy stays pinned. */
  async discardCheckpoint() {
    await this.#remember({ checkpoint: undefined })
  }

  /** Makes the next visit a first one. The key stays. */
  async unpin() {
    await this.#storage.update('pin', () => undefined)
  }

  /** @param {CallEvent} event */
  #observe(event) {
    if (event.type === 'verified') this.health.set(event.gateway, 'verified')
    if (event.type !== 'failed') return
    const invalid = event.error.evidence && !TRANSIENT.includes(event.error.code)
    this.health.set(event.gateway, invalid ? 'invalid' : 'unreachable')
  }

  /** @param {string} text The proofs that lead from the pinned policy to the latest epoch. */
  async #enter(text) {
    const epochs = new Epochs(await parsePolicy(this.pin.policy))
    await epochs.load(text)
    this.#epochs = epochs
    await this.#remember({ epochs: text })
  }

  /** @param {Partial<Pin>} progress */
  async #remember(progress) {
    // Another tab may have pinned another policy.
    await this.#storage.update('pin', (/** @type {Pin=} */ pin) =>
      pin?.policy === this.pin.policy ? { ...pin, ...progress } : pin,
    )
  }
}
