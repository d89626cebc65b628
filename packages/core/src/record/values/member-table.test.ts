import { expect, it } from 'vitest';
import { MemberTable, unescaped } from './member-table.ts';

const nameOf = (text: string) => ({ bytes: Buffer.from(text), from: 0, to: Buffer.byteLength(text) });

it('keeps names apart that have the same hash', () => {
  const names = ['costarring', 'liquid', 'declinate', 'macallums'];
  const table = new MemberTable<string>();
  for (const name of names) table.set(nameOf(name), name);
  expect(names.map((name) => table.get(nameOf(name)))).toEqual(names);
});

it('reads escapes of every length in UTF-8', () => {
  expect(Buffer.from(unescaped(nameOf('\\u0061\\u00e9\\u20ac\\ud83d\\ude00')).bytes).toString()).toBe('aé€😀');
});
