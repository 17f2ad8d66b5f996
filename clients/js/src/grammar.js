// Building blocks for the line-based text formats (§2).

export const DECIMAL = '(?:0|[1-9]\\d{0,18})'
export const DIGEST = '[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]='
export const TOKEN = "[a-z0-9!#$%&'*+.^_`|~-]+"
export const ORIGIN = '[!-*,-~]{1,400}'

/** The pattern of a text that consists of these lines. */
export const grammar = (...lines) => new RegExp(`^${textOf(lines)}$`)

export const textOf = (lines) => lines.map((line) => `${line}\n`).join('')
export const linesOf = (text) => text.split('\n').slice(0, -1)
export const fits63Bits = (number) => BigInt(number) < 2n ** 63n
export const ascends = (items) => items.every((item, i) => i === 0 || items[i - 1] < item)
export const isPrintable = (text) => /^[ -~]*$/.test(text)

/** Without outer spaces and tabs. The usual `[ \t]+$` would let a liar cost quadratic time. */
export const trim = (value) => /[^ \t](?:.*[^ \t])?/s.exec(value)?.[0] ?? ''
