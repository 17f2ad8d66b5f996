// The error class, and helpers that throw it.

export class ByzantineError extends Error {
  name = 'ByzantineError'

  constructor(code, message, details) {
    super(`${code}: ${message}`)
    Object.assign(this, details, { code })
  }
}

export function demand(condition, code, message, details) {
  if (!condition) throw new ByzantineError(code, message, details)
}

/** A copy of an error, with more details and further lines. */
export function amended(error, details, notes = []) {
  const message = [error.message.slice(`${error.code}: `.length), ...notes].join('\n')
  return new ByzantineError(error.code, message, { ...error, ...details })
}
