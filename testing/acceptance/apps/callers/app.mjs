// Does what app.py describes, with `fetch`, which keeps no cookies.
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'

/** @param {string} line */
async function call(line) {
  const [method = '', variable = '', target = ''] = line.split(' ')
  const body = ['POST', 'PUT', 'PATCH'].includes(method) ? 'cents=5' : null
  const headers = new Headers(variable === 'FIRST' ? { authorization: `${process.env.KEY}` } : {})
  try {
    const response = await fetch(`${process.env[variable]}${target}`, { method, body, headers })
    const stated = method === 'HEAD' ? response.headers.get('content-length') : null
    const { length } = await response.bytes()
    return `${response.status} ${length} ${response.headers.get('retry-after') ?? '-'} ${stated ?? '-'}\n`
  } catch {
    return 'error\n'
  }
}

createServer(async (request, response) => {
  let results = ''
  for (const line of (await text(request)).split('\n')) results += await call(line)
  response.end(results)
}).listen(Number(process.env.PORT), '127.0.0.1')
