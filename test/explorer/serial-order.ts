// The one law by which all searches judge: the results are those of some order of the requests, one after the other, that agrees with real
// time. It knows nothing of ballots or intents.

import type { RegisterValue } from '@meridian/core/consensus/paxos/register';
import { DELETE, type Mutation } from '@meridian/core/record/mutation';
import { type Interned, intern, memoized } from './interning.ts';

/** A number is added to the key. */
export type Action = 'read' | 'delete' | number;
/** What a request does to each of its keys. */
export type Actions = Readonly<Record<string, Action>>;
export type Numbers = Readonly<Record<string, number | null>>;

/** What a client knows of its request. */
export type Seen = Interned<{
  readonly actions: Actions;
  /**
   * A request that is still running may have taken effect, like one whose outcome is unknown. One that is not sent yet counts as rejected.
   */
  readonly outcome: 'answered' | 'unknown' | 'refused';
  /** The value of each key afterwards. A delete tells only whether there was one: 1 or `null`. */
  readonly answer?: Numbers;
  /** The version that a write of one key has made. */
  readonly version?: number | undefined;
  /** The places of the requests that completed before this one was sent. */
  readonly after: readonly number[];
}>;

export function mutationOf(action: Exclude<Action, 'read'>): Mutation {
  return action === 'delete' ? DELETE : { kind: 'edit', edit: { kind: 'increment', by: String(action) } };
}

export function numberIn(value: RegisterValue | null | undefined): number | null {
  return value?.body ? Number(Buffer.from(value.body)) : null;
}

/** The request, as it would be if it were sent after these others. */
export const sentAfter = memoized(
  (request: Seen, ...others: Seen[]): Seen =>
    intern({ ...request, after: others.flatMap(({ outcome }, at) => (outcome === 'answered' ? at : [])) }),
);

/** `undefined` if some order explains what the clients have seen of keys that had these numbers at first. */
export const faultOf = memoized((atFirst: Numbers, ...requests: Seen[]): string | undefined => {
  const canGoOn = (done: readonly number[], numbers: Numbers, lastVersion: number): boolean =>
    requests.every(({ outcome }, at) => outcome !== 'answered' || done.includes(at)) ||
    requests.some(({ actions, outcome, answer: reply, version, after }, at) => {
      if (outcome === 'refused' || done.includes(at) || !after.every((other) => done.includes(other))) return false;
      if (version !== undefined && version <= lastVersion) return false;
      const next = { ...numbers };
      for (const [key, action] of Object.entries(actions)) {
        if (action !== 'read') next[key] = action === 'delete' ? null : (numbers[key] ?? 0) + action;
        if (reply && reply[key] !== (action === 'delete' ? numbers[key] && 1 : next[key])) return false;
      }
      return canGoOn([...done, at], next, version ?? lastVersion);
    });
  return canGoOn([], atFirst, 0) ? undefined : `No order explains this: ${requests.map(textOf).join('; ')}`;
});

export function nameOf(actions: Actions): string {
  return Object.entries(actions)
    .map(([key, action]) => (typeof action === 'number' ? `${key}+${action}` : `${action} ${key}`))
    .join(', ');
}

function textOf({ actions, outcome, answer: reply, version }: Seen): string {
  return `${nameOf(actions)}: ${reply ? Object.values(reply).map(String).join(', ') : outcome}${version ? ` (version ${version})` : ''}`;
}
