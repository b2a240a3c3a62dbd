const { test, describe, it, after } = require("node:test"), assert = require("node:assert");
const pay = () => { throw new Error("connection refused"); };
const total = () => 1000;

test("an order", async t => {
  await t.test("is paid", pay);
  assert.strictEqual(total({ timeout: 1 }), 500);
});
describe("a group", () => {
  it("passes", () => {});
  it("pays #1", pay);
});
describe("a hook", () => {
  after(() => { throw new Error("the ledger is corrupt"); });
  it("pays", pay);
});
test("bare", () => {
  assert.ok(total({ timeout: 1 }) === 500);
});
test("colours", () => { throw new Error("\x1b[31mcharged twice\x1b[0m"); });
test("known", { todo: true }, pay);
