import { readdirSync, readFileSync } from 'node:fs';
import { BoundedMap } from '@meridian/core/base/bounded-map';
import { KeyMap } from '@meridian/core/base/key-map';
import { expect, it } from 'vitest';
import { holdingsOf } from './holdings.ts';
import { KEPT } from './kept-state.ts';
import { withPrivateFields } from './private-fields.ts';

class Part {
  readonly #requests = new Map<string, object>();
  readonly #byPeer = new Map([['eu-1', { inFlight: [] as string[], regions: ['eu'] }]]);
  readonly #locks = new KeyMap<true>();
  readonly #cache = new BoundedMap<string, true>(10);
  #reserved = 0;
  #total = 0;

  begin(key: string): number {
    this.#requests.set(key, {});
    this.#byPeer.get('eu-1')?.inFlight.push(key);
    this.#locks.set(key, true);
    this.#cache.set(key, true);
    this.#reserved += 2;
    return ++this.#total;
  }

  end(key: string): number {
    this.#requests.delete(key);
    this.#byPeer.get('eu-1')?.inFlight.shift();
    this.#locks.delete(key);
    this.#reserved -= 2;
    return this.#reserved;
  }
}

it('finds the work that private fields hold, and follows it until it has gone', () => {
  const part = new Part();
  part.begin('a');
  const { held } = withPrivateFields((read) => holdingsOf({ part }, read, (_type, field) => field === '#byPeer'));
  const left = () => withPrivateFields((read) => Object.fromEntries(held.map((one) => [one.place, one.left(read)])));
  expect(left()).toEqual({ 'Part.#requests': 1, 'Part.#byPeer.inFlight': 1, 'Part.#locks': 1, 'Part.#reserved': 2 });
  part.end('a');
  part.begin('b');
  expect(left()).toEqual({ 'Part.#requests': 0, 'Part.#byPeer.inFlight': 0, 'Part.#locks': 1, 'Part.#reserved': 2 });
  part.end('b');
  expect(Object.values(left())).toEqual([0, 0, 0, 0]);
});

it('the list of what may stay names only classes and fields that exist', () => {
  const sources = ['core', 'server'].flatMap((name) => {
    const directory = `${import.meta.dirname}/../../../packages/${name}/src`;
    const files = readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((file) =>
      /^[^.]+\.ts$/.test(file),
    );
    return files.flatMap((file) =>
      readFileSync(`${directory}/${file}`, 'utf8')
        .split(/^(?:export )?class /m)
        .slice(1),
    );
  });
  const classes = Map.groupBy(sources, (source) => /^\w+/.exec(source)?.[0]);
  const unknown = Object.entries(KEPT).flatMap(([type, fields]) =>
    fields
      .split(' ')
      .filter((field) => !classes.get(type)?.some((source) => field === '*' || new RegExp(` ${field}\\b`).test(source)))
      .map((field) => `${type} ${field}`),
  );
  expect(unknown).toEqual([]);
});
