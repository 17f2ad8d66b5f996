import type { Fields, OwnRequest } from '../byzantine.js'
import type { Leaf } from './leaf.js'
import type { ParsedPolicy } from './policy.js'

/** The steps in which the current and the legacy proof format differ. */
export interface Format<Block, Facts = object> {
  parseLeaf(policy: ParsedPolicy, text: string): Leaf
  parseBlock(text: string): Block
  baseFields(headers: Fields, block: Block): Fields
  checkRequestFields(request: OwnRequest, leaf: Leaf, block: Block): string[] | Promise<string[]>
  proofLink(leaf: Leaf): string | Promise<string>
  /** The part of the result that depends on the format. */
  facts(leaf: Leaf, block: Block): Facts
}
