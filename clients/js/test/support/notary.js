// Makes proofs as a quorum would, for what real replicas cannot be made to do, such as a fork.

import { createHash, createPrivateKey, createPublicKey, sign } from 'node:crypto'
import { range } from './environment.js'

const SERVICE = 'echo.test.example'
const ORIGIN = `${SERVICE}/0-0123456789abcdef`
const NOT_LISTED =
  /^(sec-.*|byzantine-.*|host|connection|origin|referer|pragma|cache-control|accept-encoding|content-length)$/
const FIRST = ['authorization', 'content-type']

const bytes = (...parts) => Buffer.concat(parts.map((part) => Buffer.from(part)))
const sha256 = (...parts) =>
  createHash('sha256')
    .update(bytes(...parts))
    .digest()
const base64 = (...parts) => bytes(...parts).toString('base64')
const digest = (data) => base64(sha256(data))
const text = (...lines) => lines.map((line) => `${line}\n`).join('')

const keyPairs = new Map()

function keyPair(phrase) {
  if (!keyPairs.has(phrase)) keyPairs.set(phrase, derived(phrase))
  return keyPairs.get(phrase)
}

function derived(phrase) {
  const key = bytes(Buffer.from('302e020100300506032b657004220420', 'hex'), sha256(phrase))
  const secret = createPrivateKey({ key, format: 'der', type: 'pkcs8' })
  const point = createPublicKey(secret).export({ format: 'der', type: 'spki' }).subarray(-32)
  return { secret, point }
}

const logKey = (name) => ({ name, type: 1, ...keyPair(text('byzantine-log/v1', name)) })
const cosigners = (origin, epoch) =>
  range(4).map((i) => ({ name: `${origin}/r${i}`, type: 4, ...keyPair(`r${i} ${epoch}`) }))
const LOG = logKey(ORIGIN)
const COSIGNERS = cosigners(ORIGIN, 0)
const idOf = ({ name, type, point }) => sha256(name, [10, type], point).subarray(0, 4)
const keyText = (key) => `${key.name}+${idOf(key).toString('hex')}+${base64([key.type], key.point)}`

export const PUBLIC_KEYS = COSIGNERS.map(({ point }) => point)

export function policyWith(points) {
  const witnesses = points.map((point, i) => `witness r${i} ${keyText({ ...COSIGNERS[i], point })}`)
  const group = points.length === 1 ? 'group q 1 r0' : 'group q 3 r0 r1 r2 r3'
  return text(`log ${keyText(LOG)}`, ...witnesses, group, 'quorum q')
}

// The tree, by the recursive definitions of RFC 6962 §2.1.

function halves(hashes) {
  const split = 2 ** Math.ceil(Math.log2(hashes.length) - 1)
  return [hashes.slice(0, split), hashes.slice(split)]
}

const root = (hashes) =>
  hashes.length === 1 ? hashes[0] : sha256([1], ...halves(hashes).map(root))

function pathOfLast(hashes) {
  if (hashes.length === 1) return []
  const [left, right] = halves(hashes)
  return [...pathOfLast(right), root(left)]
}

function subproof(size, hashes, whole) {
  if (size === hashes.length) return whole ? [] : [root(hashes)]
  const [left, right] = halves(hashes)
  if (size <= left.length) return [...subproof(size, left, whole), root(right)]
  return [...subproof(size - left.length, right, false), root(left)]
}

const pathText = (path) => text(...path.map((hash) => base64(hash)))

export const consistency = (log, first, second) =>
  pathText(subproof(first, log.slice(0, second), true))

/** `times` are those of the cosignatures of the log's `signers`, in seconds. */
export function signedCheckpoint(log, times = [0, 0, 0]) {
  const { origin = ORIGIN, epoch = 0, signers = [1, 2, 3] } = log
  const checkpoint = text(origin, log.length, base64(root(log)))
  const line = (key, time, prefix) => {
    const signature = sign(null, bytes(prefix, checkpoint), key.secret)
    return `— ${key.name} ${base64(idOf(key), time, signature)}`
  }
  const cosign = (key, i) => {
    const time = Buffer.from(times[i].toString(16).padStart(16, '0'), 'hex')
    return line(key, time, text('cosignature/v1', `time ${times[i]}`))
  }
  return text(
    checkpoint,
    line(logKey(origin), [], ''),
    ...signers.map((replica, i) => cosign(cosigners(origin, epoch)[replica], i)),
  )
}

/** The proof of the log's last leaf. */
function proofOfLast(log, extra) {
  const head = text('c2sp.org/tlog-proof@v1', `extra ${extra}`, `index ${log.length - 1}`)
  return `${head}${pathText(pathOfLast(log))}\n${signedCheckpoint(log)}`
}

function membershipOf(epoch, salt = '') {
  const keysOf = (i) =>
    ['v', 'r', 'l'].map((use) => base64(keyPair(`${use}${i} ${epoch}${salt}`).point))
  const members = range(4).map((i) => `replica ${i} ${keysOf(i).join(' ')}`)
  const head = [`service ${SERVICE}`, `epoch ${epoch}`, 'faults 1', 'quorum 3']
  return text('byzantine-membership/v1', ...head, ...members)
}

