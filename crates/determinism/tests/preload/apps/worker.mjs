// Starts a worker once the monotonic clock runs, and lets it set timers.
import { createInterface } from "node:readline";
import { Worker, isMainThread, parentPort } from "node:worker_threads";

if (isMainThread) {
  let worker;
  createInterface({ input: process.stdin }).on("line", (line) => {
    if (line.includes("wait")) console.log("waiting");
    if (line.includes("ask")) worker.postMessage("answered");
    if (line.includes("start")) {
      const start = () => {
        worker = new Worker(new URL(import.meta.url)).on("message", (text) => console.log(text));
        worker.postMessage("started");
      };
      setTimeout(start, 4000);
    }
  });
  console.log("ready");
} else {
  parentPort.on("message", (text) => setTimeout(() => parentPort.postMessage(text), 1));
}
