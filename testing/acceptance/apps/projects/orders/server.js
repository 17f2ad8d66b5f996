// Appends a line for each POST to orders.txt, or to the file that its argument names.
const fs = require('node:fs');
const http = require('node:http');

const file = process.argv[2] ?? 'orders.txt';

/**
 * @param {http.IncomingMessage} request
 * @param {http.ServerResponse} response
 */
function handle(request, response) {
  if (request.url === '/paths') {
    response.end(`${__dirname} ${process.cwd()} ${fs.readdirSync('.').sort()}`);
  } else if (request.method === 'POST') {
    fs.appendFileSync(file, 'tea\n');
    response.end('ordered tea');
  } else {
    response.end(fs.existsSync(file) ? fs.readFileSync(file) : '');
  }
}

http.createServer(handle).listen(process.env.PORT, '127.0.0.1');
