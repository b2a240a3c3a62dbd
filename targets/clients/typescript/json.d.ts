/**
 * A number that keeps its digits. String(x), JSON.stringify(x) and the methods are exact.
 *
 * JavaScript has no operators for such a type. `<` and `>` are right, or throw if a number cannot hold the digits.
 * `+` throws. `-`, `*` and `/` cannot be told from Number(x), so they compute in floating point.
 * `===` is true for two Decimals with the same text. Use compare() if 12.50 must equal 12.5.
 */
export declare class Decimal {
    /** @readonly */
    readonly text: string;
    /** @param {string} text A number as JSON writes it, such as "12.50". */
    constructor(text: string);
    /** @param {Decimal | number | bigint} other */
    plus(other: Decimal | number | bigint): Decimal;
    /** @param {Decimal | number | bigint} other */
    minus(other: Decimal | number | bigint): Decimal;
    /**
     * Returns -1, 0 or 1 if this is less than, equal to or greater than the other.
     * @param {Decimal | number | bigint} other
     */
    compare(other: Decimal | number | bigint): number;
    toString(): string;
    toJSON(): RawJSON;
    /**
     * JavaScript calls this with "number" for `<` and Number(x), and with "default" for `+` and `==`.
     * @param {string} hint
     */
    [Symbol.toPrimitive](hint: string): string | number;
}
/**
 * Like JSON.parse, but it rounds no number.
 * @param {string} text
 * @returns {any}
 */
export declare function parse(text: string): any;
/**
 * Like JSON.stringify, but it also writes a bigint, and refuses what that would change silently, such as NaN or a Map.
 * @param {any} value
 * @returns {string}
 */
export declare function stringify(value: any): string;
