// What the package promises: its size, its declarations and its README.

import assert from 'node:assert/strict'
import { execFile, execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { gzipSync } from 'node:zlib'
import { minify } from 'terser'
import { PACKAGE, REPOSITORY } from './support/environment.js'
import { startWallet } from './support/wallet.js'

const read = (name) => readFileSync(`${PACKAGE}/${name}`, 'utf8')
const RUNTIME = process.env.BYZANTINE_RUNTIME?.split(' ') ?? [process.execPath]
const TSC = [
  `${PACKAGE}/node_modules/.bin/tsc`,
  '--typeRoots',
  `${PACKAGE}/node_modules/@types`,
  ...'--noEmit --strict --skipDefaultLibCheck --module nodenext --lib es2023'.split(' '),
  ...['--types', 'node'],
]

test('byzantine.js is under 17 kB, minified and gzipped', async (t) => {
  const { length } = gzipSync((await minify(read('byzantine.js'), { module: true })).code)
  t.diagnostic(`${length} bytes`)
  assert.ok(length < 17_000)
})

test('the other modules keep their exports, and take them from byzantine.js', async () => {
  const bundle = await import('../byzantine.js')
  for (const [name, exports] of Object.entries({
    epochs: ['Epochs', 'livePolicy', 'policyAt', 'restore'],
    identity: ['sign'],
    reads: ['ask', 'verifyRead'],
  })) {
    const module = await import(`../byzantine-${name}.js`)
    assert.deepEqual(Object.keys(module), exports)
    for (const it of exports) {
      assert.equal(typeof module[it], 'function', it)
      assert.equal(module[it], bundle[it] ?? bundle.internal[it], it)
    }
  }
})

test('exports and error codes are the declared ones', async () => {
  const declared = read('byzantine.d.ts').match(/(?<=^export (function|class|const) )\w+/gm)
  assert.deepEqual(Object.keys(await import('../byzantine.js')), declared.sort())
  const codes = (file) => new Set(read(file).match(/'E_\w+'/g))
  assert.deepEqual(codes('byzantine.js'), codes('byzantine.d.ts'))
})

test('the tarball has the license text and every file that its README links to', () => {
  const [{ files }] = JSON.parse(
    execFileSync('npm', ['pack', '--dry-run', '--json'], { cwd: PACKAGE }),
  )
  const packed = files.map(({ path }) => path).sort()
  assert.deepEqual(packed, [
    'LICENSE',
    'README.md',
    'byzantine-epochs.d.ts',
    'byzantine-epochs.js',
    'byzantine-http.js',
    'byzantine-identity.js',
    'byzantine-node.d.ts',
    'byzantine-node.js',
    'byzantine-reads.d.ts',
    'byzantine-reads.js',
    'byzantine.d.ts',
    'byzantine.js',
    'package.json',
  ])
  assert.equal(read('LICENSE'), readFileSync(`${REPOSITORY}/LICENSE`, 'utf8'))
  for (const link of read('README.md').match(/(?<=\]\()(?!#|https:)[^)#]+/g)) {
    assert.ok(packed.includes(link), `${link} is not in the package`)
  }
})

function install(directory) {
  const dependencies = { 'byzantine-client': '*' }
  writeFileSync(`${directory}/package.json`, JSON.stringify({ type: 'module', dependencies }))
  mkdirSync(`${directory}/node_modules`)
  symlinkSync(PACKAGE, `${directory}/node_modules/byzantine-client`)
}

test("the README's examples print what they say, and pass tsc", { timeout: 180_000 }, async (t) => {
  const { directory, port } = await startWallet(t, '--fault', '2=lying-gateway')
  const examples = read('README.md')
    .match(/(?<=^```js\n).*?(?=^```)/gms)
    .join('')
  const run = async ([program, ...options], file) => {
    writeFileSync(`${directory}/${file}`, examples.replace('15080', port))
    const where = { cwd: directory, env: { ...process.env, NO_COLOR: '1' } }
    return (await promisify(execFile)(program, [...options, file], where)).stdout.replaceAll(
      '\n\n',
      '\n',
    )
  }
  install(directory)
  assert.equal(await run(RUNTIME, 'examples.js'), examples.match(/(?<=\/\/ → ).*\n/g).join(''))
  assert.equal(await run(TSC, 'examples.ts'), '')
})
