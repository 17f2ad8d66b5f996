// Certified responses that `fetch` does not hand on as they were sent.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Puppets } from './support/puppets.js'

test('a 205 with a body verifies, and has none', async (t) => {
  const service = await Puppets.start(t)
  service.app = () => ({ status: 205, body: 'ok' })
  const response = await service.client().fetch('/')
  assert.deepEqual([response.status, response.body, response.certified.body.length], [205, null, 0])
})

test('a gateway cannot hide a body behind a 205', async (t) => {
  const service = await Puppets.start(t)
  service.act = (request) => ({ ...service.honest(request), status: 205 })
  await assert.rejects(service.client().fetch('/'), { code: 'E_STATUS' })
})

test('a field whose last lines are empty verifies', async (t) => {
  const service = await Puppets.start(t)
  const fields = ['a', '', ''].map((value) => ['x-note', value])
  service.app = () => ({ fields, body: 'ok' })
  assert.deepEqual((await service.client().fetch('/')).certified.fields, fields)
})
