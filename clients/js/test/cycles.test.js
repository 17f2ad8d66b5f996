// The build's check for import cycles.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findCycle } from '../cycles.js'

/** @type {(sources: Record<string, string>) => string[] | undefined} */
const importersIn = (sources) => findCycle(new Map(Object.entries(sources)))?.map(([it]) => it)

test('every kind of import closes a cycle between files', () => {
  for (const text of [
    "import { a } from './a.js'",
    "import './a.js'",
    "export * from './a.js'",
    "await import('./a.js')",
    "/** @import { A } from './a.js' */",
  ]) {
    const sources = { 'x/y/a.js': "import './b.js'", 'x/y/b.js': text }
    assert.deepEqual(importersIn(sources), ['x/y/a.js', 'x/y/b.js'], text)
  }
})

test('a declaration file can be part of a cycle', () => {
  const sources = { 'a.js': "/** @import { B } from './b.js' */", 'b.d.ts': "import './a.js'" }
  assert.deepEqual(importersIn(sources), ['a.js', 'b.d.ts'])
})

test('directories form a cycle even if their files do not', () => {
  const sources = { 'x/p/a.js': "import '../q/r/a.js'", 'x/p/b.js': '', 'x/q/r/a.js': '' }
  assert.equal(importersIn(sources), undefined)
  const closed = { ...sources, 'x/q/b.js': "import '../p/b.js'" }
  assert.deepEqual(importersIn(closed), ['x/p/a.js', 'x/q/b.js'])
})

test('two paths to one file are no cycle', () => {
  const sources = { 'a.js': "import './b.js'; import './c.js'", 'b.js': "import './c.js'" }
  assert.equal(importersIn({ ...sources, 'c.js': '' }), undefined)
})
