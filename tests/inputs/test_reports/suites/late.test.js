const { test } = require("node:test");

test("pays", () => { throw new Error("connection refused"); });
test("leaves work", () => { setTimeout(() => { throw new Error("charged twice"); }, 50); });
