// Failover: one request under one idempotency key, sent until a response verifies.

import { fromBytes, hex } from '../bytes.js'
import { sha256 } from '../crypto.js'
import { amended, ByzantineError, demand } from '../errors.js'
import { parseCheckpoint } from '../proof.js'
import { quoteKey } from '../request.js'
import { verify } from '../verify.js'
import { ask } from './exchange.js'
import { pause, within } from './timeout.js'

const FIRST_PAUSE_MS = 200
const LONGEST_PAUSE_MS = 2000
const TRANSIENT = ['E_BUSY', 'E_TIMEOUT', 'E_UNREACHABLE']

/** The most faulty replicas that a service with this policy can tolerate. */
const faultsOf = ({ replicas }) => Math.floor((replicas.length - 1) / 3)

class Call {
  #client
  #request
  /** The last error of each gateway. */
  #errors = new Map()
  /** The last error of each gateway whose answer did not verify. */
  #suspects = new Map()
  /** The errors, after the first lap, that waiting will not cure. */
  #refusals = new Map()

  constructor(client, request) {
    const key = request.key ?? hex(fromBytes(crypto.getRandomValues(new Uint8Array(16))))
    const headers = [...request.headers, ['idempotency-key', quoteKey(key)]]
    this.#client = client
    this.#request = { ...request, key, headers, partial: client.settings.partial }
  }

  async run(lap, outer) {
    const { settings, gateways } = this.#client
    try {
      const failOver = (signal) => this.#failOver(lap, signal)
      const answer = await within(settings.deadlineMs, outer, failOver)
      // Only now is it known that the fault is theirs, and not that of our policy or request.
      for (const error of this.#suspects.values()) gateways.lied(error)
      this.#tell('verified', answer.gateway)
      return answer
    } catch (error) {
      outer.throwIfAborted()
      throw error instanceof ByzantineError ? this.#failure(error) : error
    }
  }

  async #failOver(lap, signal) {
    for (const gateway of lap) {
      const answer = await this.#attempt(gateway, this.#client.settings.timeoutMs, signal)
      if (answer) return answer
    }
    return Promise.race(lap.map((gateway) => this.#insist(gateway, signal)))
  }

  /** Asks one gateway again and again, at a pace of its own: a slow one holds up no other. */
  async #insist(gateway, signal) {
    for (let round = 0; ; round++) {
      const backoff = FIRST_PAUSE_MS * 2 ** round * (0.5 + Math.random() / 2)
      const wanted = Math.max(backoff, this.#errors.get(gateway).retryAfterMs ?? 0)
      await pause(Math.min(wanted, LONGEST_PAUSE_MS), signal)
      const timeoutMs = this.#client.settings.timeoutMs * 2 ** (round + 1)
      const answer = await this.#attempt(gateway, timeoutMs, signal)
      if (answer) return answer
      this.#giveUpIfRefused(this.#errors.get(gateway), round)
    }
  }

  /** Ends the call once all but the tolerated faults refuse it, and not liars alone. */
  #giveUpIfRefused(error, round) {
    if (TRANSIENT.includes(error.code)) this.#refusals.delete(error.gateway)
    else this.#refusals.set(error.gateway, error)
    const [faults, all] = [faultsOf(this.#client.policy), this.#client.settings.servers.length]
    const refusals = [...this.#refusals.values()]
    const alike = refusals.filter(
      ({ code, status }) => code === error.code && status === error.status,
    ).length
    if (alike > faults && refusals.length >= all - faults) throw error
    // Few addresses may be those of a load balancer, which gets some more chances.
    if (refusals.length === all && round > faults) {
      throw amended(error, { refused: error.refused && alike === all })
    }
  }

  /** A verified answer, or `undefined` if it is worth asking on. */
  async #attempt(gateway, timeoutMs, signal) {
    const { log, policy, gateways } = this.#client
    try {
      const received = await within(timeoutMs, signal, (inner) => this.#send(gateway, inner))
      const answer = await this.#verify(gateway, received)
      await log.admit(parseCheckpoint(answer.checkpoint), gateway, faultsOf(policy))
      return answer
    } catch (cause) {
      signal.throwIfAborted()
      if (!(cause instanceof ByzantineError) || cause.proven) throw cause
      // A copy, since attempts that share a question about the log share its error.
      const error = amended(cause, { gateway })
      this.#errors.set(gateway, error)
      if (error.evidence) this.#suspects.set(gateway, error)
      gateways.failed(gateway)
      this.#tell('failed', gateway, { error })
    }
  }

  /** Sends first, and hashes while the request travels. */
  #send(gateway, signal) {
    const received = ask(this.#client.settings, gateway, this.#request, signal)
    this.#request.hashing ??= sha256(this.#request.body)
    this.#tell('sent', gateway)
    return received
  }

  async #verify(gateway, { response, proof }) {
    const request = this.#request
    const onSignature = (signature) => this.#tell('signature', gateway, signature)
    this.#tell('answered', gateway)
    try {
      const certified = await verify(this.#client.policy, response, { request, proof, onSignature })
      return { ...certified, gateway, key: request.key }
    } catch (error) {
      throw Object.assign(error, { evidence: { response, proof } })
    }
  }

  /** In a microtask, so that what a listener throws is not taken for a gateway's fault. */
  #tell(type, gateway, details) {
    const { onEvent } = this.#client.settings
    if (onEvent)
      queueMicrotask(() => onEvent({ type, gateway, key: this.#request.key, ...details }))
  }

  #failure(error) {
    const [{ key }, attempts] = [this.#request, [...this.#errors.values()]]
    const notes = [
      ...(error.refused ? [`The gateways refused the request. A refusal is not verified.`] : []),
      ...attempts.map((attempt) => `  ${attempt.gateway}: ${attempt.message}`),
      `The request may have run. To learn, send it again with Idempotency-Key: ${quoteKey(key)}`,
    ]
    return amended(error, { key, attempts }, notes)
  }
}

/** A gateway that has seen a fresh key can order a request of its own under it first. */
export async function callWithOwnKey(client, request, signal) {
  const safe = ['GET', 'HEAD'].includes(request.method)
  const lap = client.gateways.nextLap()
  for (let keys = 1; ; keys++) {
    const answer = await new Call(client, request).run(lap, signal)
    if (answer.kind !== 'reused' || request.key) return answer
    const message =
      'another request ran under the key of this one, perhaps a copy that a gateway altered. ' +
      "Look at the service's state before you send it again"
    const again = safe && keys < client.policy.replicas.length
    demand(again, 'E_KEY_TAKEN', message, { key: answer.key })
    lap.push(lap.shift())
  }
}
