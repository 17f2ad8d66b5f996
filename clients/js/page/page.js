// The page of a service: sends a request through the client, and shows what happened to it.
//
// Whatever comes from a gateway or the app enters the document as text, never as markup.

import { Epochs } from './byzantine-epochs.js'
import { createClient, parsePolicy, verifySaved } from './byzantine.js'

const SHOWN_BYTES = 64 * 1024
const MAX_SAVED_BYTES = 64 * 2 ** 20
const MAX_HEAD_BYTES = 256 * 1024
const LOAD_TIMEOUT_MS = 10_000
const REFRESH_MS = 2000
const SAVE_AGAIN = 'Save it with: curl -si -o response URL'

const KINDS = {
  app: 'the app returned',
  verdict: 'the app gave no response that the replicas could agree on, so they returned',
  reused: 'the key was used for a different request, so the replicas returned',
  late: 'the request arrived after its key expired, so the replicas returned',
  limit: 'a quota was exhausted, so the replicas returned',
}

const OBSERVATIONS = {
  equivocation: 'signed conflicting messages',
  'bad-signature': 'sent an invalid signature',
  'wrong-answer': 'returned a wrong response and was outvoted',
  'invalid-message': 'sent an invalid message',
  silent: 'did not respond',
  slow: 'was slow',
}

const request = document.forms.request.elements
const settings = document.forms.settings.elements

/** The gateways by the numbers of their replicas, where this gateway knows them. */
let gateways = []
let client
let sentAt

// ---- Writing into the document ----

const byId = (id) => document.getElementById(id)
const listed = (items) => new Intl.ListFormat('en-GB').format(items.map(String))
const times = (count) => (count === 1 ? 'once' : `${count} times`)
const short = (hash) => element('code', '', `${hash.slice(0, 8)}…`)
const write = (id, ...content) => byId(id).replaceChildren(...content)

function element(tag, className, ...children) {
  const made = Object.assign(document.createElement(tag), { className })
  made.append(...children)
  return made
}

/** Leaves a list alone that says the same already, and with it what the reader has selected. */
function writeList(id, items) {
  const shown = items.length > 0 ? items : [element('li', '', 'None so far.')]
  if (shown.map((item) => item.textContent).join('') !== byId(id).textContent) write(id, ...shown)
}

function nameOf(gateway) {
  return `Gateway ${gateways.includes(gateway) ? gateways.indexOf(gateway) : new URL(gateway).host}`
}

// ---- The service ----

async function load(name) {
  const signal = AbortSignal.timeout(LOAD_TIMEOUT_MS)
  const response = await fetch(new URL(name, import.meta.url), { signal })
  if (response.ok) return response.text()
  throw new Error(`This gateway returned ${response.status} for its ${name}. Try another one.`)
}

async function start() {
  const [policy, service] = await Promise.all([load('policy'), load('service').then(JSON.parse)])
  const local = service.ports.map((port) => Object.assign(new URL(location), { port }).origin)
  gateways = service.gateways ?? local
  // A page that came through another proxy or a tunnel may not call them.
  if (!gateways.includes(location.origin)) gateways = []
  settings.policy.value = policy
  settings.servers.value = gateways.join('\n') || location.origin
  showSummary(await parsePolicy(policy), service)
  await configure()
  watchReports()
}

function showSummary({ service, replicas, quorum }, { faults }) {
  document.title = `${service} · verified responses`
  write('service', ...service.split(/(?=\.)/).flatMap((label) => [label, element('wbr', '')]))
  if (replicas.length === 1) {
    write(
      'summary',
      'This service is a single provider. Your browser checks that its only replica signed each response. ',
      'That binds the provider to the response, and does not show that the response is right.',
    )
    return
  }
  write(
    'summary',
    `This service runs on ${replicas.length} replicas, of which ${faults} may crash or be malicious. `,
    `A response is shown only after your browser has checked that ${quorum} of them signed it.`,
  )
}

async function configure() {
  const [policy, servers] = [settings.policy.value, settings.servers.value.trim().split(/\s+/)]
  const pinned = await parsePolicy(policy)
  const onEpochs = (text) => showEpoch(pinned, text).catch(showProblem)
  client = createClient({ servers, policy, onEvent: showEvent, onEpochs })
  write('replicas', ...pinned.replicas.map(replicaItem))
  write('epoch')
  write('fingerprint', await fingerprint(policy))
  write('problem')
  clearAnswer()
  showSeen()
  byId('send').disabled = false
}

/**
 * @param {import('./byzantine.js').Policy} pinned
 * @param {string} text The proofs that the client has followed.
 * @returns {Promise<void>}
 */
