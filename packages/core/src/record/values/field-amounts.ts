// A counter in a field is a JSON number. In a hash, whose members are strings, it is that number in quotes.

import { asciiBytesOf } from '../../base/texts.ts';
import { type Amount, formatAmount, parseAmountBytes } from './amount.ts';
import type { ObjectType } from './object-types.ts';

const QUOTE = 0x22;

export function parseFieldAmount(type: ObjectType, json: Uint8Array): Amount | undefined {
  return parseAmountBytes(type === 'hash' && json[0] === QUOTE ? json.subarray(1, -1) : json);
}

export function encodeFieldAmount(type: ObjectType, amount: Amount): Uint8Array {
  return asciiBytesOf(type === 'hash' ? `"${formatAmount(amount)}"` : formatAmount(amount));
}
