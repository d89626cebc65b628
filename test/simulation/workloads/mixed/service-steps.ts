// The calls of the service on several keys.

import { DELETE } from '@meridian/core/record/mutation';
import type { KeyOperation, KeyReadResult, UpdateMutation } from '@meridian/server/node/service/key-values';
import { unwrapOutcome } from '@meridian/server/node/service/outcome';
import type { KeysUpdater } from '@meridian/server/node/service/several-keys';
import { TransactionFailed } from '@meridian/server/node/service/transactions';
import {
  type Choice,
  type Expected,
  type FrontEnds,
  type Operation,
  type Operations,
  type Reply,
  someTtlMs,
} from './operation.ts';
import { Draft, Rejection } from './oracle/draft.ts';
import { bytesOf, describe, NEVER, type Shown, toBody } from './oracle/values.ts';
import { shownOf } from './reads.ts';
import { endFor, putValueOf, someFields, someTtl, VALUES } from './service-operations.ts';

/** What a call does to one of its keys. */
interface Part<Action = KeyOperation['action']> extends Omit<KeyOperation, 'action'> {
  readonly action: Action;
  readonly text: string;
  /** @throws Refusal */
  readonly play: (draft: Draft) => void;
}

function told(shown: Shown | undefined): Reply {
  return shown ? describe(shown.value) : null;
}

function winnerOf({ values: [winner] }: KeyReadResult): Shown | undefined {
  return winner && shownOf(winner);
}

function someOverwrite(choice: Choice, key: string): Part<UpdateMutation> {
  const { random } = choice;
  if (random.chance(0.3))
    return { key, action: DELETE, text: 'delete', play: (draft) => draft.take({ kind: 'delete' }) };
  const [value, ttlMs] = [random.pick(Object.values(VALUES))(choice), someTtl(random)];
  return {
    key,
    action: { kind: 'put', value: putValueOf(value, ttlMs) },
    text: `put ${describe(value)} ttl ${ttlMs}`,
    play: (draft) => draft.take({ kind: 'put', value, endMs: endFor(draft, ttlMs) ?? draft.defaultEndMs }),
  };
}

function reading(key: string): Part<'get'> {
  return { key, action: 'get', text: 'get', play: () => undefined };
}

const PARTS: readonly ((choice: Choice, key: string) => Part)[] = [
  someOverwrite,
  someOverwrite,
  someOverwrite,
  (_choice, key) => reading(key),
  ({ random }, key) => {
    const isWanted = random.chance(0.6);
    return {
      key,
      action: 'check',
      conditions: isWanted ? { ifMatch: '*' } : { ifNoneMatch: '*' },
      text: isWanted ? 'must have a value' : 'must have none',
      play: ({ winner }) => {
        if (Boolean(winner) !== isWanted) throw new Rejection('CONDITION_FAILED');
      },
    };
  },
  ({ random }, key) => {
    const [by, ttlMs] = [1 + random.below(5), someTtl(random)];
    return {
      key,
      action: { kind: 'edit', edit: { kind: 'increment', by, ttlMs } },
      text: `add ${by} ttl ${ttlMs}`,
      play: (draft) => draft.take({ kind: 'increment', by, endMs: endFor(draft, ttlMs) }),
    };
  },
  ({ random }, key) => {
    const patch = someFields(random, () => random.below(4));
    return {
      key,
      action: { kind: 'edit', edit: { kind: 'merge', patch: bytesOf(patch), create: true } },
      text: `merge ${JSON.stringify(patch)}`,
      play: (draft) => draft.take({ kind: 'merge', patch, creates: true }),
    };
  },
  ({ random }, key) => {
    const ttlMs = someTtlMs(random);
    return {
      key,
      action: { kind: 'edit', edit: { kind: 'touch', ttlMs } },
      text: `touch ttl ${ttlMs}`,
      play: (draft) => draft.take({ kind: 'touch', endMs: draft.endOf(ttlMs) }),
    };
  },
];

function describeParts(parts: readonly Part[]): string {
  return parts.map(({ key, text }) => `${key}: ${text}`).join(', ');
}

/** The index of the first part that is rejected, or -1. The drafts stay as they are. */
function rejectedAmong(parts: readonly Part[], draftOf: (key: string) => Draft): number {
  const copyOf = ({ before, nowMs, defaultEndMs }: Draft) => new Draft(before, nowMs, defaultEndMs - nowMs);
  const copies = new Map(parts.map(({ key }) => [key, copyOf(draftOf(key))]));
  return parts.findIndex(({ key, play }) => {
    try {
      play(copies.get(key) as Draft);
      return false;
    } catch (error) {
      if (error instanceof Rejection) return true;
      throw error;
    }
  });
}

