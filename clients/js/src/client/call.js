// Failover: one request under one idempotency key, sent until a response verifies.

import { randomKey, sha256 } from '../crypto.js'
import { amended, ByzantineError, demand } from '../errors.js'
import { faultsOf } from '../policy.js'
import { parseCheckpoint } from '../proof.js'
import { SAFE } from '../reads/verify.js'
import { quoteKey } from '../request.js'
import { verify } from '../verify.js'
import { ask } from './delivery.js'
import { sign } from './signing.js'
import { pause, within } from './timeout.js'
import { asUnorderedRead } from './unordered.js'

/** @import { Answer, CallEvent, Conditions, Fields } from '../../byzantine.js' */
/** @import { SentRequest } from '../request.js' */
/** @import { Context, Outgoing } from './context.js' */
/** @import { Delivery } from './delivery.js' */

/** @typedef {Omit<Answer, 'digests'>} Result */

const FIRST_PAUSE_MS = 200
const LONGEST_PAUSE_MS = 2000
const TRANSIENT = ['E_BUSY', 'E_TIMEOUT', 'E_UNREACHABLE']

class Call {
  #client
  /** @type {Outgoing & SentRequest & { key: string }} */
  #request
  /**
   * The last error of each gateway.
   * @type {Map<string, ByzantineError>}
   */
  #errors = new Map()
  /**
   * The last error of each gateway whose response failed verification.
   * @type {Map<string, ByzantineError>}
   */
  #suspects = new Map()
  /**
   * The permanent errors since the first round.
   * @type {Map<string, ByzantineError>}
   */
  #refusals = new Map()

  /**
   * @param {Context} client
   * @param {Outgoing} request
   */
  constructor(client, request) {
    const key = request.key ?? randomKey()
    /** @type {Fields} */
    const headers = [...request.headers, ['idempotency-key', quoteKey(key)]]
    if (!request.redirect) request.first.key = key
    this.#client = client
    this.#request = { ...request, key, headers, partial: client.settings.partial }
  }