function enter(log, epoch) {
  const origin = `${SERVICE}/${epoch}-${sha256(membershipOf(epoch)).toString('hex', 0, 8)}`
  Object.assign(log, { epoch, origin })
}

const batchLeaf = (batch) =>
  text('byzantine-batch/v1', `service ${SERVICE}`, 'seq 1', 'time 0', `batch ${base64(batch)}`) +
  text('count 0 0', 'calls 0', 'resolved -')

/** Begins the next epoch at the log's tree. `signing` is the log whose checkpoint the record has. */
export function recover(log, signing = log) {
  const { origin = ORIGIN, epoch = 0 } = log
  const line = `recovered ${origin} ${log.length} ${base64(root(log))}`
  const configuration = text('byzantine-configuration/v1', line) + membershipOf(epoch + 1)
  const record = proofOfLast(signing, base64(batchLeaf(sha256('')), '\n', configuration))
  enter(log, epoch + 1)
  return { record, digest: sha256(configuration).toString('hex') }
}

/** Ends the log's epoch, rotates all keys, and returns the proof. A `salt` gives other keys. */
export function rotateKeys(log, salt) {
  const epoch = (log.epoch ?? 0) + 1
  const membership = membershipOf(epoch, salt)
  const configuration = `byzantine-configuration/v1\n${membership}`
  const number = (value, length) => Buffer.from(value.toString(16).padStart(2 * length, '0'), 'hex')
  const batch = bytes(
    number(1, 8).reverse(),
    [3],
    number(configuration.length, 4).reverse(),
    configuration,
  )
  const ordered = sha256(number(20, 8), 'byzantine-ordered/v2', number(batch.length, 8), batch)
  const leaf = batchLeaf(ordered)
  log.push(sha256([0], leaf))
  const proof = proofOfLast(log, base64(leaf, '\n', configuration))
  enter(log, epoch)
  return proof
}

/** The first digest, and the line with the second. */
export function requestDigests({
  method,
  url,
  headers: { 'idempotency-key': key, ...headers },
  body,
}) {
  const [path, query = ''] = url.split('?')
  const components = {
    '@method': method,
    '@path': path,
    '@query': `?${query}`,
    'idempotency-key': key,
    'content-digest': `sha-256=:${digest(body)}:`,
  }
  for (const name of FIRST) if (name in headers) components[name] = headers[name]
  const base = text(...Object.entries(components).map(([name, value]) => `"${name}": ${value}`))
  const list = Object.keys(components).join('" "')
  const first = digest(`${base}"@signature-params": ("${list}");tag="byzantine-request"`)
  const names = Object.keys(headers)
    .filter((name) => !NOT_LISTED.test(name) && !FIRST.includes(name))
    .sort()
  const lines = names.map((name) => `${name}: ${headers[name]}`)
  const second = digest(text('byzantine-request-fields/v1', first, ...lines))
  return [first, ['request-fields', second, ...names].join(' ')]
}

function leafAndBlock(log, request, { kind = 'app', status = 200, fields = [], body = '' }) {
  const [first, second] = requestDigests(request)
  const lines = fields.map((field) => field.join(': '))
  const block = text('byzantine-fields/v1', second, 'request-dropped', ...lines)
  const [, by = '-'] = /keyid="(.+?)"/.exec(request.headers['signature-input']) ?? []
  const key = sha256(text('byzantine-key/v1', by, JSON.parse(request.headers['idempotency-key'])))
  const leaf = text(
    'byzantine-response/v1',
    `service ${SERVICE}`,
    `seq ${log.length} 0`,
    'time 0',
    `kind ${kind}`,
    `key ${base64(key)}`,
    `id ${first}`,
    'until 1',
    `request ${first}`,
    `status ${status}`,
    `fields ${digest(block)}`,
    `content ${Buffer.byteLength(body)} ${digest(body)}`,
    'state -',
  )
  return { leaf, block, key, status, fields, body }
}

/** The answer to an unordered read, which leaves the log as it is. */
export function signRead(log, request, answer) {
  const { leaf, block, status, fields, body } = leafAndBlock(log, request, answer)
  const { origin = ORIGIN, epoch = 0 } = log
  const statement = bytes(text('byzantine-read/v1', origin, base64(sha256([0], leaf))))
  const line = (key, i) => `signature ${i} ${base64(sign(null, statement, key.secret))}`
  const head = ['byzantine-read/v1', `origin ${origin}`, `extra ${base64(leaf, '\n', block)}`]
  const proof = text(...head, ...cosigners(origin, epoch).map(line).slice(1))
  const field = ['byzantine-read-proof', `%"${proof.replaceAll('\n', '%0a')}"`]
  return { status, fields: [...fields, field], body }
}

/** Appends an answer, whose fields are sorted, to the log. */
export function certify(log, request, answer) {
  const { leaf, block, key, status, fields, body } = leafAndBlock(log, request, answer)
  log.push(sha256([0], leaf))
  const proof = proofOfLast(log, base64(leaf, '\n', block))
  const link = `/.well-known/byzantine/proof/${key.toString('hex')}/${sha256(leaf).toString('hex')}`
  return { status, fields, body, proof, link }
}
