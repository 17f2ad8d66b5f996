import type { Fields, Policy, Received } from '../../byzantine.js'
import type { verify } from '../verify.js'
import type { Gateways } from './gateways.js'
import type { Log } from './log.js'
import type { Settings } from './settings.js'

/** What all calls of one client share. */
export interface Context {
  settings: Settings
  gateways: Gateways
  log: Log
  /** That of the latest known epoch. */
  policy: Policy
}

/** A request that can be sent to any gateway. */
export interface Outgoing {
  method: string
  /** Path and query. */
  url: string
  headers: Fields
  body: Uint8Array<ArrayBuffer>
  credentials: RequestCredentials
  /** The caller's idempotency key, or the one that a redirect derived. */
  key?: string
  /** Shared by a chain of redirects: the key of its first request, with which a retry must begin. */
  first: { key?: string }
  /** Whether the client chose that key, or a later one. */
  drawn: boolean
  /** The redirect that led to this request. */
  redirect?: { position: number }
  /** The start of that key in a signed call, kept across redirects. */
  expiry?: string
  /** Finds the proof of a read (§17). */
  proofIn?: (response: Received) => string | undefined
  /** Also accepts that proof. */
  verify?: typeof verify
}
