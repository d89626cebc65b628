import { asciiBytesOf } from '../../base/texts.ts';

/**
 * A counter's fixed-point decimal number: an integer multiple of 10^-17, the same number of decimal places as Redis keeps.
 * Sums of such numbers are exact, so they do not depend on the order in which replicas add them.
 */
export type Amount = bigint;

export const AMOUNT_PLACES = 17;
/** The maximum number of digits before the decimal point in a number that can be incremented. This leaves room for sums beyond 64 bits. */
export const AMOUNT_DIGITS_MAX = 30;
/** The maximum length of an amount as text, in a value and between nodes. `shortenAmount` makes any number fit. */
export const AMOUNT_LENGTH_MAX = 64;

const ONE = 10n ** BigInt(AMOUNT_PLACES);
const LIMIT = ONE * 10n ** BigInt(AMOUNT_DIGITS_MAX);
const INTEGER = /^-?(?:0|[1-9][0-9]*)$/;
const JSON_NUMBER = /^(-?)(0|[1-9][0-9]*)(?:\.([0-9]+))?(?:e([-+]?[0-9]{1,3}))?$/i;
const LONG_JSON_NUMBER = /^(-?)(0|[1-9][0-9]*)(?:\.([0-9]+))?(?:e([-+]?[0-9]+))?$/i;
/** The largest exponent that `JSON_NUMBER` matches. */
const EXPONENT_MAX = 999;

/** Parses a JSON number, and rounds it to `AMOUNT_PLACES`. Returns `undefined` for any other text. */
export function parseAmount(text: string): Amount | undefined {
  if (text.length > AMOUNT_LENGTH_MAX) return undefined;
  if (INTEGER.test(text)) return BigInt(text) * ONE;
  const [isNumber, sign, whole, fraction = '', exponent = '0'] = JSON_NUMBER.exec(text) ?? [];
  return isNumber ? amountOfDigits(sign === '-', `${whole}${fraction}`, Number(exponent) - fraction.length) : undefined;
}

/**
 * Rewrites a JSON number that is longer than `AMOUNT_LENGTH_MAX` as one that fits, and has the same amount after
 * rounding. A number that is out of range stays so. Any other text is returned as it is.
 */
export function shortenAmount(text: string): string {
  if (text.length <= AMOUNT_LENGTH_MAX) return text;
  const [isNumber, sign, whole = '', fraction = '', exponent = '0'] = LONG_JSON_NUMBER.exec(text) ?? [];
  if (!isNumber) return text;
  const digits = `${whole}${fraction}`.replace(/^0+/, '');
  if (digits === '') return '0';
  // Rounding looks at one digit beyond the last place, so later digits make no difference.
  const kept = digits.slice(0, AMOUNT_DIGITS_MAX + AMOUNT_PLACES + 1);
  const shift = Number(exponent) - fraction.length + digits.length - kept.length;
  return `${sign}${kept}e${Math.max(-EXPONENT_MAX, Math.min(shift, EXPONENT_MAX))}`;
}

/** The number `digits` times ten to the power of `exponent`, rounded to `AMOUNT_PLACES`. */
export function amountOfDigits(isNegative: boolean, digits: string, exponent: number): Amount {
  const [number, shift] = [BigInt(digits), BigInt(exponent + AMOUNT_PLACES)];
  const size = shift >= 0n ? number * 10n ** shift : (number + 10n ** -shift / 2n) / 10n ** -shift;
  return isNegative ? -size : size;
}

export function amountFromInteger(whole: bigint): Amount {
  return whole * ONE;
}

/** The shortest decimal text of an amount, without an exponent. */
export function formatAmount(amount: Amount): string {
  if (isIntegerAmount(amount)) return String(amount / ONE);
  const digits = String(amount < 0n ? -amount : amount).padStart(AMOUNT_PLACES + 1, '0');
  const fraction = digits.slice(-AMOUNT_PLACES).replace(/0+$/, '');
  return `${amount < 0n ? '-' : ''}${digits.slice(0, -AMOUNT_PLACES)}.${fraction}`;
}

export function isIntegerAmount(amount: Amount): boolean {
  return amount % ONE === 0n;
}

export function isAmountInRange(amount: Amount): boolean {
  return amount < LIMIT && amount > -LIMIT;
}

/** Parses a value as a number that can be incremented, regardless of its content type. `undefined` for any other value. */
export function parseAmountBytes(body: Uint8Array): Amount | undefined {
  const amount = body.length > AMOUNT_LENGTH_MAX ? undefined : parseAmount(textOf(body));
  return amount !== undefined && isAmountInRange(amount) ? amount : undefined;
}

/** Like `parseAmountBytes`, but only for a number that is written without a point or an exponent. */
export function parseIntegerAmountBytes(body: Uint8Array): Amount | undefined {
  return body.length <= AMOUNT_DIGITS_MAX && INTEGER.test(textOf(body)) ? parseAmountBytes(body) : undefined;
}

export function bodyOfAmount(amount: Amount): Uint8Array {
  return asciiBytesOf(formatAmount(amount));
}

function textOf(body: Uint8Array): string {
  let text = '';
  for (const byte of body) text += String.fromCharCode(byte);
  return text;
}
