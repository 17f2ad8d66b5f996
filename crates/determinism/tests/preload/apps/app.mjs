// Runs one command for each line of its input, as the C app does.
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import fs from 'node:fs'
import { createInterface } from 'node:readline'
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'

/** @type {Record<string, () => Promise<unknown>>} */
const commands = {
  async wait() {
    for (const end = Date.now() + 200; Date.now() < end; ) await sleep(20)
  },
  async spin() {
    for (const end = Date.now() + 200; Date.now() < end; );
  },
  async yield() {
    for (const end = Date.now() + 200; Date.now() < end; ) await turn()
  },
  async compute() {
    for (const end = performance.now() + 5000; performance.now() < end; ) Date.now()
  },
  async sleep() {
    const ticks = setInterval(() => {}, 10)
    const readings = setInterval(() => Date.now(), 1000)
    await sleep(3000)
    clearInterval(ticks)
    clearInterval(readings)
  },
  async draw() {
    return [randomBytes(4).readUInt32BE()]
  },
  async worker() {
    await once(new Worker('', { eval: true }), 'exit')
    return commands.draw()
  },
  async files() {
    fs.mkdirSync('made')
    await fs.promises.writeFile('made/written', 'x')
    await fs.promises.copyFile('made/written', 'made/copied')
    await new Promise((done) => fs.createWriteStream('made/streamed').end('x', done))
    return ['made', 'made/written', 'made/copied', 'made/streamed'].flatMap((path) => {
      const { mtime, ctime, birthtime } = fs.statSync(path)
      return [mtime, ctime, birthtime].map(Number)
    })
  },
}

console.log('started')
for await (const line of createInterface({ input: process.stdin })) {
  if (!(line in commands)) continue
  const times = (await commands[line]()) ?? [Date.now()]
  console.log(times.join(' '))
}
