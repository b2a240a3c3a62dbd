// A stand-in for your server. A connection carries one line of JSON values, with tabs between them:
// KEY reads, KEY NEW writes, and KEY OLD NEW compares first.
import { appendFileSync, fsyncSync, openSync, readFileSync, renameSync } from "node:fs";
import { createServer } from "node:net";
import process from "node:process";
import { crc32 } from "node:zlib";

const values = new Map<string, string>();

// After a failed write or sync, nobody knows what the disk has. The next start finds out.
function stopOnError<T>(action: () => T): T {
  try {
    return action();
  } catch (error) {
    console.error(`stopping: ${error}`);
    process.exit(1);
  }
}

function record(key: string, value: string): string {
  return `${key}\t${value}\t${crc32(key + value)}`;
}

// Reads the log, and writes it again, since what can be read after a crash may not be on the disk yet.
function recover(): number {
  for (const line of readFileSync("log", { encoding: "utf8", flag: "a+" }).split("\n")) {
    const [key, value = ""] = line.split("\t");
    if (line === record(key, value)) values.set(key, value); // a crash may tear the last record
  }
  const file = openSync("log.new", "w");
  for (const [key, value] of values) appendFileSync(file, `${record(key, value)}\n`);
  fsyncSync(file);
  renameSync("log.new", "log");
  fsyncSync(openSync(".", "r")); // a file's name is durable only after a sync of its directory
  return file;
}

const log = stopOnError(recover);

function perform([key, ...args]: string[]): string {
  const old = values.get(key) ?? "null";
  const value = args.at(-1);
  if (value === undefined) return old;
  if (args.length === 2 && args[0] !== old) return "mismatch";
  stopOnError(() => {
    appendFileSync(log, `${record(key, value)}\n`);
    fsyncSync(log);
  });
  values.set(key, value);
  return value;
}

createServer((socket) => {
  let line = "";
  socket.on("error", () => socket.destroy()); // the client is gone
  socket.setEncoding("utf8").on("data", (chunk) => {
    line += chunk;
    if (line.endsWith("\n")) socket.end(`${perform(line.slice(0, -1).split("\t"))}\n`);
  });
}).listen(7000, process.argv[2]);
