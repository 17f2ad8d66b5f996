// Timeouts and cancellation.

import { ByzantineError } from '../errors.js'

/** Runs `work` with a signal that aborts with `outer`, after `ms`, and when the work is over. */
export async function within(ms, outer, work) {
  outer?.throwIfAborted()
  const inner = new AbortController()
  const follow = () => inner.abort(outer.reason)
  const expire = () => inner.abort(new ByzantineError('E_TIMEOUT', `no answer within ${ms} ms`))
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

function aborted(signal) {
  return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
}

export const pause = (ms, signal) =>
  within(ms, signal, aborted).catch(() => signal.throwIfAborted())
