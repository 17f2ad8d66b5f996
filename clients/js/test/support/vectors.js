// The vectors that all verifiers share (docs/proof-format.md §13).

import { readdirSync, readFileSync } from 'node:fs'
import { REPOSITORY } from './environment.js'

const DIRECTORY = `${REPOSITORY}/crates/proof/vectors`
const read = (name) => readFileSync(`${DIRECTORY}/${name}`, 'utf8')

/** @type {(name: string) => any[]} */
export const linesIn = (name) =>
  read(name)
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line))

export const handMade = readdirSync(DIRECTORY)
  .filter((name) => name.endsWith('.json'))
  .map((name) => ({ ...JSON.parse(read(name)), name }))

export function allVectors() {
  const lines = read('generated.jsonl').trimEnd().split('\n')
  return [...handMade, ...lines.map((line, i) => ({ ...JSON.parse(line), name: `line ${i + 1}` }))]
}

/** The vectors of the legacy format (§14). */
export function legacyVectors() {
  const names = readdirSync(`${DIRECTORY}/legacy`).filter((name) => name.endsWith('.json'))
  const edges = read('legacy/edges.jsonl').trimEnd().split('\n')
  return [...names.map((name) => read(`legacy/${name}`)), ...edges].map((text) => JSON.parse(text))
}

/** The vectors of unordered reads (§17). */
export const readVectors = () => linesIn('reads.jsonl')

/**
 * @typedef {object} Mutation
 * @property {any} original With its `policy`; a saved response also has what is `certified`.
 * @property {string} file The edited bytes.
 * @property {string} expect
 * @property {boolean} plain Whether a saved response is still framed as those of curl are.
 * @property {string} name
 */

/** @type {(file: string, extra: number, start: number, end: number, inserted: string) => string} */
function edited(file, extra, start, end, inserted) {
  if (extra === 0) return file.slice(0, start) + inserted + file.slice(end)
  const { 0: encoded, index } = [...file.matchAll(/(?<=extra )[A-Za-z0-9+/=]+/g)][extra - 1]
  const text = edited(atob(encoded), 0, start, end, inserted)
  return edited(file, 0, index, index + encoded.length, btoa(text))
}

/**
 * Edited saved responses, epochs files and recovery records, with the Rust verifier's verdicts.
 * @returns {Mutation[]}
 */
export function mutations() {
  let original
  return linesIn('mutations.jsonl').flatMap((entry) => {
    if (!Array.isArray(entry)) {
      original = entry
      return []
    }
    const [extra, start, end, inserted, expect, plain] = entry
    const file = edited(original.file, extra, start, end, inserted)
    return { original, file, expect, plain, name: `${original.about}: ${JSON.stringify(entry)}` }
  })
}

export const expected = ({ expect, certified }) => (expect === 'verified' ? certified : expect)

/** What is certified, or the error's name. It uses nothing outside, so a browser can run it. */
export async function outcome(verify, parsing, vector) {
  const toBytes = (text) => new Uint8Array(text.length).map((_, i) => text.charCodeAt(i))
  const withBytes = (message) => message && { ...message, body: toBytes(message.body) }
  const { proof, redirected, seen, now_ms: nowMs, max_age_ms: maxAgeMs } = vector
  const request = withBytes(vector.request)
  try {
    const conditions = { request, proof, redirected, seen, nowMs, maxAgeMs }
    const certified = await verify(await parsing, withBytes(vector.response), conditions)
    const { leaf, fields, position, checkpoint, signers, freshness, unchecked } = certified
    const body = String.fromCharCode(...certified.body)
    return { leaf, fields, body, position, checkpoint, signers, freshness, unchecked }
  } catch (error) {
    if (error.name === 'ByzantineError') return error.code
    throw error
  }
}
