// The public client.

import { parsePolicy } from '../policy.js'
import { verifiedFetch } from './fetch.js'
import { restore } from './following.js'
import { Gateways } from './gateways.js'
import { Log } from './log.js'
import { settingsOf } from './settings.js'

/** @import { Client, ClientOptions } from '../../byzantine.js' */
/** @import { Context } from './context.js' */

/**
 * @param {ClientOptions} options
 * @returns {Client}
 */
export function createClient(options) {
  const settings = settingsOf(options)
  const gateways = new Gateways(settings.servers)
  const log = new Log(settings, gateways)
  const start = async () => {
    const client = { settings, gateways, log, policy: await parsePolicy(settings.policy) }
    await restore(client)
    return client
  }
  /** @type {Promise<Context> | undefined} */
  let starting
  return {
    async fetch(input, init) {
      const resource = input instanceof Request ? input : new URL(input, settings.servers[0])
      const request = new Request(resource, init)
      if (request.integrity)
        throw new TypeError('`integrity` is not supported; compare certified.digests() instead')
      return verifiedFetch((starting ??= start()), request)
    },
    noticed: () => gateways.noticed(),
    checkpoint: () => log.largest?.text,
  }
}
