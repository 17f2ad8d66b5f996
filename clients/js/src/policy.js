// The policy: the keys that a proof is checked against (§4).

import { fromBase64, hex } from './bytes.js'
import { importKey, isOnCurve, isStrong, publicKeyOf, sha256 } from './crypto.js'
import { DECIMAL, fits63Bits, grammar, linesOf, ORIGIN, textOf } from './grammar.js'
import { demandOfPolicy, readPolicy } from './policy-text.js'

/**
 * @typedef {object} VerifierKey
 * @property {string} name
 * @property {string} id
 * @property {string} text The key as a policy writes it.
 * @property {string} publicKey In base64.
 * @property {CryptoKey} key
 */

/**
 * The public `Policy`, with the keys that verification needs.
 * @typedef {object} ParsedPolicy
 * @property {string} origin
 * @property {string} service
 * @property {VerifierKey} log
 * @property {VerifierKey[]} replicas
 * @property {number} quorum
 * @property {string[]} [recoveries] The digests that the text of the trusted policy accepts.
 * @property {bigint[]} [endedEpochs] Those that a recovery ended, by the text of the trusted policy.
 */

const POLICY = grammar(
  `log (?<log>(?<origin>${ORIGIN})\\+[^ \n]+)(?: [^ \n]+)?`,
  `(?<witnesses>(?:witness(?: [^ \n]+){2,3}\n){1,32})` +
    `group q (?<threshold>any|all|[1-9]\\d?) (?<group>[^\n]+)`,
  'quorum q',
)

/**
 * @param {string | Uint8Array} text
 * @returns {Promise<ParsedPolicy>}
 */
export async function parsePolicy(text) {
  const { statements, ...comments } = readPolicy(text)
  const parts = POLICY.exec(textOf(statements))?.groups
  demandOfPolicy(parts, 'does not consist of a log, witnesses, a group and a quorum')
  const { origin, witnesses } = parts
  const log = await logKey(origin)
  demandOfPolicy(log.text === parts.log, 'has a log key that does not match its origin')
  const replicas = await Promise.all(linesOf(witnesses).map((line, i) => witness(origin, line, i)))
  const distinct = new Set(replicas.map(({ publicKey }) => publicKey))
  demandOfPolicy(distinct.size === replicas.length, 'has the same key for two replicas')
  const quorum = quorumOf(parts, replicas)
  return { origin, service: origin.split('/')[0], log, replicas, quorum, ...comments }
}

/**
 * The number of faulty replicas that a service with this policy tolerates.
 * @type {(policy: { replicas: readonly unknown[] }) => number}
 */
export const faultsOf = ({ replicas }) => Math.floor((replicas.length - 1) / 3)

/**
 * The epoch that an origin of the policy's service names; by default that of the policy.
 * @param {{ service: string, origin: string }} policy
 * @param {string} [origin]
 * @returns {bigint | undefined}
 */
export function epochOf(policy, origin = policy.origin) {
  const [, name, epoch] = origin.match(`^([^/]*)/(${DECIMAL})-`) ?? []
  return name === policy.service && fits63Bits(epoch) ? BigInt(epoch) : undefined
}

/** @type {(origin: string) => Promise<VerifierKey>} */
export const logKey = async (origin) =>
  verifierKey(origin, '\x01', await publicKeyOf(await sha256(textOf(['byzantine-log/v1', origin]))))

/**
 * @param {string} name
 * @param {string} type
 * @param {string} point
 * @returns {Promise<VerifierKey>}
 */
export async function verifierKey(name, type, point) {
  const id = (await sha256(`${name}\n${type}${point}`)).slice(0, 4)
  const text = `${name}+${hex(id)}+${btoa(type + point)}`
  return { name, id, text, publicKey: btoa(point), key: await importKey('raw', point, 'verify') }
}

/**
 * @param {string} origin
 * @param {string} line
 * @param {number} replica
 * @returns {Promise<VerifierKey>}
 */
async function witness(origin, line, replica) {
  const [, name, text] = line.split(' ')
  const point = fromBase64(text.slice(-44)).slice(1)
  const sound = point.length === 32 && isStrong(point) && isOnCurve(point)
  demandOfPolicy(sound, `has a key for replica ${replica} that is malformed or of small order`)
  const key = await verifierKey(`${origin}/r${replica}`, '\x04', point)
  demandOfPolicy(
    name === `r${replica}` && key.text === text,
    `has a wrong name or key id for replica ${replica}`,
  )
  return key
}

/**
 * @param {Record<string, string>} parts
 * @param {VerifierKey[]} replicas
 * @returns {number}
 */
function quorumOf({ threshold, group }, replicas) {
  const quorum = { any: 1, all: replicas.length }[threshold] ?? Number(threshold)
  const everybody = replicas.map((_, i) => `r${i}`).join(' ')
  demandOfPolicy(group === everybody, 'has a group that does not list all witnesses in order')
  demandOfPolicy(quorum <= Math.min(15, replicas.length), 'requires too many signatures')
  return quorum
}
