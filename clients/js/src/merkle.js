// Inclusion and consistency in the Merkle tree (§8; steps 7 and 16).

import { fromBase64 } from './bytes.js'
import { sha256 } from './crypto.js'
import { ByzantineError, demand } from './errors.js'
import { parseCheckpoint } from './proof.js'

/** @import { Certified } from '../byzantine.js' */
/** @import { Details } from './errors.js' */
/** @import { Checkpoint, Proof } from './proof.js' */

/** @typedef {'left' | 'right'} Side */

/**
 * Two trees, the smaller one first.
 * @typedef {[Checkpoint, Checkpoint]} Trees
 */

/**
 * Returns the side of each sibling on the path from a node to the root.
 * @param {bigint} node
 * @param {bigint} last
 * @returns {Side[]}
 */
function sidesAbove(node, last) {
  /** @type {Side[]} */
  const sides = []
  for (; last > 0n; node /= 2n, last /= 2n) {
    if (node % 2n) sides.push('left')
    else if (node < last) sides.push('right')
  }
  return sides
}

/**
 * @param {string} root
 * @param {string} hash
 * @param {string[]} siblings
 * @param {Side[]} sides
 * @returns {Promise<boolean>}
 */
async function leadsTo(root, hash, siblings, sides) {
  if (siblings.length !== sides.length) return false
  for (const [i, sibling] of siblings.entries()) {
    hash = await sha256(`\x01${sides[i] === 'right' ? hash + sibling : sibling + hash}`)
  }
  return hash === root
}

/** @type {(one: Checkpoint, other: Checkpoint) => Trees} */
export const bySize = (one, other) => (one.size <= other.size ? [one, other] : [other, one])

/**
 * Whether the path proves that the first tree is a prefix of the second. Their origins may differ,
 * since the log continues across epochs.
 * @param {Trees} trees
 * @param {string[]} path
 * @returns {Promise<boolean>}
 */
export async function isConsistent([first, second], path) {
  if (first.size === 0n) return false
  if (first.size === second.size) return path.length === 0 && first.root === second.root
  let [node, last] = [first.size - 1n, second.size - 1n]
  while (node % 2n) [node, last] = [node / 2n, last / 2n]
  const [start, ...siblings] = node === 0n ? [first.root, ...path] : path
  const sides = sidesAbove(node, last)
  if (!(await leadsTo(second.root, start, siblings, sides))) return false
  const older = siblings.filter((_, i) => sides[i] === 'left')
  return leadsTo(
    first.root,
    start,
    older,
    older.map(() => 'left'),
  )
}

/**
 * @param {Proof} proof
 * @returns {Promise<Certified['path']>}
 */
export async function checkInclusion({ leaf, index, path, checkpoint: { size, root } }) {
  const sides = sidesAbove(index, size - 1n)
  const included = index < size && (await leadsTo(root, await sha256(`\0${leaf}`), path, sides))
  demand(included, 'E_INCLUSION', `the leaf is not entry ${index} of the signed tree`)
  return path.map((hash, i) => ({ hash: btoa(hash), side: sides[i] }))
}

/**
 * @param {Checkpoint} checkpoint
 * @param {{ checkpoint: string, path: string[] }} seen
 * @returns {Promise<void>}
 */
export async function checkContinuity(checkpoint, seen) {
  const trees = bySize(parseCheckpoint(seen.checkpoint), checkpoint)
  const sameEpoch = trees[0].origin === trees[1].origin
  if (!sameEpoch || !(await isConsistent(trees, seen.path.map(fromBase64)))) throw rollback(trees)
}

/**
 * @param {Trees} trees
 * @param {Details} [details]
 * @returns {ByzantineError}
 */
export function rollback([first, second], details) {
  const message =
    `the checkpoints of size ${first.size} and ${second.size} were not proven consistent, so the log was ` +
    'forked or rolled back. Keep both checkpoints, and tell the operator'
  /** @type {[string, string]} */
  const checkpoints = [first.text, second.text]
  return new ByzantineError('E_ROLLBACK', message, { checkpoints, ...details })
}
