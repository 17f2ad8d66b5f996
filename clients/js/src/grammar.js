// Building blocks for the line-based text formats (§2).

export const DECIMAL = '(?:0|[1-9]\\d{0,18})'
export const DIGEST = '[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]='
export const TOKEN = "[a-z0-9!#$%&'*+.^_`|~-]+"
const LABEL = '(?!-)[a-z0-9-]{1,63}(?<!-)'
export const SERVICE = `(?=.{1,253}\n)${LABEL}(?:\\.${LABEL}){2,}`
export const ORIGIN = '[!-*,-~]{1,400}'

/**
 * Builds the pattern of a text that consists of exactly these lines.
 * @type {(...lines: string[]) => RegExp}
 */
export const grammar = (...lines) => new RegExp(`^${textOf(lines)}$`)

/** @type {(lines: string[]) => string} */
export const textOf = (lines) => lines.map((line) => `${line}\n`).join('')
/** @type {(text: string) => string[]} */
export const linesOf = (text) => text.split('\n').slice(0, -1)
/**
 * The words of lines that each follow a line feed.
 * @type {(text: string) => string[][]}
 */
export const wordsAfter = (text) =>
  text
    .split('\n')
    .slice(1)
    .map((line) => line.split(' '))
/** @type {(number: string | bigint) => boolean} */
export const fits63Bits = (number) => BigInt(number) < 2n ** 63n
/** @type {(items: string[] | number[] | bigint[]) => boolean} */
export const ascends = (items) => items.every((item, i) => i === 0 || items[i - 1] < item)
/** @type {(text: string) => boolean} */
export const isPrintable = (text) => /^[ -~]*$/.test(text)
/** @type {(text: string) => boolean} */
export const isFieldValue = (text) => /^[\t -~\x80-\xff]*$/.test(text)

/**
 * Removes outer spaces and tabs. The usual `[ \t]+$` takes quadratic time on hostile input.
 * @type {(value: string) => string}
 */
export const trim = (value) => /[^ \t](?:.*[^ \t])?/s.exec(value)?.[0] ?? ''
