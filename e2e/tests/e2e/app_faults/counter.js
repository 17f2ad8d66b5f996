// Counts POSTs. Its argument is its state type, and files in /dev/shm switch its faults on.
const fs = require('fs');
const http = require('http');

const kind = process.argv[1];
const file = '/data/state.json';
const isFaulty = (name) => fs.existsSync(`/dev/shm/${name}`);
const stored = kind !== 'Memory' && fs.existsSync(file);
let state = stored ? JSON.parse(fs.readFileSync(file)) : { count: 0, ordinal: 0 };

function save() {
  fs.writeFileSync(`${file}.new`, JSON.stringify(state));
  fs.renameSync(`${file}.new`, file);
}

function call(request, ordinal) {
  if (kind === 'Durable' && ordinal === state.ordinal) return state.response;
  if (request.url === '/hang') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  if (request.url === '/scratch') {
    fs.appendFileSync('/tmp/scratch', 'x');
    return String(fs.statSync('/tmp/scratch').size);
  }
  if (request.method === 'POST') state.count++;
  // A Directory app's random numbers depend on where it was last started.
  const dice = kind === 'Directory' ? Math.random() : 0;
  const response = JSON.stringify({ count: state.count, dice });
  if (kind === 'Durable') {
    Object.assign(state, { ordinal, response });
    save();
  }
  return response;
}

function respond(request, body) {
  const ordinal = request.headers['byzantine-ordinal'];
  if (ordinal) return [200, call(request, Number(ordinal))];
  if (request.method !== 'PUT') return [200, JSON.stringify(state)];
  if (isFaulty('refuse')) return [503, ''];
  state = JSON.parse(body);
  return [200, ''];
}

// A Directory app saves only here.
process.on('SIGTERM', () => {
  if (isFaulty('fail')) process.exit(1);
  if (kind === 'Directory') save();
  process.exit(0);
});

const server = http.createServer((request, response) => {
  const chunks = [];
  request.on('data', (chunk) => chunks.push(chunk));
  request.on('end', () => {
    const [status, body] = respond(request, Buffer.concat(chunks).toString());
    response.statusCode = status;
    response.end(body, () => request.url === '/explode' && process.exit(1));
  });
});
server.listen(process.env.PORT, '127.0.0.1');
