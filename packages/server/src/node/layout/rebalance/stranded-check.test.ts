import { DEFAULT_DEFINITION, definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import { encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { ballot, state, value } from '@meridian/core/consensus/paxos/register.testing';
import { expect, it, vi } from 'vitest';
import { layoutOf } from '../../cluster.testing.ts';
import { putRow, SILENT_LOG, stub } from '../../store/context.testing.ts';
import { onStore } from '../../store/store.testing.ts';
import { cancelIfStranding } from './stranded-check.ts';

const [before, after] = [layoutOf({ us: 1, eu: 1 }).regions, layoutOf({ us: 1 }).regions];
const running = { epoch: 1, since: 1, phase: 'announced', before, after } as const;
const placedIn = (region: string) => ({ ...DEFAULT_DEFINITION, placement: { [region]: 1 } });

it.each([
  ['is cancelled for a namespace that was just created there', 'eu', 2, false],
  ['is cancelled if such a definition may still be chosen', 'us', 1, false],
  ['goes on if another definition was chosen in its place', 'us', 2, true],
])('the removal of a region %s', (_title, region, version, goesOn) =>
  onStore(async ({ store }) => {
    const accepted = { ballot: ballot(1), value: value(2, { body: Buffer.from(JSON.stringify(placedIn('eu'))) }) };
    await putRow(store, definitionKey('shop'), encodeRegister(state(ballot(1), accepted)));
    const change = vi.fn();
    const refresh = async () => ({ definition: placedIn(region), version });
    expect(await cancelIfStranding({ store, log: SILENT_LOG }, stub({ change }), stub({ refresh }), running)).toBe(
      goesOn,
    );
    const reasonIn = (epoch: number) =>
      change.mock.lastCall?.[1]({ version: 1, running: { ...running, epoch } })?.running.reason;
    expect([reasonIn(1), reasonIn(9)]).toEqual([goesOn ? undefined : expect.stringContaining('shop'), undefined]);
  }),
);
