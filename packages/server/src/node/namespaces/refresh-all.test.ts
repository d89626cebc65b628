import { expect, it } from 'vitest';
import { optionsOf } from '../cluster.testing.ts';
import { stub } from '../store/context.testing.ts';
import type { NodeContext } from '../store/context.ts';
import type { DefaultNamespace } from './default-namespace.ts';
import type { DefinitionRegisters } from './definition-registers.ts';
import { Namespaces } from './namespaces.ts';

it('rereads many definitions over several turns of the event loop, without waiting for responses, and fails if one read fails', async () => {
  const names = Array.from({ length: 200 }, (_none, at) => `tenant-${at}`);
  const turns: string[][] = [[]];
  const context = stub<NodeContext>({
    catalog: { all: () => names.map((name) => ({ name })) },
    clock: {
      soon: (fire) => {
        turns.push([]);
        setImmediate(fire);
      },
    },
  });
  const definitions = stub<DefinitionRegisters>({
    refresh: (name) => {
      turns.at(-1)!.push(name);
      return name === 'tenant-70' ? Promise.reject(new Error('no quorum')) : new Promise(() => undefined);
    },
  });
  const namespaces = new Namespaces(context, definitions, stub<DefaultNamespace>({}), () => Promise.resolve());
  await expect(namespaces.refreshAll(optionsOf())).rejects.toThrow('no quorum');
  expect(turns.flat()).toEqual(expect.arrayContaining(names));
  expect(Math.max(...turns.map(({ length }) => length))).toBeLessThan(100);
});
