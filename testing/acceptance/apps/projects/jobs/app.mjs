// A periodic job that stores random numbers, and sessions that a timer ends.
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { DatabaseSync } from "node:sqlite";
import { setTimeout as sleep } from "node:timers/promises";

const db = new DatabaseSync("db");
db.exec("PRAGMA synchronous = OFF; CREATE TABLE IF NOT EXISTS runs (line TEXT)");
const sessions = new Set();

const record = (line) => db.prepare("INSERT INTO runs VALUES (?)").run(`${line} ${Date.now()}`);
setInterval(() => record(`${randomUUID()} ${Math.random()}`), Number(process.argv[2]));

const children = () => readFileSync("/proc/thread-self/children", "utf8").match(/\d+/g) ?? [];
const spin = () => setImmediate(spin);

async function answer([, path, argument]) {
  if (path === "login") {
    const token = randomUUID();
    sessions.add(token);
    setTimeout(() => sessions.delete(token) && record(token), 1500);
    return token;
  }
  if (path === "session") return String(sessions.has(argument));
  if (path === "sleep") await sleep(Number(argument));
  if (path === "cancel") for (const child of children()) process.kill(Number(child), "SIGKILL");
  if (path === "endless") setTimeout(spin, 10);
  const { count, last } = db.prepare("SELECT count(*) count, line last, max(rowid) FROM runs").get();
  return path === "lag" ? String(Date.now() - last.split(" ").at(-1)) : `${count} ${last}`;
}

createServer(async (request, response) => response.end(await answer(request.url.split("/")))).listen(
  process.env.PORT,
  "127.0.0.1",
);
