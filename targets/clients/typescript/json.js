// JSON with exact numbers. An integer is a number, or a bigint if a number cannot hold it. Any other is a Decimal.

const NUMBER = /^(-?(?:0|[1-9]\d*))(?:\.(\d+))?(?:[eE]([-+]?\d+))?$/;

/** @type {Map<string, WeakRef<Decimal>>} */
const decimals = new Map();
const collected = new FinalizationRegistry((/** @type {string} */ text) => {
  if (!decimals.get(text)?.deref()) decimals.delete(text);
});

/**
 * A number that keeps its digits. String(x), JSON.stringify(x) and the methods are exact.
 *
 * JavaScript has no operators for such a type. `<` and `>` are right, or throw if a number cannot hold the digits.
 * `+` throws. `-`, `*` and `/` cannot be told from Number(x), so they compute in floating point.
 * `===` is true for two Decimals with the same text. Use compare() if 12.50 must equal 12.5.
 */
export class Decimal {
  /** @param {string} text A number as JSON writes it, such as "12.50". */
  constructor(text) {
    if (typeof text !== "string" || !NUMBER.test(text)) throw new TypeError(`'${text}' is not the text of a number`);
    /** @readonly */
    this.text = text;

    // `===`, Set and Map compare objects by identity, so there is only one object for each text.
    const existing = decimals.get(text)?.deref();
    // biome-ignore lint/correctness/noConstructorReturn: see above
    if (existing) return existing;
    decimals.set(text, new WeakRef(Object.freeze(this)));
    collected.register(this, text);
  }

  /** @param {Decimal | number | bigint} other */
  plus(other) {
    const [a, b, scale] = align(this, other);
    return fromUnits(a + b, scale);
  }

  /** @param {Decimal | number | bigint} other */
  minus(other) {
    const [a, b, scale] = align(this, other);
    return fromUnits(a - b, scale);
  }

  /**
   * Returns -1, 0 or 1 if this is less than, equal to or greater than the other.
   * @param {Decimal | number | bigint} other
   */
  compare(other) {
    const [a, b] = align(this, other);
    return Math.sign(Number(a - b));
  }

  toString() {
    return this.text;
  }

  toJSON() {
    return JSON.rawJSON(this.text);
  }

  /**
   * JavaScript calls this with "number" for `<` and Number(x), and with "default" for `+` and `==`.
   * @param {string} hint
   */
  [Symbol.toPrimitive](hint) {
    if (hint === "string") return this.text;
    if (hint === "default") throw new TypeError("a Decimal has no + or ==: use plus(), compare() or String()");

    // Rounding keeps the order. If the digits can be recovered, it also keeps different values apart.
    const number = Number(this.text);
    if (Math.abs(number) <= Number.MAX_SAFE_INTEGER && this.compare(number) === 0) return number;
    throw new RangeError(`a number cannot hold ${this}: use compare(), or round it with Number(String(x))`);
  }
}

/**
 * Like JSON.parse, but it rounds no number.
 * @param {string} text
 * @returns {any}
 */
export function parse(text) {
  return JSON.parse(text, (_, value, { source = "" }) => {
    if (typeof value !== "number") return value;
    if (!/^-?\d+$/.test(source)) return new Decimal(source);
    return Number.isSafeInteger(value) ? value : BigInt(source);
  });
}

/**
 * Like JSON.stringify, but it also writes a bigint, and refuses what that would change silently, such as NaN or a Map.
 * @param {any} value
 * @returns {string}
 */
export function stringify(value) {
  if (value === null || value === undefined) return "null";
  if (typeof value === "bigint") return String(value);
  if (typeof value === "string" || typeof value === "boolean" || Number.isFinite(value)) return JSON.stringify(value);
  if (JSON.isRawJSON(value)) return value.rawJSON;
  if (Array.isArray(value)) return `[${Array.from(value, stringify).join(",")}]`;
  if (typeof value.toJSON === "function") return stringify(value.toJSON());
  if (Object.prototype.toString.call(value) !== "[object Object]") throw new TypeError(`${String(value)} is not JSON`);
  const entries = Object.entries(value).filter(([, item]) => item !== undefined);
  return `{${entries.map(([key, item]) => `${JSON.stringify(key)}:${stringify(item)}`).join(",")}}`;
}

/**
 * Returns two numbers as integers with a common scale. For example, 1.5 and 0.25 give [150n, 25n, 2].
 * @param {unknown} first
 * @param {unknown} second
 * @returns {[bigint, bigint, number]}
 */
function align(first, second) {
  const parts = [first, second].map((number) => {
    const match = NUMBER.exec(String(number));
    if (!match) throw new TypeError(`'${number}' is not a number`);
    const [, whole, fraction = "", exponent = "0"] = match;
    return { units: BigInt(whole + fraction), scale: fraction.length - Number(exponent) };
  });
  const scale = Math.max(0, parts[0].scale, parts[1].scale);
  const [a, b] = parts.map((part) => part.units * 10n ** BigInt(scale - part.scale));
  return [a, b, scale];
}

/**
 * @param {bigint} units
 * @param {number} scale The number of digits after the point.
 */
function fromUnits(units, scale) {
  const sign = units < 0n ? "-" : "";
  const digits = String(units)
    .slice(sign.length)
    .padStart(scale + 1, "0");
  return new Decimal(scale === 0 ? sign + digits : `${sign}${digits.slice(0, -scale)}.${digits.slice(-scale)}`);
}
