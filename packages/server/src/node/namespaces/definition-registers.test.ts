import type { ChangeRequest } from '@meridian/core/consensus/paxos/change';
import { value } from '@meridian/core/consensus/paxos/register.testing';
import { expect, it } from 'vitest';
import { encodeDefinition } from '../store/catalog/stored-definition.ts';
import { manualClock, stub } from '../store/context.testing.ts';
import { DefinitionRegisters } from './definition-registers.ts';

const USUAL = { knownVersion: 1, verdicts: [] as string[], changed: { is: 'new' } as object | undefined };

it.each<[string, Partial<typeof USUAL>, string[]]>([
  ['is written once', {}, ['new']],
  ['writes nothing if it keeps the definition', { changed: undefined }, []],
  ['is written again if another came between', { verdicts: ['condition-failed'] }, ['new', 'new']],
  ['is not written again if an earlier attempt was applied', { verdicts: ['repeated'] }, ['new']],
  ['first restores the known version to stores that were rolled back', { knownVersion: 3 }, ['known', 'known', 'new']],
])('a change of a definition %s', async (_name, given, expected) => {
  const { knownVersion, verdicts, changed } = { ...USUAL, ...given };
  const written: unknown[] = [];
  const current = () => value(1 + written.length, { body: encodeDefinition({ is: 'stored' }) });
  const change = async (_target: unknown, { mutation }: ChangeRequest) => {
    const kind = verdicts[written.length] ?? 'changed';
    written.push(mutation.kind === 'put' && mutation.value.body);
    return { verdict: { kind }, value: current() };
  };
  const registers = new DefinitionRegisters<object>(
    stub({
      clock: manualClock(),
      catalog: {
        learn: () => {},
        chosenDefinition: () => ({ definition: { is: 'known' } as never, version: knownVersion }),
      },
    }),
    stub({ read: async () => ({ value: current() }), change }),
  );
  await registers.change('shop', stub({ timeoutMs: 1_000 }), () => changed);
  expect(written).toEqual(expected.map((is) => encodeDefinition({ is })));
});