/** Two to four operations on two or three keys. An eventual namespace must reject it. */
function transaction(choice: Choice): Operation {
  const { random, namespace, key, other, third } = choice;
  const keys = [key, other, ...(namespace.mode === 'strong' && random.chance(0.5) ? [third] : [])];
  const parts = [...keys, ...(random.chance(0.5) ? [random.pick(keys)] : [])].map((one) =>
    random.pick(PARTS)(choice, one),
  );
  const operations = parts.map(({ key, action, conditions }) => ({ key, action, conditions }));
  const send = async ({ service, options }: FrontEnds): Promise<Reply> => {
    try {
      const { results } = await service.transactions.run(namespace.name, { operations }, options);
      return results.map((result) => told(winnerOf(result)));
    } catch (error) {
      if (error instanceof TransactionFailed) return `operation ${error.failed.index} fails`;
      throw error;
    }
  };
  const play = (draftOf: (key: string) => Draft): Expected => {
    if (namespace.mode !== 'strong') throw new Rejection('CONDITION_NEEDS_STRONG_NAMESPACE');
    const rejected = rejectedAmong(parts, draftOf);
    if (rejected >= 0) return `operation ${rejected} fails`;
    return parts.map((part) => {
      const draft = draftOf(part.key);
      part.play(draft);
      return part.action === 'get' ? told(draft.winner) : null;
    });
  };
  return { text: `transaction ${describeParts(parts)}`, keys, isOneStep: true, send, play };
}

function getSeveral({ namespace, key, other }: Choice): Operation {
  const keys = [key, other];
  return {
    text: `get ${key} and ${other}`,
    keys,
    isOneStep: true,
    send: async ({ service, options }) =>
      (await service.severalKeys.get(namespace.name, keys, options)).map((response) => told(winnerOf(response))),
    play: (draftOf) => keys.map((one) => told(draftOf(one).winner)),
  };
}

/** Writes one key, and writes or reads another. */
function writeSeveral(choice: Choice): Operation {
  const { random, namespace, key, other } = choice;
  const parts = [someOverwrite(choice, key), random.chance(0.6) ? someOverwrite(choice, other) : reading(other)];
  const operations = parts.map(({ key, action }) => ({ key, action }));
  return {
    text: `in one step ${describeParts(parts)}`,
    keys: [key, other],
    isOneStep: true,
    send: async ({ service, options }) =>
      (await service.severalKeys.commit(namespace.name, operations, options))
        .map(unwrapOutcome)
        .map((response, at) => (parts[at]?.action === 'get' ? told(winnerOf(response)) : response.existed)),
    play: (draftOf) =>
      parts.map(({ key, action, play }) => {
        const { winner } = draftOf(key);
        play(draftOf(key));
        return action === 'get' ? told(winner) : winner !== undefined;
      }),
  };
}

/** The writes of a batch. If one of them fails, the other may still take effect. */
function writeEach(choice: Choice): Operation {
  const keys = [choice.key, choice.other];
  const parts = keys.map((key) => someOverwrite(choice, key));
  const mutations = parts.map(({ key, action }) => ({ key, action }));
  return {
    text: `each by itself ${describeParts(parts)}`,
    keys,
    send: async ({ service, options }) =>
      (await service.keyValues.writeEach(choice.namespace.name, mutations, options)).map(
        (outcome) => unwrapOutcome(outcome).existed,
      ),
    play: (draftOf) =>
      parts.map(({ key, play }) => {
        const existed = draftOf(key).winner !== undefined;
        play(draftOf(key));
        return existed;
      }),
  };
}

/** Gives each key the value and the end of the other. */
function swap({ namespace, key, other }: Choice): Operation {
  const keys = [key, other];
  const changeTo = (shown: Shown | undefined): UpdateMutation => {
    if (!shown) return DELETE;
    const ttlFields = shown.endMs === NEVER ? { ttlSeconds: null } : { expiresAtMs: shown.endMs };
    return { kind: 'put', value: { ...toBody(shown.value), ...ttlFields } };
  };
  const updater: KeysUpdater<Reply> = {
    decide: async (found) => {
      const winners = found.map(winnerOf);
      const writes = keys.map((one, at) => ({ key: one, mutation: changeTo(winners[1 - at]) }));
      return { result: winners.map(told), writes };
    },
  };
  return {
    text: `swap ${key} and ${other}`,
    keys,
    isOneStep: true,
    send: ({ service, options }) => service.severalKeys.update(namespace.name, { read: keys }, updater, options),
    play: (draftOf) => {
      const winners = keys.map((one) => draftOf(one).winner);
      for (const [at, one] of keys.entries()) {
        const to = winners[1 - at];
        draftOf(one).take(
          to ? { kind: 'put', value: to.value, endMs: to.endMs, context: 'read' } : { kind: 'delete', context: 'read' },
        );
      }
      return winners.map(told);
    },
  };
}

export const SERVICE_STEPS: Operations = {
  transaction,
  'get-several': getSeveral,
  'write-several': writeSeveral,
  'write-each': writeEach,
  'update-several': swap,
};
