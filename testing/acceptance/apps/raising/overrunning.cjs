// Notes on Node.js. `/overrun` writes a whole second response behind its `Content-Length`.
'use strict'

const STRAY = 'HTTP/1.1 402 Payment Required\r\nContent-Length: 2\r\n\r\n{}'

/** @type {string[]} */
const notes = []

require('node:http')
  .createServer((request, response) => {
    let body = ''
    request.on('data', (part) => (body += part))
    request.on('end', () => {
      if (request.url === '/overrun') {
        response.writeHead(200, { 'Content-Length': 2 }).end(`{}${STRAY}`)
      } else if (request.method === 'POST') {
        const { text } = JSON.parse(body)
        response.writeHead(201).end(JSON.stringify({ text, position: notes.push(text) - 1 }))
      } else {
        response.end(JSON.stringify(notes))
      }
    })
  })
  .listen(Number(process.env.PORT), '127.0.0.1')
