// Timeouts and cancellation.

import { ByzantineError } from '../errors.js'

/**
 * Runs `work` with a signal that aborts when `outer` does, after `ms`, or when the work ends.
 * @template T
 * @param {number} ms
 * @param {AbortSignal | undefined} outer
 * @param {(signal: AbortSignal) => Promise<T>} work
 * @returns {Promise<T>}
 */
export async function within(ms, outer, work) {
  outer?.throwIfAborted()
  const inner = new AbortController()
  const follow = () => inner.abort(outer?.reason)
  const expire = () => inner.abort(new ByzantineError('E_TIMEOUT', `no response within ${ms} ms`))
  const timer = setTimeout(expire, Math.min(ms, 2 ** 31 - 1))
  outer?.addEventListener('abort', follow)
  try {
    return await Promise.race([aborted(inner.signal), work(inner.signal)])
  } finally {
    clearTimeout(timer)
    outer?.removeEventListener('abort', follow)
    inner.abort('over')
  }
}

/**
 * @param {AbortSignal} signal
 * @returns {Promise<never>}
 */
function aborted(signal) {
  return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
}

/** @type {(ms: number, signal: AbortSignal) => Promise<void>} */
export const pause = (ms, signal) =>
  within(ms, signal, aborted).catch(() => signal.throwIfAborted())
