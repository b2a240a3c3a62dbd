// The client program: one function for each operation. Replace call() with your system's driver.
// The library has types for TypeScript, which the next line also applies to this file.
// @ts-check
import { connect } from "node:net";
import { fail, ok, retry, serve, unknown } from "./harrow/index.js";

/**
 * @param {import("./harrow/index.js").Request} request
 * @param {(number | null)[]} values
 */
async function call(request, ...values) {
  const socket = connect(7000, request.address);
  const timer = setTimeout(() => socket.destroy(new Error("timeout")), request.timeout * 800);
  let sent = false;
  socket.on("connect", () => {
    sent = true;
    socket.write([request.key, ...values.map(String)].join(" ") + "\n");
  });
  try {
    let answer = "";
    for await (const chunk of socket) answer += chunk;
    if (!answer.endsWith("\n")) return unknown("connection closed");
    return answer === "mismatch\n" ? fail("mismatch") : ok(JSON.parse(answer));
  } catch (error) {
    return sent ? unknown(error) : retry(error);
  } finally {
    clearTimeout(timer);
  }
}

serve({
  read: (request) => call(request),
  write: (request) => call(request, request.value),
  cas: (request) => call(request, request.value[0], request.value[1]), // the expected value and the new one
  ready: async (request) => ok((await call(request)).type === "ok"),
});
