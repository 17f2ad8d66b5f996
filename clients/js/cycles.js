// Fails the build on an import cycle between files or directories, at any depth.
//
// Rollup reports only static cycles between the files that it bundles. This also sees dynamic
// imports, type imports, directories, and the files that ship without being bundled.

import { readdirSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'

/** A relative specifier after `from`, `import` or `import(`, in code or in JSDoc. */
const IMPORT = /\b(?:from|import)[\s(]*(['"`])(\.\.?\/[^'"`]+)\1/g

/** @typedef {[importer: string, imported: string]} Import */

/**
 * @param {string[]} directories They are searched recursively.
 * @param {string[]} files
 * @returns {import('rollup').Plugin}
 */
export function forbidCycles(directories, files) {
  return {
    name: 'cycles',
    buildStart() {
      const paths = [...directories.flatMap(modulesIn), ...files]
      const cycle = findCycle(new Map(paths.map((path) => [path, readFileSync(path, 'utf8')])))
      if (!cycle) return
      const imports = cycle.map(([importer, imported]) => `  ${importer} imports ${imported}`)
      const remedy = 'Move what both sides need to a module that imports neither.'
      this.error(['Import cycle:', ...imports, remedy].join('\n'))
    },
  }
}

/**
 * Returns the imports that form a cycle. An import counts between the two entries, files or
 * directories, of the deepest directory that contains both of its ends.
 * @param {Map<string, string>} sources The text of each file, by its path.
 * @returns {Import[] | undefined}
 */
export function findCycle(sources) {
  /** @type {Map<string, Map<string, Import>>} */
  const graph = new Map()
  for (const [importer, text] of sources) {
    for (const [, , specifier] of text.matchAll(IMPORT)) {
      const path = posix.join(importer, '..', specifier)
      const imported = sources.has(path) ? path : path.replace(/\.js$/, '.d.ts')
      if (!sources.has(imported)) continue
      const [from, to] = siblings(importer, imported)
      graph.set(from, (graph.get(from) ?? new Map()).set(to, [importer, imported]))
    }
  }
  const visited = new Set()
  /** @type {(entry: string, trail: [string, Import][]) => Import[] | undefined} */
  const search = (entry, trail) => {
    const start = trail.findIndex(([it]) => it === entry)
    if (start >= 0) return trail.slice(start).map(([, reason]) => reason)
    if (visited.has(entry)) return undefined
    visited.add(entry)
    const edges = [...(graph.get(entry) ?? [])]
    return edges.map(([next, reason]) => search(next, [...trail, [entry, reason]])).find(Boolean)
  }
  return [...graph.keys()].map((entry) => search(entry, [])).find(Boolean)
}

/**
 * Cuts two paths after the first component in which they differ.
 * @param {string} one
 * @param {string} other
 * @returns {string[]}
 */
function siblings(one, other) {
  const paths = [one, other].map((path) => path.split('/'))
  const depth = paths[0].findIndex((name, at) => name !== paths[1][at])
  return depth < 0 ? [one, other] : paths.map((path) => path.slice(0, depth + 1).join('/'))
}

/**
 * @param {string} directory
 * @returns {string[]}
 */
function modulesIn(directory) {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((name) => /\.[cm]?[jt]s$/.test(name))
    .map((name) => `${directory}/${name.replaceAll('\\', '/')}`)
    .sort()
}