async function showEpoch(pinned, text) {
  const epochs = new Epochs(pinned)
  await epochs.load(text)
  const { origin, replicas } = epochs.current
  write('replicas', ...replicas.map(replicaItem))
  const epoch = /\/(\d+)-/.exec(origin)[1]
  write(
    'epoch',
    `These are the keys of epoch ${epoch}. Verified proofs lead there from the policy.`,
  )
  // The gateway that served this page may have been removed.
  const service = await load('service')
    .then(JSON.parse)
    .catch(() => undefined)
  if (service) showSummary(epochs.current, service)
}

async function fingerprint(text) {
  const hash = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(text))
  return Array.from(new Uint8Array(hash), (byte) => byte.toString(16).padStart(2, '0')).join('')
}

function replicaItem({ publicKey }, replica) {
  const address = gateways[replica] ? `gateway at ${new URL(gateways[replica]).host}` : ''
  const details = [element('span', 'quiet', address), element('code', '', publicKey)]
  return element('li', '', `Replica ${replica} `, ...details)
}

function showProblem(error) {
  write('problem', error.message)
  byId('send').disabled = true
  byId('problem').scrollIntoView({ block: 'nearest' })
}

// ---- What was noticed ----

function showSeen() {
  writeList('seen', client.noticed().map(seenItem))
}

function seenItem({ gateway, lies, lastLie, failures }) {
  const name = nameOf(gateway)
  if (lies === 0) return element('li', '', `${name} gave no usable response, ${times(failures)}.`)
  const charge = element('strong', 'bad', `${name} sent an invalid response ${times(lies)}`)
  return element('li', '', charge, `, or a proxy altered it. ${lastLie.message}.`)
}

/** Asks again and again: a wrong answer may be noticed after the right one has left. */
async function watchReports() {
  try {
    if (!document.hidden) showReports(JSON.parse(await load('service')))
  } catch {
    writeList('reported', [element('li', '', 'The gateway is not responding.')])
  }
  setTimeout(watchReports, REFRESH_MS)
}

function showReports({ replica, noticed, evidence = [] }) {
  write('reporter', `Reported by replica ${replica}, not verified`)
  const observed = noticed.filter(({ kind }) => kind in OBSERVATIONS).map(reportItem)
  writeList('reported', [...evidence.map(evidenceItem), ...observed])
}

/**
 * @param {{ name: string, replica: number, epoch: number, member: boolean, finding: string }} file
 * @returns {HTMLElement}
 */
function evidenceItem({ name, replica, epoch, member, finding }) {
  const charge = member
    ? element('strong', 'bad', `Replica ${replica} is convicted`)
    : `The key that replica ${replica} had in epoch ${epoch} is convicted, and no longer in use`
  const href = new URL(`evidence/${encodeURIComponent(name)}`, import.meta.url)
  const link = Object.assign(element('a', '', 'the evidence file'), { href, download: '' })
  const check = [' Check ', link, ' with ', element('code', '', 'byz evidence'), '.']
  return element('li', '', charge, `: ${finding}.`, ...check)
}

function reportItem({ kind, replica, count }) {
  const name = element('strong', 'bad', `Replica ${replica}`)
  return element('li', '', name, ` ${OBSERVATIONS[kind]}, ${times(count)}.`)
}

// ---- A request and its way ----

const hasBody = () => !['GET', 'HEAD'].includes(request.verb.value)