  /**
   * @param {string[]} lap
   * @param {AbortSignal} outer
   * @returns {Promise<Result>}
   */
  async run(lap, outer) {
    const { settings, gateways, log } = this.#client
    log.calls++
    try {
      const answer = await within(settings.deadlineMs, outer, (signal) =>
        this.#failOver(lap, signal),
      )
      // A verified response shows that those gateways are at fault, not the policy or the request.
      for (const [gateway, error] of this.#suspects) gateways.lied(gateway, error)
      for (const [gateway, { code }] of this.#errors) {
        if (code === 'E_REDIRECTED') gateways.failed(gateway)
      }
      this.#tell('verified', answer.gateway)
      return answer
    } catch (error) {
      outer.throwIfAborted()
      throw error instanceof ByzantineError ? this.#failure(error) : error
    } finally {
      log.calls--
    }
  }

  /**
   * @param {string[]} lap
   * @param {AbortSignal} signal
   * @returns {Promise<Result>}
   */
  async #failOver(lap, signal) {
    for (const gateway of lap) {
      const answer = await this.#attempt(gateway, this.#client.settings.timeoutMs, signal)
      if (answer) return answer
    }
    return Promise.race(lap.map((gateway) => this.#insist(gateway, signal)))
  }

  /**
   * Retries one gateway with its own backoff, so that a slow gateway delays no other.
   * @param {string} gateway
   * @param {AbortSignal} signal
   * @returns {Promise<Result>}
   */
  async #insist(gateway, signal) {
    for (let round = 0; ; round++) {
      const backoff = FIRST_PAUSE_MS * 2 ** round * (0.5 + Math.random() / 2)
      const wanted = Math.max(backoff, this.#errors.get(gateway)?.retryAfterMs ?? 0)
      await pause(Math.min(wanted, LONGEST_PAUSE_MS), signal)
      const timeoutMs = this.#client.settings.timeoutMs * 2 ** (round + 1)
      const answer = await this.#attempt(gateway, timeoutMs, signal)
      if (answer) return answer
      this.#giveUpIfRefused(gateway, round)
    }
  }

  /**
   * Ends the call once all gateways but f refuse it, and a correct one is among them.
   * @param {string} gateway
   * @param {number} round
   */
  #giveUpIfRefused(gateway, round) {
    const error = /** @type {ByzantineError} */ (this.#errors.get(gateway))
    if (TRANSIENT.includes(error.code)) this.#refusals.delete(gateway)
    else this.#refusals.set(gateway, error)
    const [faults, all] = [faultsOf(this.#client.policy), this.#client.settings.servers.length]
    const refusals = [...this.#refusals.values()]
    const alike = refusals.filter(
      ({ code, status }) => code === error.code && status === error.status,
    ).length
    if (alike > faults && refusals.length >= all - faults) throw error
    // A short list of addresses may hide a load balancer, so it gets a few more attempts.
    if (refusals.length === all && round > faults) {
      throw amended(error, { refused: error.refused && alike === all })
    }
  }

  /**
   * Returns a verified response, or `undefined` if the call should go on.
   * @param {string} gateway
   * @param {number} timeoutMs
   * @param {AbortSignal} signal
   * @returns {Promise<Result | undefined>}
   */
  async #attempt(gateway, timeoutMs, signal) {
    const { log, gateways } = this.#client
    try {
      const received = await within(timeoutMs, signal, (inner) => this.#send(gateway, inner))
      const answer = await this.#verify(gateway, received)
      // An unordered read is in no log.
      if (answer.checkpoint) {
        const [{ headers }, faults] = [received.response, faultsOf(received.policy)]
        await log.admit(parseCheckpoint(answer.checkpoint), { gateway, headers, faults })
      }
      return answer
    } catch (cause) {
      signal.throwIfAborted()
      if (!(cause instanceof ByzantineError) || cause.proven) throw cause
      // Copied, because attempts that share a consistency request also share its error.
      const error = amended(cause, { gateway })
      this.#errors.set(gateway, error)
      if (error.evidence) this.#suspects.set(gateway, error)
      // A redirect may be the app's own, so it counts only if another gateway does not redirect.
      if (error.code !== 'E_REDIRECTED') gateways.failed(gateway)
      this.#tell('failed', gateway, { error })
    }
  }

  /**
   * Sends first, and hashes the body while the request is in flight.
   * @param {string} gateway
   * @param {AbortSignal} signal
   * @returns {Promise<Delivery>}
   */
  #send(gateway, signal) {
    const received = ask(this.#client, gateway, this.#request, signal)
    this.#request.hashing ??= sha256(this.#request.body)
    this.#tell('sent', gateway)
    return received
  }

  /**
   * @param {string} gateway
   * @param {Delivery} delivery
   * @returns {Promise<Result>}
   */
  async #verify(gateway, { response, proof, policy }) {
    const request = this.#request
    /** @type {Conditions['onSignature']} */
    const onSignature = (signature) => this.#tell('signature', gateway, signature)
    this.#tell('answered', gateway)
    try {
      const certified = await (request.verify ?? verify)(policy, response, {
        request,
        proof,
        onSignature,
      })
      return { ...certified, gateway, key: request.key }
    } catch (error) {
      throw Object.assign(/** @type {Error} */ (error), { evidence: { response, proof } })
    }
  }

  /**
   * Reports an event in a microtask, so that a listener's exception is not blamed on a gateway.
   * @param {CallEvent['type']} type
   * @param {string} gateway
   * @param {object} [details]
   */
  #tell(type, gateway, details) {
    const { onEvent } = this.#client.settings
    const event = /** @type {CallEvent} */ ({ type, gateway, key: this.#request.key, ...details })
    if (onEvent) queueMicrotask(() => onEvent(event))
  }

  /**
   * @param {ByzantineError} error
   * @returns {ByzantineError}
   */
  #failure(error) {
    const key = this.#request.first.key ?? this.#request.key
    const attempts = [...this.#errors.values()]
    const notes = [
      ...(error.refused ? [`The gateways refused the request. A refusal is not verified.`] : []),
      ...attempts.map((attempt) => `  ${attempt.gateway}: ${attempt.message}`),
      `The request may have run. To find out, send it again with Idempotency-Key: ${quoteKey(key)}`,
    ]
    return amended(error, { key, attempts }, notes)
  }
}

/**
 * Signs the request, or asks for an unordered read, if the client's settings say so.
 * @type {(client: Context, request: Outgoing, signal: AbortSignal) => Promise<Outgoing>}
 */
const prepared = async (client, request, signal) =>
  client.settings.identity
    ? sign(client.settings, request, client, signal)
    : client.settings.unorderedReads
      ? asUnorderedRead(request)
      : request

/**
 * Makes a call, and detects that a faulty gateway ordered another request under its random key, or
 * used its derived key before the redirect that it follows. A read then gets a new random key.
 * @param {Context} client
 * @param {Outgoing} request
 * @param {AbortSignal} signal
 * @returns {Promise<Result>}
 */
export async function callWithOwnKey(client, request, signal) {
  const lap = client.gateways.nextLap()
  for (let keys = 1; ; keys++) {
    const answer = await new Call(client, await prepared(client, request, signal)).run(lap, signal)
    const { key, drawn, redirect } = request
    const isEarly = key && redirect && answer.position <= redirect.position
    if (!isEarly && (answer.kind !== 'reused' || (key && !drawn))) return answer
    const what = isEarly
      ? 'a gateway ran this request before the one that redirects to it'
      : 'a different request ran with this idempotency key, perhaps a copy that a gateway altered'
    const again = SAFE.includes(request.method) && keys < Math.max(client.policy.replicas.length, 2)
    demand(again, 'E_KEY_TAKEN', `${what}. Check the service's state first`)
    // Later reads get random keys too: this one may now be unordered, and so in no log.
    Object.assign(request, { key: undefined, drawn: true })
    lap.push(...lap.splice(0, 1))
  }
}
