// Says how far a response can be trusted, and what went wrong.

import { ByzantineError } from '/.well-known/byzantine/byzantine.js'
import { Refusal } from './bank.js'
import { byId, element, redraw, write } from './dom.js'

/** @import { Answer } from '/.well-known/byzantine/byzantine.js' */
/** @import { Connection } from './connection.js' */
/** @import { Content } from './dom.js' */

const HEALTH = {
  unknown: 'Not asked yet',
  verified: 'Verified',
  unreachable: 'No response',
  invalid: 'Invalid response',
}

const CHANGED =
  'The responses do not match the policy that this browser has pinned. The bank was set up anew, ' +
  'or someone is impersonating it. Ask its administrator before you trust another policy.'
const ROLLED_BACK =
  'The bank’s history contradicts what this browser verified earlier. ' +
  'Send the details to its administrator before you trust it again.'
const EXPIRED =
  'The bank no longer keeps its history from your last visit, so this browser cannot check that ' +
  'it is unchanged. That is normal after a long absence. Otherwise, ask its administrator.'
const UNREADABLE = 'The bank’s policy cannot be read. Send the details to its administrator.'
const CLOCK = 'The request expired before it ran. Check this device’s clock.'

/**
 * @param {Answer} answer
 * @param {Connection} connection
 * @returns {Content[]}
 */
export function proofOf({ signers, gateway, timeMs }, { policy }) {
  const [time, { host }] = [new Date(timeMs).toLocaleTimeString('en-GB'), new URL(gateway)]
  const signed = `${signers.length} of ${policy.replicas.length} replicas signed`
  return [element('strong', 'good', '✓ Verified'), ` at ${time}: ${signed}, via ${host}`]
}

/**
 * @param {unknown} error
 * @returns {string}
 */
export function explain(error) {
  if (error instanceof Refusal && error.answer.kind === 'late') return CLOCK
  if (error instanceof ByzantineError) {
    if (error.code === 'E_ROLLBACK') return ROLLED_BACK
    if (error.code === 'E_CHECKPOINT_EXPIRED') return EXPIRED
    if (error.refused) {
      const suspect = error.status === 400 || error.status === 410 ? 'clock' : 'network'
      return `The request is refused with status ${error.status}. Check this device’s ${suspect}.`
    }
    return 'No gateway sent a verified response.'
  }
  const { message } = /** @type {Error} */ (error)
  return message.replace(/^./, (first) => first.toUpperCase()).replace(/([^.])$/, '$1.')
}

/** The status line of a form or a list. It lets one action run at a time. */
export class Status {
  #id
  #connection
  busy = false

  /**
   * @param {string} id
   * @param {Connection} connection
   */
  constructor(id, connection) {
    this.#id = id
    this.#connection = connection
  }

  /**
   * @param {'good' | 'bad' | 'quiet'} tone
   * @param {string} text
   * @param {Answer} [answer] The response that says so.
   */
  say(tone, text, answer) {
    const proof = answer ? [element('span', 'proof', ...proofOf(answer, this.#connection))] : []
    write(this.#id, element('span', tone, text), ' ', ...proof)
  }

  /** Removes the message of an action that has ended. */
  clear() {
    if (!this.busy) write(this.#id)
  }

  /**
   * @param {HTMLElement} button
   * @param {string} progress
   * @param {() => Promise<void>} action
   */
  async during(button, progress, action) {
    if (this.busy) return
    this.busy = true
    // Not `disabled`, which would take the keyboard's focus away.
    button.ariaDisabled = 'true'
    this.say('quiet', progress)
    try {
      await action()
    } catch (error) {
      this.say('bad', explain(error), error instanceof Refusal ? error.answer : undefined)
    } finally {
      this.busy = false
      button.ariaDisabled = 'false'
    }
  }
}

/**
 * Shows why the page is not up to date.
 * @param {unknown} error
 * @param {Connection} [connection] Absent if the page could not start.
 */
export function showProblem(error, connection) {
  const failure = error instanceof ByzantineError ? error : undefined
  const changed = failure && failure.code !== 'E_TIMEOUT' && connection?.offersOtherPolicy
  const distrusted = changed || failure?.code === 'E_ROLLBACK'
  const expired = failure?.code === 'E_CHECKPOINT_EXPIRED'
  const retrying = connection && !distrusted && !expired ? ' The page keeps trying.' : ''
  const stale = byId('wallet').hidden ? '' : ' What you see may be out of date.'
  const cause = failure && !connection ? UNREADABLE : explain(error)
  const text = (changed ? CHANGED : cause) + stale + retrying
  byId('problem').hidden = false
  redraw('problem-text', text, () => [text])
  write('problem-cause', [failure?.message, ...(failure?.checkpoints ?? [])].join('\n\n'))
  byId('problem-details').hidden = !failure
  byId('unpin').hidden = !distrusted
  byId('discard-checkpoint').hidden = !expired
  byId('loading').hidden = true
}

export function clearProblem() {
  redraw('problem-text', '', () => [])
  byId('problem').hidden = byId('loading').hidden = true
}

/** @param {Connection} connection */
export function showTrust({ health, policy, pin, fingerprint }) {
  redraw('gateways', [...health], () =>
    [...health].map(([gateway, state]) => {
      const badge = element('span', `badge ${state}`, HEALTH[state])
      return element('li', '', element('code', '', new URL(gateway).host), badge)
    }),
  )
  const [epoch, pinnedEpoch] = [policy.origin, pin.policy].map((it) => /\/(\d+)-/.exec(it)?.[1])
  const checked =
    policy.replicas.length === 1
      ? 'This bank is a single provider. Its signature binds it to a response, but does not show that the response is right.'
      : `Your browser shows a response only if ${policy.quorum} of the bank’s ${policy.replicas.length} replicas signed it.`
  const followed =
    epoch === pinnedEpoch
      ? ''
      : ` Verified proofs lead from the pinned policy to the keys of epoch ${epoch}.`
  redraw('quorum', policy.origin, () => [checked + followed])
  const since = new Date(pin.sinceMs).toLocaleDateString('en-GB', { dateStyle: 'long' })
  redraw('pinned', since, () => [
    `The policy that lists their keys came from this gateway on your first visit, on ${since}, and was not verified. `,
    'Compare its hash with the one that the bank’s administrator gives you. ',
    'You also trust this gateway for the page’s code on every visit.',
  ])
  write('pinned-epoch', `${pinnedEpoch}`)
  redraw('fingerprint', fingerprint, () => [fingerprint])
}
