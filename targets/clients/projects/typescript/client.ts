// The client program: one function for each operation. Replace call() with your system's driver.
import { connect } from "node:net";
import { fail, type Outcome, ok, parse, type Request, retry, serve, stringify, unknown } from "./harrow/index.js";

async function call(request: Request, ...values: unknown[]): Promise<Outcome> {
  const line = [request.key, ...values].map(stringify).join("\t"); // JSON text has no tab or newline
  const signal = AbortSignal.timeout(Math.ceil(request.timeout * 800));
  const socket = connect({ host: request.address, port: 7000, signal }).setEncoding("utf8");
  let sent = false;
  socket.on("connect", () => {
    sent = true;
    socket.write(`${line}\n`);
  });

  let answer = "";
  try {
    for await (const chunk of socket) answer += chunk;
  } catch (error) {
    return sent ? unknown(error) : retry(error); // once it is sent, it may have happened
  }
  if (!answer.endsWith("\n")) return unknown("connection closed");
  return answer === "mismatch\n" ? fail("mismatch") : ok(parse(answer));
}

serve({
  read: (request) => call(request),
  write: (request) => call(request, request.value),
  cas: (request) => call(request, request.value[0], request.value[1]), // the expected value and the new one
  ready: async (request) => ok((await call(request)).type === "ok"),
});
