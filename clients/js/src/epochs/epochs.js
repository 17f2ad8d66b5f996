// A trusted policy and its successors, and the epochs file (§15).

import { toUtf8 } from '../bytes.js'
import { ByzantineError, demand } from '../errors.js'
import { page } from '../exchange.js'
import { epochOf } from '../policy.js'
import { parseProof, proofIn } from '../proof.js'
import { endedOrigin, MAX_RECONFIGURATION_BYTES, nextPolicy } from './reconfiguration.js'

/** @import { EpochSource, Policy, Received } from '../../byzantine.js' */
/** @import { ParsedPolicy } from '../policy.js' */

const MAX_EPOCHS = 10_000
const MAX_FILE_BYTES = 64 * 2 ** 20
const FETCH_TIMEOUT_MS = 30_000
const TOO_LONG = `the reconfiguration proofs exceed 64 MiB or ${MAX_EPOCHS} epochs`

export class Epochs {
  /** @type {ParsedPolicy[]} */
  #policies
  #text = ''
  #bytes = 0

  /** @param {Policy} policy */
  constructor(policy) {
    this.#policies = [/** @type {ParsedPolicy} */ (policy)]
  }

  /** @returns {ParsedPolicy} */
  get current() {
    return this.#policies[this.#policies.length - 1]
  }

  /** @returns {string} */
  get text() {
    return this.#text
  }

  /**
   * @param {string} origin
   * @returns {Policy | undefined}
   */
  find(origin) {
    return this.#policies.findLast((policy) => policy.origin === origin)
  }

  /** @param {string} proof */
  extend(proof) {
    return this.#extend(this.current, proof)
  }

  /** @param {string} file */
  async load(file) {
    demand(toUtf8(file).length <= MAX_FILE_BYTES, 'E_EPOCH', TOO_LONG)
    const text = file.replace(/^\ufeff/, '').replaceAll('\r\n', '\n')
    let started = false
    for (const proof of text.split(/(?<=\n)(?=c2sp\.org\/tlog-proof@v1\n)/).filter(Boolean)) {
      started ||= await checked(
        this.current,
        async () => endedOrigin(proof) === this.current.origin,
      )
      if (started) await this.extend(proof)
    }
  }

  /**
   * @param {Pick<Received, 'headers'>} response
   * @param {EpochSource & { proof?: string | null }} [options]
   * @returns {Promise<Policy>}
   */
  async policyOf(response, options = {}) {
    const { origin } = parseProof(options.proof ?? proofIn(response.headers)).checkpoint
    await this.follow(origin, options)
    const missing = this.#missingBefore(origin)
    const remedy = "Load the sender's epochs file, or name a `gateway` to fetch the proofs from"
    const message = `the proof is for ${origin}, and nothing proves the end of epoch ${missing}`
    demand(missing === undefined, 'E_ORIGIN', `${message}. ${remedy}`)
    const [own, claimed] = [epochOf(this.#policies[0]), epochOf(this.current, origin)]
    const older = `the proof is for epoch ${claimed}, which is older than the policy`
    const reachable = own === undefined || claimed === undefined || claimed >= own
    demand(reachable, 'E_ORIGIN', `${older}. Get that epoch's policy from the service's operator`)
    return this.find(origin) ?? this.current
  }

  /**
   * @param {string} origin
   * @param {EpochSource} source
   */
  async follow(origin, { gateway, fetch, signal = AbortSignal.timeout(FETCH_TIMEOUT_MS) }) {
    for (let epoch; gateway && (epoch = this.#missingBefore(origin)) !== undefined;) {
      const [policy, address] = [this.current, new URL(gateway).origin]
      const limit = MAX_RECONFIGURATION_BYTES
      const { status, text } = await page({ fetch }, address, `epoch/${epoch}`, signal, limit)
      const unproven = `the proof is for ${origin}, but the gateway has no proof that epoch ${epoch} has ended`
      demand(status !== 404, 'E_ORIGIN', unproven)
      demand(status === 200, 'E_BUSY', `the proof of the end of epoch ${epoch} returned ${status}`)
      await this.#extend(policy, text)
    }
  }

  /**
   * The epoch whose end must be proven next, if `origin` is of a later one.
   * @param {string} origin
   * @returns {bigint | undefined}
   */
  #missingBefore(origin) {
    const [known, claimed] = [epochOf(this.current), epochOf(this.current, origin)]
    return known !== undefined && claimed !== undefined && claimed > known ? known : undefined
  }

  /**
   * @param {ParsedPolicy} policy
   * @param {string} proof
   */
  async #extend(policy, proof) {
    const next = await checked(policy, () => nextPolicy(policy, proof))
    // Another call may have been faster.
    if (policy !== this.current) return
    const bytes = this.#bytes + toUtf8(proof).length
    demand(this.#policies.length <= MAX_EPOCHS && bytes <= MAX_FILE_BYTES, 'E_EPOCH', TOO_LONG)
    this.#policies.push(next)
    this.#text += proof
    this.#bytes = bytes
  }
}

/**
 * Reports any failed check of the proof that ends an epoch as `E_EPOCH`, except the acceptance.
 * @template T
 * @param {Policy} policy
 * @param {() => Promise<T>} check
 * @returns {Promise<T>}
 */
async function checked({ origin }, check) {
  try {
    return await check()
  } catch (cause) {
    if (!(cause instanceof ByzantineError) || cause.code === 'E_RECOVERED') throw cause
    const message = `the proof of the end of ${origin} is invalid (${cause.message})`
    throw new ByzantineError('E_EPOCH', message, { cause })
  }
}
