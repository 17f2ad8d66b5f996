// The legacy proof format (§14), which only saved responses of release ab6b100 have.

import { hex } from './bytes.js'
import { demand } from './errors.js'
import { demandOfBlock, parseFields } from './field-block.js'
import { ascends, DECIMAL, DIGEST, grammar, ORIGIN, TOKEN } from './grammar.js'
import { valuesOf } from './headers.js'
import { readResponseLeaf } from './leaf.js'
import { PROOF_RELATION, WELL_KNOWN } from './proof.js'
import { baseFields, forwardedNames } from './request.js'

/** @import { CertifiedLegacy, Fields } from '../byzantine.js' */
/** @import { Format } from './format.js' */

/** @typedef {Pick<CertifiedLegacy, 'kind' | 'legacy' | 'covered'>} LegacyFacts */

export const LEGACY_LEAF = grammar(
  'byzantine-response/v1',
  `origin (?<origin>${ORIGIN})`,
  `seq (?<sequence>${DECIMAL}) (?<index>${DECIMAL})`,
  `time (?<time>${DECIMAL})`,
  'kind (?<kind>app|verdict|reused|limit)',
  `key (?<key>${DIGEST})`,
  `request (?<request>${DIGEST})`,
  'status (?<status>[2-9]\\d\\d)',
  `fields (?<fields>${DIGEST})`,
  `content (?<length>${DECIMAL}) (?<content>${DIGEST})`,
  `state (?:${DIGEST}|-)`,
)

const LEGACY_BLOCK = grammar(
  `request-fields(?: -|(?<covered>(?: ${TOKEN}){1,32}))`,
  'byzantine-fields/v1(?<fields>(?:\n.+)*)',
)

/** @type {Format<{ covered: string[], fields: Fields }, LegacyFacts>} */
export const LEGACY = {
  parseLeaf: (policy, text) => readResponseLeaf(LEGACY_LEAF, policy, 'origin', text),
  parseBlock(text) {
    const parts = text.length <= 4096 && LEGACY_BLOCK.exec(text)?.groups
    demandOfBlock(parts)
    const covered = parts.covered?.split(' ').slice(1) ?? []
    const repeated = covered.includes('content-digest') || covered.includes('idempotency-key')
    demandOfBlock(ascends(covered) && !repeated)
    return { covered, fields: parseFields(parts.fields) }
  },
  baseFields(headers, { covered }) {
    const names = new Set([...covered, ...baseFields(headers).map(([name]) => name)])
    return [...names].map((field) => {
      const lines = valuesOf(headers, field)
      const both = covered.includes(field) && lines.length > 0 && /^[\t -~]*$/.test(lines.join())
      demand(both, 'E_REQUEST', `the proof is for a request with a different \`${field}\``, {
        field,
      })
      return [field, lines.join(', ')]
    })
  },
  checkRequestFields: ({ headers = [] }, _, { covered }) =>
    forwardedNames(headers, []).filter((name) => !covered.includes(name)),
  proofLink: ({ key }) => `<${WELL_KNOWN}/proof/${hex(atob(key))}>; ${PROOF_RELATION}`,
  facts: ({ kind }, { covered }) => ({
    kind: /** @type {LegacyFacts['kind']} */ (kind),
    legacy: true,
    covered,
  }),
}