function readForm() {
  const lines = request.fields.value.split('\n').filter((line) => line.trim())
  const headers = new Headers(lines.map(parseField))
  const body = (hasBody() && request.content.value) || undefined
  const looksLikeJson = /^\s*[[{]/.test(body ?? '')
  if (looksLikeJson && !headers.has('content-type')) headers.set('content-type', 'application/json')
  return { method: request.verb.value, headers, body }
}

function parseField(line) {
  const [, name, value] = /^([^:]+):(.*)$/.exec(line) ?? []
  if (!name) throw new Error(`“${line}” is not a header field: write it as “name: value”.`)
  return [name.trim(), value]
}

async function send() {
  // Not `disabled`, which would take the keyboard's focus away.
  byId('send').ariaDisabled = 'true'
  clearAnswer()
  write('verdict', 'Waiting for a response with a valid proof…')
  sentAt = performance.now()
  try {
    showAnswer((await client.fetch(request.path.value, readForm())).certified)
  } catch (error) {
    write('verdict', element('span', 'bad', `✗ No verified response. ${error.message}`))
  }
  showSeen()
  byId('send').ariaDisabled = 'false'
}

function clearAnswer() {
  for (const id of ['answer', 'journey', 'proof']) byId(id).hidden = true
  for (const id of ['verdict', 'steps', 'body']) write(id)
}

function showEvent({ type, gateway, replica, valid, error }) {
  const name = nameOf(gateway)
  if (type === 'sent') addStep('', `Sent to ${name.toLowerCase()}.`)
  if (type === 'answered') addStep('', `${name} responded with a proof.`)
  if (type === 'failed' && error.code === 'E_REDIRECTED') addStep('', `${name} sent a redirect.`)
  else if (type === 'failed') addStep('bad', `✗ ${name} failed. ${error.message}`)
  if (type === 'signature' && valid) addStep('good', `✓ Replica ${replica} signed the root.`)
  if (type === 'signature' && !valid) addStep('bad', `✗ Invalid signature of replica ${replica}.`)
}

function addStep(tone, text) {
  const elapsed = element('span', 'quiet', `${Math.round(performance.now() - sentAt)} ms`)
  byId('steps').append(element('li', '', elapsed, element('span', tone, text)))
  byId('journey').hidden = false
}

// ---- The answer and its proof ----

function showAnswer(certified) {
  const { kind, status, fields, body, unchecked, sequence, index, timeMs } = certified
  const time = new Date(timeMs).toLocaleTimeString('en-GB')
  addStep('good', `✓ The replicas ordered it as request ${sequence}.${index}, at ${time}.`)
  addStep('good', '✓ Status, header fields and body match the proof.')
  write('verdict', element('span', 'good', `✓ Verified: ${KINDS[kind]} ${status}.`))
  write('body', bodyText(body))
  write('fields', fields.map(([name, value]) => `${name}: ${value}`).join('\n'))
  const caveat = `A browser cannot check which values the app saw for ${listed(unchecked)}.`
  write('unchecked', unchecked.length > 0 ? caveat : '')
  drawProof(certified)
  byId('answer').hidden = byId('proof').hidden = false
}

function bodyText(body) {
  if (body.length === 0) return element('em', '', 'No body.')
  const rest = body.length > SHOWN_BYTES ? `\n… and ${body.length - SHOWN_BYTES} more bytes` : ''
  return new TextDecoder().decode(body.subarray(0, SHOWN_BYTES)) + rest
}

function drawProof({ sequence, index, path, checkpoint, signers, proof }) {
  const [, , root] = checkpoint.split('\n')
  const by = signers.length === 1 ? 'its only replica' : `replicas ${listed(signers)}`
  const node = (className, ...content) => element('li', className, element('span', '', ...content))
  write(
    'tree',
    node('', `Response to request ${sequence}.${index}`),
    ...path.map(({ hash, side }) => node(side, short(hash))),
    node('', 'Root of the log: ', short(root)),
    node('good', `✓ Signed by ${by}`),
  )
  write('proof-text', proof)
}

// ---- A saved response ----

/** @typedef {import('./byzantine.js').Received} Received */
/** @typedef {Received & { redirected: boolean }} SavedResponse */

/** Without control characters, after which a reader could find other fields and another body. */
const TEXT = '[\\t -~\\x80-\\xff]*'
const FIELD_LINE = `[\\w!#$%&'*+.^\`|~-]+:${TEXT}\\r?\\n`
const HEAD = `HTTP/(?:1\\.[01]|2|2\\.0|3) (\\d{3})( ${TEXT})?\\r?\\n((?:${FIELD_LINE})*)\\r?\\n`

/** @type {(file: File) => Promise<Uint8Array>} */
const bytesOf = async (file) => new Uint8Array(await file.arrayBuffer())

/** @returns {Promise<void>} */
async function verifyFiles() {
  clearAnswer()
  sentAt = performance.now()
  try {
    const [response, proof, policy] = ['response', 'proof', 'policy'].map(chosenFile)
    const trusted = await parsePolicy(policy ? await bytesOf(policy) : settings.policy.value)
    const [epochs, text] = [new Epochs(trusted), await proof?.text()]
    const certified = await verifyFile(await bytesOf(response), async (saved) => {
      const signing = await epochs.policyOf(saved, { proof: text, gateway: location.origin })
      return verifySaved(signing, saved, { proof: text, redirected: saved.redirected })
    })
    showAnswer(certified)
    write('unchecked', savedCaveat(certified))
    if (certified.legacy) byId('verdict').append(' The proof has the legacy format.')
  } catch (error) {
    write('verdict', element('span', 'bad', `✗ Not verified. ${error.message}`))
  }
  byId('verdict').scrollIntoView({ block: 'nearest' })
}

/**
 * @param {string} name
 * @returns {File | undefined}
 */
function chosenFile(name) {
  const [file] = document.forms.saved.elements[name].files
  if (file?.size > MAX_SAVED_BYTES) throw new Error(`${file.name} is larger than 64 MiB.`)
  return file
}

/**
 * Verifies a file of `curl -si` as `byz verify` does.
 * @param {Uint8Array} bytes
 * @param {(response: SavedResponse) => Promise<object>} check
 * @returns {Promise<object>}
 */
export async function verifyFile(bytes, check) {
  const saved = parseSaved(bytes)
  try {
    return await check(saved)
  } catch (error) {
    const body = error.code === 'E_BODY' && withoutAddedLineEnds(saved)
    if (!body) throw error
    return check({ ...saved, body })
  }
}

/**
 * The first response that cannot be skipped. One is skipped only if a reader can take no other
 * content from it, or if it is a redirect, which is noted.
 * @param {Uint8Array} bytes
 * @returns {SavedResponse}
 */
function parseSaved(bytes) {
  const start = bytes.subarray(0, MAX_HEAD_BYTES)
  const text = Array.from(start, (byte) => String.fromCharCode(byte)).join('')
  if (/^(\xff\xfe|\xfe\xff)/.test(text)) throw new Error(`The file is UTF-16. ${SAVE_AGAIN}`)
  const [head, interims] = [new RegExp(HEAD, 'y'), []]
  // Editors may add a byte order mark or blank lines.
  head.lastIndex = /^(?:\xef\xbb\xbf)?[\r\n]*/.exec(text)[0].length
  for (let redirected = false, mayTunnel = true; ;) {
    const [, code, reason = '', fields] = head.exec(text) ?? []
    if (!code) throw new Error(`The file is not an HTTP response. ${SAVE_AGAIN}`)
    const headers = fields.split(/\r?\n/).slice(0, -1).map(parseField)
    const read = { status: Number(code), headers, body: bytes.subarray(head.lastIndex) }
    const follows = text.startsWith('HTTP/', head.lastIndex)
    const interim = code.startsWith('1') && code !== '101'
    const tunnel = follows && mayTunnel && isEmptyPreamble(read, reason)
    const hop = follows && code.startsWith('3')
    if (!interim && !tunnel && !hop) {
      return { ...(interims.find((it) => contradicts(it, read)) ?? read), redirected }
    }
    redirected ||= hop
    // Only a new request can open another tunnel.
    mayTunnel = hop
    if (interim) interims.push(read)
  }
}

/** @type {(response: Received, name: string) => string[]} */
const valuesIn = ({ headers }, name) =>
  headers
    .filter(([other]) => other.toLowerCase() === name.toLowerCase())
    .map(([, value]) => /[^ \t](?:.*[^ \t])?/s.exec(value)?.[0] ?? '')

/**
 * Whether this is a proxy's response to `CONNECT` that says nothing but the proxy's name.
 * @type {(response: Received, reason: string) => boolean}
 */
const isEmptyPreamble = (response, reason) =>
  response.status === 200 &&
  reason.toLowerCase() === ' connection established' &&
  valuesIn(response, 'proxy-agent').length === response.headers.length

/**
 * Whether an interim response gives a field of the last one another value. A reader may take the
 * first that it finds. Each message has its own `Connection` and `Date`.
 * @type {(interim: Received, last: Received) => boolean}
 */
const contradicts = (interim, last) =>
  interim.headers.some(([name]) => {
    const later = /^(connection|date)$/i.test(name) ? [] : valuesIn(last, name)
    return later.length > 0 && valuesIn(interim, name).some((value) => !later.includes(value))
  })

/**
 * The body without the line ends that an editor appended after its declared length, if one did.
 * @param {Received} response
 * @returns {Uint8Array | undefined}
 */
function withoutAddedLineEnds(response) {
  // `curl --compressed` saves a decoded body with the length of the encoded one.
  const codings = ['content-encoding', 'transfer-encoding'].flatMap((it) => valuesIn(response, it))
  const [length] = valuesIn(response, 'content-length')
  if (codings.length > 0 || !/^\+?\d+$/.test(length)) return undefined
  const added = response.body.subarray(Number(length))
  const onlyLineEnds = added.length > 0 && added.every((byte) => byte === 0x0a || byte === 0x0d)
  return onlyLineEnds ? response.body.subarray(0, Number(length)) : undefined
}

/**
 * @param {{ legacy: boolean, covered?: string[] }} certified
 * @returns {string}
 */
function savedCaveat({ legacy, covered }) {
  const unbound = 'The request was not compared: byz verify --url does that.'
  if (!legacy) return unbound
  const except = covered.length > 0 ? ` other than ${listed(covered)}` : ''
  const uncovered = `the request's header fields${except}, or how long its key was remembered`
  return `A legacy proof does not cover ${uncovered}. ${unbound}`
}

// ---- Wiring ----

function onSubmit(form, act) {
  byId(form).addEventListener('submit', (event) => {
    event.preventDefault()
    if (byId('send').ariaDisabled !== 'true') act().catch(showProblem)
  })
}

const showBodyField = () => (byId('content').hidden = !hasBody())

onSubmit('request', send)
onSubmit('saved', verifyFiles)
onSubmit('settings', configure)
request.verb.addEventListener('change', showBodyField)
addEventListener('pageshow', showBodyField)
start().catch(showProblem)
