// A search has millions of states, but they are made of only some thousand different parts. Each part is kept once, with a number, and
// each call of the product on the same parts is made once.

import { encodeRegisterValue } from '@meridian/core/consensus/codec/register-codec';

export type Interned<Part> = Part & { readonly id: number };

const ALL_PARTS = new Map<string, unknown>();

/** Returns the one object among `parts` that stands for all with the same `content`. */
export function intern<Part extends object>(part: Part, content: object = part, parts = ALL_PARTS): Interned<Part> {
  const text = JSON.stringify({ ...content, id: undefined }, (_name, value) => {
    if (typeof value === 'symbol') return value.description;
    // The value of a register may have getters in place of its fields.
    return value?.requests ? Buffer.from(encodeRegisterValue(value)).toString('base64') : value;
  });
  if (!parts.has(text)) parts.set(text, { ...part, id: parts.size });
  return parts.get(text) as Interned<Part>;
}

type Call = Map<unknown, Call> & { result?: unknown };

/** Remembers the results of a pure function. It tells objects apart by their identity. */
export function memoized<Args extends unknown[], Result>(
  compute: (...args: Args) => Result,
): (...args: Args) => Result {
  const calls: Call = new Map();
  return (...args) => {
    let call = calls;
    for (const arg of args) call = call.get(arg) ?? (call.set(arg, new Map()).get(arg) as Call);
    if (!('result' in call)) call.result = compute(...args);
    return call.result as Result;
  };
}

export function idsOf(list: readonly { readonly id: number }[]): number[] {
  return list.map(({ id }) => id);
}
