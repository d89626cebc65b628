import { spawnSync } from 'node:child_process';
import { expect, it, onTestFinished, vi } from 'vitest';
import { checkedJson, jsonObject, jsonString } from './json-text.ts';

/** Writes the values of this source text twice. That needs a process of its own, because each warning comes once in a process. */
function warningsOf(values: string): string[] {
  const program = `
    import { strictEqual } from 'node:assert';
    import { runInNewContext } from 'node:vm';
    import { jsonText } from ${JSON.stringify(new URL('json-text.ts', import.meta.url).href)};
    class Money { #cents = 5; get cents() { return this.#cents; } }
    for (const value of [${values}, ${values}]) strictEqual(jsonText(value), JSON.stringify(value));`;
  const { status, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', program], { encoding: 'utf8' });
  expect({ status, stderr }).toMatchObject({ status: 0 });
  return stderr.split('\n').filter((line) => line.startsWith('Meridian: '));
}

it('warns once of each kind of value that JSON changes, and writes it as JSON does', () => {
  const values = {
    "{ user: { photos: [Buffer.from('x')] } }": '"user.photos[0]" in the value is a Buffer',
    'new Date(0)': 'The value is a Date',
    "new URL('http://a')": 'The value is a URL',
    '{ price: new Money() }': '"price" in the value is an object with getters or hidden content',
    '{ total: () => 1 }': '"total" in the value is a function, which is left out, because JSON cannot represent it',
    "{ state: Symbol('open') }":
      '"state" in the value is a symbol, which is left out, because JSON cannot represent it',
  };
  const expected = Object.values(values).map((warning) => expect.stringContaining(warning));
  expect(warningsOf(Object.keys(values).join())).toEqual(expected);
});

it('does not warn of plain data, public fields, or a `toJSON` of the program', () => {
  const values = [
    "{}, Object.create(null), runInNewContext('({})'), { none: undefined }",
    'new (class { items = 1 })()',
    'Object.assign(new Money(), { toJSON: () => 5 }), { toJSON: () => 1 }',
  ];
  expect(warningsOf(values.join())).toEqual([]);
});

it('leaves the members out of an object that are not set', () => {
  expect(jsonObject({ a: undefined, b: jsonString('x'), c: jsonString('y') })).toBe('{"b":"x","c":"y"}');
});

it('rejects a lone surrogate only in the key of an operation', () => {
  const warn = vi.spyOn(console, 'warn').mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  expect(() => checkedJson('operation', '{"key":"\ud800"}', true)).toThrow('valid Unicode');
  expect(checkedJson('operation', '{"key":"k","value":"\ud800"}', true).isWellFormed()).toBe(true);
  expect(checkedJson('value', '{"key":"\ud800"}').isWellFormed()).toBe(true);
});
