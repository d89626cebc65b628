// A counter in a field is a JSON number. In a hash, whose members are strings, it is that number in quotes.

import { asciiBytesOf } from '../../base/texts.ts';
import { type Amount, amountIn, amountText } from './amount.ts';
import type { ObjectType } from './object-types.ts';

const QUOTE = 0x22;

export function amountInField(type: ObjectType, json: Uint8Array): Amount | undefined {
  return amountIn(type === 'hash' && json[0] === QUOTE ? json.subarray(1, -1) : json);
}

export function fieldOfAmount(type: ObjectType, amount: Amount): Uint8Array {
  return asciiBytesOf(type === 'hash' ? `"${amountText(amount)}"` : amountText(amount));
}
