// The parsers of what an owner types.

import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { parseAddress, parseAmount, routeName, routesTo } from '../../page/names.js'

const [A, V, B] = ['a', 'v', 'b'].map((name) => `bank.${name}.cluster.local/0-0123456789abcdef`)

const bytesOf = (seed) => createHash('sha256').update(`${seed}`).digest()

test('an address survives white space, and no truncated one is taken for another', () => {
  for (let seed = 0; seed < 200; seed++) {
    const key = bytesOf(seed).toString('base64')
    const address = `${key}@${B}`
    const cut = seed % address.length
    const [start, end] = [address.slice(0, cut), address.slice(cut)]
    assert.deepEqual(parseAddress(`\ufeff ${start}\r\n${end}\u00a0`, A), { key, bank: B })
    assert.deepEqual(parseAddress(start, A), start === key ? { key, bank: A } : undefined)
    assert.equal(parseAddress(`${start}<${end}`, A), undefined)
  }
})

test('an amount is a whole number within the limit', () => {
  for (let seed = 0; seed < 200; seed++) {
    const amount = 1 + bytesOf(seed).readUIntBE(0, 1 + (seed % 5))
    assert.equal(parseAmount(` ${amount} `), amount)
  }
  assert.equal(parseAmount('100000000000000'), 10 ** 14)
  for (const text of ['', '0', '-1', '1.000', '1,000', '1e3', '0x10', '٣', '100000000000001']) {
    assert.throws(() => parseAmount(text), /whole number/, text)
  }
})

test('routes begin with a usable peer, and the direct one is first', () => {
  const peers = (usable) => [
    { origin: V, usable: true },
    { origin: B, usable },
  ]
  const named = (...args) => routesTo(A, ...args).map(routeName)
  assert.deepEqual(named(peers(true), B), ['Directly to bank.b', 'To bank.b through bank.v'])
  assert.deepEqual(routesTo(A, peers(false), B), [[A, V, B]])
  assert.deepEqual(named(peers(true), A), ['Within this bank'])
  assert.deepEqual(named([], B), [])
})
