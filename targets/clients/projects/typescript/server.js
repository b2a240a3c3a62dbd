// A stand-in for your server. A connection carries one line: "KEY" reads, "KEY NEW" writes, "KEY OLD NEW" compares.
import { appendFileSync, fsyncSync, openSync, readFileSync } from "node:fs";
import { createServer } from "node:net";
import process from "node:process";

const log = openSync("log", "a");
const values = new Map();
for (const record of readFileSync("log", "utf8").split("\n")) {
  const [key, value, end] = record.split(" ");
  if (end === "end") values.set(key, value); // a crash may cut a record
}

/** @param {string[]} words */
function perform([key, ...args]) {
  const value = values.get(key) || "null";
  if (args.length === 0) return value;
  if (args.length === 2 && args[0] !== value) return "mismatch";
  appendFileSync(log, `\n${key} ${args[args.length - 1]} end`);
  fsyncSync(log);
  values.set(key, args[args.length - 1]);
  return values.get(key);
}

createServer((/** @type {any} */ socket) => {
  let line = "";
  socket.on("error", console.error);
  socket.on("data", (/** @type {unknown} */ chunk) => {
    line += chunk;
    if (line.endsWith("\n")) socket.end(perform(line.slice(0, -1).split(" ")) + "\n");
  });
}).listen(7000, process.argv[2]);
