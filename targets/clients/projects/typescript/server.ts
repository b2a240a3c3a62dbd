// A stand-in for your server. A connection carries one line of JSON values, with tabs between them:
// KEY reads, KEY NEW writes, and KEY OLD NEW compares first.
import { appendFileSync, fsyncSync, openSync, readFileSync } from "node:fs";
import { createServer } from "node:net";
import process from "node:process";

const log = openSync("log", "a");
const values = new Map<string, string>();
for (const record of readFileSync("log", "utf8").split("\n")) {
  const [key, value, end] = record.split("\t");
  if (end === "end") values.set(key, value); // a crash may cut a record
}
fsyncSync(log);
fsyncSync(openSync(".", "r")); // or a power loss could take the file's name

function perform([key, ...args]: string[]): string {
  const old = values.get(key) ?? "null";
  const value = args.at(-1);
  if (value === undefined) return old;
  if (args.length === 2 && args[0] !== old) return "mismatch";
  appendFileSync(log, `\n${key}\t${value}\tend`);
  fsyncSync(log);
  values.set(key, value);
  return value;
}

createServer((socket) => {
  let line = "";
  socket.on("error", () => socket.destroy());
  socket.setEncoding("utf8").on("data", (chunk) => {
    line += chunk;
    if (line.endsWith("\n")) socket.end(`${perform(line.slice(0, -1).split("\t"))}\n`);
  });
}).listen(7000, process.argv[2]);
