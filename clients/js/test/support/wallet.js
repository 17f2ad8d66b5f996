// The wallet on real replicas, under `byz run`.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { setTimeout } from 'node:timers/promises'
import { freePorts, PROGRAMS, range, REPOSITORY } from './environment.js'

const MANIFEST = `${REPOSITORY}/examples/wallet/byzantineservice.yaml`

export const startWallet = (t, ...options) => startService(t, '-f', MANIFEST, ...options)

/** Any other app, by the arguments of `byz run`. */
export async function startService(t, ...options) {
  const [directory, port] = [mkdtempSync(`${tmpdir()}/byzantine-js-`), await freePorts(40)]
  const command = ['run', '-q', '--data', 'data', '--port', port, ...options]
  const byz = spawn(`${PROGRAMS}/byz`, command, { cwd: directory })
  const ended = once(byz, 'close')
  t.after(async () => {
    // The second signal says not to wait for clients.
    for (const signal of ['SIGINT', 'SIGTERM']) byz.kill(signal)
    await ended
    rmSync(directory, { recursive: true, maxRetries: 5 })
  })
  await announced(byz, ended)
  const policy = readFileSync(`${directory}/data/policy`, 'utf8')
  const replicas = range(policy.match(/^witness /gm).length)
  const isReady = (replica) =>
    fetch(`http://127.0.0.1:${port + 10 * replica + 2}/readyz`, { method: 'HEAD' }).then(
      ({ ok }) => ok,
      () => false,
    )
  const allReady = async () => (await Promise.all(replicas.map(isReady))).every(Boolean)
  while (!(await allReady())) await setTimeout(20, undefined, { signal: t.signal })
  return {
    directory,
    port,
    allReady,
    servers: replicas.map((replica) => `http://127.0.0.1:${port + 10 * replica}`),
    policy,
    /** `byz run` starts it again, up to four times a minute. */
    kill: (replica) => process.kill(sidecarOf(byz, replica), 'SIGKILL'),
    /** Meanwhile nothing is started again. */
    async unsupervised(work) {
      byz.kill('SIGSTOP')
      await work().finally(() => byz.kill('SIGCONT'))
    },
  }
}

function announced(byz, ended) {
  return new Promise((resolve, reject) => {
    let output = ''
    for (const stream of [byz.stdout, byz.stderr]) {
      stream.on('data', (text) => /^ready:/m.test((output += text)) && resolve())
    }
    ended.then(() => reject(new Error(`byz run ended before it was ready:\n${output}`)), reject)
  })
}

function sidecarOf(byz, replica) {
  const isIt = (pid) => {
    try {
      const read = (name) => readFileSync(`/proc/${pid}/${name}`, 'utf8')
      const command = new RegExp(`\0sidecar\0.*/replica-${replica}\\b`)
      return read('status').includes(`PPid:\t${byz.pid}\n`) && command.test(read('cmdline'))
    } catch {
      return false // No process, or one that has ended.
    }
  }
  return Number(readdirSync('/proc').find(isIt))
}
