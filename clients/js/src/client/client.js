// The public client.

import { parsePolicy } from '../policy.js'
import { verifiedFetch } from './fetch.js'
import { Gateways } from './gateways.js'
import { Log } from './log.js'
import { settingsOf } from './settings.js'

/** @import { Client, ClientOptions, Policy } from '../../byzantine.js' */

/**
 * @param {ClientOptions} options
 * @returns {Client}
 */
export function createClient(options) {
  const settings = settingsOf(options)
  const gateways = new Gateways(settings.servers)
  const log = new Log(settings, gateways)
  /** @type {Promise<Policy> | undefined} */
  let parsing
  return {
    async fetch(input, init) {
      const resource = input instanceof Request ? input : new URL(input, settings.servers[0])
      const request = new Request(resource, init)
      if (request.integrity)
        throw new TypeError('`integrity` is not supported; compare certified.digests() instead')
      const policy = await (parsing ??= parsePolicy(settings.policy))
      return verifiedFetch({ settings, gateways, log, policy }, request)
    },
    noticed: () => gateways.noticed(),
    checkpoint: () => log.largest?.text,
  }
}
