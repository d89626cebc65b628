// Parses numbers and expiry times in the arguments and values of Redis commands, as strictly as Redis does.

import { TIME_MS_MAX } from '@meridian/core/record/causality/hybrid-clock';
import { type Amount, amountOfDigits } from '@meridian/core/record/values/amount';
import { RedisError } from '../protocol/replies.ts';

const INTEGER = /^(?:0|-?[1-9]\d{0,18})$/;

export function fits64Bits(number: bigint): boolean {
  return BigInt.asIntN(64, number) === number;
}

/** @throws RedisError */
export function parseInt64(text: string, errorText = 'value is not an integer or out of range'): bigint {
  const number = INTEGER.test(text) ? BigInt(text) : undefined;
  if (number === undefined || !fits64Bits(number)) throw new RedisError(`ERR ${errorText}`);
  return number;
}

/** @throws RedisError */
export function checkedAdd(number: bigint, by: bigint): bigint {
  if (!fits64Bits(number + by)) throw new RedisError('ERR increment or decrement would overflow');
  return number + by;
}

const DECIMAL = /^([-+]?)(?=\.?\d)(\d{0,400})(?:\.(\d{0,400}))?(?:e([-+]?\d{1,3}))?$/i;

/**
 * Parses a number that may have a fraction. Sums use decimal arithmetic, because Redis has more
 * precision than JavaScript: in Redis, 0.1 + 0.2 is 0.3.
 * @throws RedisError
 */
export function parseDecimal(
  text: string,
  { ifInvalid = 'value is not a valid float', ifInfinite = 'increment would produce NaN or Infinity' } = {},
): Amount {
  if (/^[-+]?inf(?:inity)?$/i.test(text)) throw new RedisError(`ERR ${ifInfinite}`);
  const [isNumber, sign, whole, fraction = '', exponent = '0'] = DECIMAL.exec(text) ?? [];
  if (!isNumber) throw new RedisError(`ERR ${ifInvalid}`);
  return amountOfDigits(sign === '-', `${whole}${fraction}`, Number(exponent) - fraction.length);
}

/** When a value expires: a relative TTL, or an absolute time. */
export interface Expiry {
  readonly ms: number;
  readonly isAbsolute: boolean;
}

/** The expiry options of `SET`, with their unit in milliseconds. */
export const EXPIRY_UNITS = { ex: 1_000n, px: 1n, exat: 1_000n, pxat: 1n } as const;
export type ExpiryUnit = keyof typeof EXPIRY_UNITS;

/** Thousands of years. Later times are clamped to this, which leaves room to add the current time. */
const EXPIRY_MS_MAX = BigInt(TIME_MS_MAX) / 2n;

/**
 * With `mayBePast`, the expiry may be 0 or negative.
 * @throws RedisError
 */
export function parseExpiry(command: string, unit: ExpiryUnit, text: string, mayBePast = false): Expiry {
  const ms = parseInt64(text) * EXPIRY_UNITS[unit];
  const isAbsolute = unit.endsWith('at');
  if ((ms <= 0n && !mayBePast) || !fits64Bits(ms) || (!isAbsolute && !fits64Bits(ms + BigInt(Date.now()))))
    throw new RedisError(`ERR invalid expire time in '${command}' command`);
  return { ms: Number(ms > EXPIRY_MS_MAX ? EXPIRY_MS_MAX : ms), isAbsolute };
}

/** The absolute time at which the value expires. */
export function absoluteExpiryMs({ ms, isAbsolute }: Expiry, nowMs: number): number {
  return isAbsolute ? ms : nowMs + ms;
}
