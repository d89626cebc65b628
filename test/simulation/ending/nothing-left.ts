// The leak check walks all fields that can be reached from each node, including private ones, so it covers new components automatically.
// Every entry of a collection must leave, and every counter that its class decrements must reach zero. A timer may remain only in a field
// whose name contains `cancel`. `kept-state.ts` declares the exceptions.

import { hasIntentInRegister, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { Member } from '../cluster/member.ts';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { holdingsOf } from './holdings.ts';
import { isKept } from './kept-state.ts';
import { type ReadField, withPrivateFields } from './private-fields.ts';

const NOTHING_LEFT = 25;
/** The markers of a transaction whose coordinator has died take longest. */
const TIDIED_MS = 30_000;
/** Periodic work must not be under way at every look, so this is no multiple of its periods. */
const LOOK_EVERY_MS = 730;

/** Says what is left of something, or nothing once that has gone. */
type Leftover = (read: ReadField) => string | undefined;

/** Invariant 25: once the clients have stopped, no node keeps anything of their requests, in memory or as an intent on its disk. */
export async function checkNothingIsLeft(cluster: SimulatedCluster): Promise<void> {
  if ((await leftoversIn(cluster)).length === 0) return;
  // A node may have dropped an object without emptying it. A second search no longer finds that object.
  const found = await leftoversIn(cluster);
  if (found.length === 0) return;
  const hint = 'What may stay is listed in test/simulation/ending/kept-state.ts.';
  throw new InvariantBroken(NOTHING_LEFT, `in a quiet cluster, ${found.join(', ')}. ${hint}`);
}

/** Searches the nodes once, and says which of the things that they hold do not go in time. */
async function leftoversIn({ alive, time }: SimulatedCluster): Promise<readonly string[]> {
  const deadlineMs = time.nowMs + TIDIED_MS;
  let leftovers = withPrivateFields((read) => alive.flatMap((member) => [...inMemory(member, read), onDisk(member)]));
  for (;;) {
    const found = withPrivateFields((read) => leftovers.map((leftover) => leftover(read)));
    leftovers = leftovers.filter((_leftover, at) => found[at]);
    if (leftovers.length === 0 || time.nowMs > deadlineMs) return found.filter((line) => line !== undefined);
    await time.sleep(LOOK_EVERY_MS);
  }
}

function inMemory({ name, process }: Member, read: ReadField): readonly Leftover[] {
  const { node, clock } = process!;
  const { held, cancellers } = holdingsOf(node, read, isKept);
  // Periodic work keeps its timer in a field, so that it can be stopped. Any other timer belongs to something that should have ended.
  const timers: Leftover = (readNow) => {
    const ofParts = new Set(cancellers(readNow));
    const stray = [...clock.timers].filter(([cancel]) => !ofParts.has(cancel)).map(([, fire]) => String(fire));
    return stray.length === 0 ? undefined : `${name} has timers that call ${[...new Set(stray)].join(' and ')}`;
  };
  const fields = held.map(
    ({ place, left }): Leftover =>
      (readNow) => {
        const count = left(readNow);
        return count === 0 ? undefined : `${name} has ${count} in ${place}`;
      },
  );
  return [...fields, timers];
}

/** It reads the disk, because a node may not know of an intent. */
function onDisk({ name, disk }: Member): Leftover {
  const keys = [...disk.durableRows()].flatMap(([key, row]) => (hasIntent(row) ? key : []));
  return () => {
    const key = keys.find((held) => hasIntent(disk.durableRecord(held)));
    return key && `${name} has an intent on ${JSON.stringify(key)}`;
  };
}

export function hasIntent(row: Uint8Array | undefined): boolean {
  return row !== undefined && isRegisterBytes(row) && hasIntentInRegister(row);
}
