// The numbers of the JavaScript library give the right result or throw. Each line of output is a case.
import assert from "node:assert/strict";
import process from "node:process";
import { Decimal, parse, stringify } from "./harrow/index.js";

const LONG = "0.1234567890123456789012345678901";
const WIDE = `[${2n ** 64n},12.50,${LONG},1e400]`;

/** @type {Record<string, () => void>} */
const cases = {
  "JSON.stringify writes the digits of a decimal"() {
    const text = `{"amount":100.25,"more":[12.50,${LONG}]}`;
    assert.equal(JSON.stringify(parse(text)), text);
  },
  "a big integer is exact in stringify, and throws in JSON.stringify"() {
    assert.equal(stringify(parse(WIDE)), WIDE);
    assert.throws(() => JSON.stringify(parse(WIDE)), TypeError);
  },
  "decimals compare as numbers, and not as text"() {
    assert.ok(parse("100.25") > parse("9.5") && parse("-0.1") < 0 && parse("12.50") >= parse("1.25e1"));
  },
  "an operator throws if it would round the digits"() {
    assert.throws(() => parse(LONG) < parse(LONG + "1"), RangeError);
    assert.throws(() => parse("1e23") < 10n ** 23n, RangeError);
    assert.throws(() => parse("1e-400") > 0, RangeError);
  },
  "compare() is exact"() {
    const others = [parse(LONG + "1"), parse(LONG + "0"), 0.1, 1n];
    assert.deepEqual(
      others.map((other) => new Decimal(LONG).compare(other)),
      [-1, 0, 1, -1],
    );
  },
  "decimals with the same text are equal"() {
    assert.ok(parse("9.5") === new Decimal("9.5") && parse("9.5") !== parse("9.6"));
  },
  "+ throws"() {
    assert.throws(() => parse("12.5") + 1, TypeError);
    assert.throws(() => parse("0.1") + parse("0.2"), TypeError);
  },
  "plus() and minus() are exact"() {
    const results = [parse("0.1").plus(parse("0.2")), parse("0.10").minus(0.15), parse("1e2").plus(2n ** 64n)];
    assert.equal(results.join(" "), "0.3 -0.05 18446744073709551716");
    assert.throws(() => parse("0.1").plus(NaN), TypeError);
  },
};

for (const [name, run] of Object.entries(cases)) {
  try {
    run();
    console.log(`ok typescript: ${name}`);
  } catch (error) {
    console.log(`not ok typescript: ${name}\n`, error);
    process.exitCode = 1;
  }
}
