import type { Edit } from '@meridian/core/record/edits/edit';
import type { KeyWriteResult, PutValue, Updater } from '@meridian/server/node/service/key-values';
import type { RequestOptions } from '@meridian/server/node/service/request';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import { defaultTtlMsOf } from './namespaces.ts';
import {
  type Choice,
  type Expected,
  type FrontEnds,
  type KeptContext,
  like,
  type Operation,
  type Operations,
  type Reply,
  someFraction,
  someTtlMs,
} from './operation.ts';
import { type Draft, Rejection, type Step } from './oracle/draft.ts';
import {
  bytesOf,
  canonical,
  describe,
  type Fields,
  fieldAt,
  isObject,
  type Json,
  NEVER,
  type Path,
  text,
  toBody,
  type Value,
  withField,
} from './oracle/values.ts';
import { shownOf } from './reads.ts';

/** Few, so that changes meet. Hashes and sets use the same names. */
export const FIELD_NAMES = ['a', 'b', 'n'];
const PATHS: readonly Path[] = [['a'], ['b'], ['n'], ['a'], ['b'], ['n', 'x'], ['n', 'y'], ['a', 'x']];
const PAGE_KEYS = 1_000;
const NOTHING_SEEN = { facts: new Set<never>() };

/** `undefined` leaves the TTL to the namespace, and `null` is for ever. */
type Ttl = number | null | undefined;

type Target = Pick<Choice, 'namespace' | 'key'>;

export function someTtl(random: SeededRandom, share = 0.4): Ttl {
  if (!random.chance(share)) return undefined;
  return random.chance(0.2) ? null : someTtlMs(random);
}

export function someFields(random: SeededRandom, leaf: () => Json): Fields {
  const one = (fields: Fields) => withField(fields, random.pick(PATHS), leaf());
  return random.chance(0.4) ? one(one({})) : one({});
}

export const VALUES = {
  object: ({ random }: Choice): Value => ({ type: 'json', fields: someFields(random, () => random.below(4)) }),
  number: ({ unique }: Choice): Value => text(100 * unique()),
  text: ({ unique }: Choice): Value => text(`t${unique()}`),
};

export function putValueOf(value: Value, ttlMs: Ttl): PutValue {
  return { ...toBody(value), ttlSeconds: ttlMs && ttlMs / 1_000 };
}

export function endFor(draft: Draft, ttlMs: Ttl): number | undefined {
  return ttlMs === undefined ? undefined : draft.endOf(ttlMs);
}

/** Mostly the latest one, else one of any age. */
function someContext({ random, contexts }: Choice): KeptContext | undefined {
  return random.chance(0.6) ? contexts.at(-1) : random.pick(contexts);
}

function onKey(
  { key }: Target,
  told: string,
  send: (frontEnds: FrontEnds) => Promise<Reply>,
  play: (draft: Draft) => Expected,
): Operation {
  return { text: `${key}: ${told}`, keys: [key], send, play: (draftOf) => play(draftOf(key)) };
}

function put(choice: Choice, value: Value, context?: KeptContext): Operation {
  // Without a TTL, most puts after a read of an expiring key would only be rejected.
  const ttlMs = someTtl(choice.random, context?.expires ? 0.8 : undefined);
  return putOf(choice, value, ttlMs, context, context && someKeep(choice));
}

/** Half of the writes with a context ask for siblings. For the others, it is a condition. */
function someKeep({ random }: Choice): boolean {
  return random.chance(0.5);
}

function withOverlap(options: RequestOptions, keeps: boolean): RequestOptions {
  return keeps ? { ...options, rejectsOverlap: false } : options;
}

export function putOf(target: Target, value: Value, ttlMs: Ttl, context?: KeptContext, keeps = false): Operation {
  const { namespace, key } = target;
  const operation = onKey(
    target,
    `put ${describe(value)} ttl ${ttlMs} ${context?.text ?? ''}${keeps ? ', keeping overlaps' : ''}`,
    async ({ service, options }) => {
      await service.keyValues.put(
        namespace.name,
        key,
        putValueOf(value, ttlMs),
        context?.token,
        withOverlap(options, keeps),
      );
      return 'done';
    },
    (draft) => {
      draft.take({ kind: 'put', value, endMs: endFor(draft, ttlMs) ?? draft.defaultEndMs, context: context?.seen });
      return 'done';
    },
  );
  const omitsExpiry = ttlMs === undefined && defaultTtlMsOf(namespace) === NEVER;
  return { ...operation, condition: keeps ? undefined : context, omitsExpiryAfter: omitsExpiry ? context : undefined };
}

/** Writes back an object that was read some time ago, with a few other fields. */
function writeBack(choice: Choice): Operation {
  const [changed, context] = [VALUES.object(choice), someContext(choice)];
  const read = context?.winner;
  if (read?.type !== 'json' || changed.type !== 'json') return put(choice, changed, context);
  return put(choice, { type: 'json', fields: { ...read.fields, ...changed.fields } }, context);
}

function create(choice: Choice, value: Value): Operation {
  const { random, namespace, key } = choice;
  const ttlMs = someTtl(random);
  return onKey(
    choice,
    `create ${describe(value)} ttl ${ttlMs}`,
    async ({ service, options }) => {
      await service.keyValues.create(namespace.name, key, putValueOf(value, ttlMs), undefined, options);
      return 'done';
    },
    (draft) => {
      if (draft.winner) throw new Rejection('KEY_EXISTS');
      draft.take({ kind: 'put', value, endMs: endFor(draft, ttlMs) ?? draft.defaultEndMs });
      return 'done';
    },
  );
}

export function remove(choice: Target, context?: KeptContext, keeps = false): Operation {
  const { namespace, key } = choice;
  const operation = onKey(
    choice,
    `delete ${context?.text ?? ''}${keeps ? ', keeping overlaps' : ''}`,
    async ({ service, options }) =>
      (await service.keyValues.delete(namespace.name, key, context?.token, withOverlap(options, keeps))).existed,
    (draft) => {
      const existed = draft.winner !== undefined;
      draft.take({ kind: 'delete', context: context?.seen });
      // A context may name a value that has yet to arrive.
      return context && !existed ? () => true : existed;
    },
  );
  return { ...operation, condition: keeps ? undefined : context };
}

/** An edit returns the end of the key. An increment also tells what `countedIn` takes from its result. */
function edit(
  choice: Target,
  sent: Edit,
  stepFor: (draft: Draft) => Step,
  countedIn?: (value: Value) => Json,
): Operation {
  const { namespace, key } = choice;
  const replyFor = ({ counter, expiresAtMs }: KeyWriteResult): Reply => [
    counter === undefined ? null : canonical(JSON.parse(counter)),
    expiresAtMs ?? NEVER,
  ];
  return onKey(
    choice,
    JSON.stringify(sent, (_name, one) => (one?.type === 'Buffer' ? JSON.parse(Buffer.from(one).toString()) : one)),
    async ({ service, options }) => replyFor(await service.keyValues.edit(namespace.name, key, sent, options)),
    (draft) => {
      draft.take(stepFor(draft));
      const { winner, before } = draft;
      const endMs = winner && before.every((one) => one.endMs === before[0]?.endMs) ? winner.endMs : () => true;
      return [winner && countedIn ? canonical(countedIn(winner.value)) : null, endMs];
    },
  );
}

function merge(choice: Choice, creates: boolean): Operation {
  const { random, unique } = choice;
  const removeWith = random.chance(0.3) ? 'gone' : undefined;
  const patch = someFields(random, () =>
    random.pick([random.below(4), random.below(4), `m${unique()}`, null, removeWith ?? null, {}]),
  );
  return mergeOf(choice, patch, creates, someTtl(random, 0.2), removeWith);
}

export function mergeOf(target: Target, patch: Fields, creates: boolean, ttlMs?: Ttl, removeWith?: string): Operation {
  return edit(target, { kind: 'merge', patch: bytesOf(patch), create: creates, ttlMs, removeWith }, (draft) => ({
    kind: 'merge',
    patch,
    creates,
    removeWith,
    endMs: endFor(draft, ttlMs),
  }));
}

function increment(choice: Choice, by: number): Operation {
  const ttlMs = someTtl(choice.random);
  return edit(
    choice,
    { kind: 'increment', by, ttlMs },
    (draft) => ({ kind: 'increment', by, endMs: endFor(draft, ttlMs) }),
    (value) => Number('text' in value && value.text),
  );
}

function incrementFields(choice: Choice): Operation {
  const { random } = choice;
  const patch = someFields(random, () => (random.chance(0.3) ? someFraction(random) : 1 + random.below(5)));
  return incrementOf(choice, patch, someTtl(random, 0.2));
}

export function incrementOf(target: Target, patch: Fields, ttlMs?: Ttl): Operation {
  const picked = (wanted: Json, from: Json | undefined): Json =>
    isObject(wanted)
      ? Object.fromEntries(Object.entries(wanted).map(([name, one]) => [name, picked(one, fieldAt(from, [name]))]))
      : Number(from);
  return edit(
    target,
    { kind: 'increment-fields', steps: bytesOf(patch), ttlMs },
    (draft) => ({ kind: 'count', patch, creates: true, endMs: endFor(draft, ttlMs) }),
    (value) => picked(patch, 'fields' in value ? value.fields : undefined),
  );
}

function touch(choice: Choice): Operation {
  const ttlMs = someTtl(choice.random, 1) ?? null;
  return edit(choice, { kind: 'touch', ttlMs }, (draft) => ({ kind: 'touch', endMs: draft.endOf(ttlMs) }));
}

/** Reads an object, and writes it back with one other field and the same end. */
function update(choice: Choice): Operation {
  const { random, namespace, key } = choice;
  const [path, to] = [random.pick(PATHS), random.below(4)];
  const changed = (value: Value | undefined): Value => ({
    type: 'json',
    fields: withField(value?.type === 'json' ? value.fields : {}, path, to),
  });
  const updater: Updater<Reply> = {
    decide: ({ values: [winner] }) => {
      const value = changed(winner && shownOf(winner).value);
      const ttlFields = winner?.expiresAtMs ? { expiresAtMs: winner.expiresAtMs } : { ttlSeconds: null };
      return { result: describe(value), mutation: { kind: 'put', value: { ...toBody(value), ...ttlFields } } };
    },
  };
  return onKey(
    choice,
    `update ${path.join('.')} to ${to}`,
    ({ service, options }) => service.keyValues.update(namespace.name, key, updater, options),
    (draft) => {
      const value = changed(draft.winner?.value);
      draft.take({ kind: 'put', value, endMs: draft.winner?.endMs ?? NEVER, context: 'read' });
      return describe(value);
    },
  );
}

/** Restores a key with one or two values from a backup. The winner is written last, so that it wins again. */
function restore(choice: Choice): Operation {
  const { random, namespace, key, nowMs } = choice;
  const values = [VALUES.object(choice), ...(random.chance(0.5) ? [VALUES.text(choice)] : [])];
  const [replace, expiresAtMs] = [random.chance(0.5), random.chance(0.5) ? nowMs + 20_000 : undefined];
  const record = { key, values: values.map((value) => ({ ...toBody(value), expiresAtMs })) };
  const kept = namespace.mode === 'strong' || namespace.conflict === 'lww' ? values.slice(0, 1) : values;
  const operation = onKey(
    choice,
    `restore ${values.map(describe).join(' ')}${replace ? ' in place of what is there' : ''}`,
    async ({ service, options }) =>
      (await service.backupRestore.write(namespace.name, [record], { replace }, options)).written,
    (draft) => {
      if (draft.winner && !replace) return 0;
      for (const [at, value] of kept.toReversed().entries())
        draft.take({ kind: 'put', value, endMs: expiresAtMs ?? NEVER, context: at > 0 ? NOTHING_SEEN : undefined });
      return 1;
    },
  );
  return { ...operation, isStepwise: true };
}

/** Deletes those of `keys` that have a value, each with the context of the listing. */
export function deleteListed(keys: readonly string[], draftOf: (key: string) => Draft): number {
  const listed = keys.map(draftOf).filter(({ winner }) => winner);
  for (const draft of listed) draft.take({ kind: 'delete', context: 'read' });
  return listed.length;
}

/** A page ends early if its time runs out. */
async function untilLastPage(read: (cursor: string | undefined) => Promise<string | undefined>): Promise<void> {
  for (let cursor = await read(undefined); cursor !== undefined;) cursor = await read(cursor);
}

export function deletePage({ namespace, key, other, prefix }: Target & Pick<Choice, 'other' | 'prefix'>): Operation {
  return {
    text: `delete all that begins with ${prefix}`,
    keys: [key, other],
    isListing: true,
    send: async ({ service, options }) => {
      let deleted = 0;
      await untilLastPage(async (cursor) => {
        const page = await service.listing.deletePage(namespace.name, { prefix, limit: PAGE_KEYS, cursor }, options);
        if (page.failure !== undefined) throw page.failure;
        deleted += page.deleted;
        return page.cursor;
      });
      return deleted;
    },
    play: (draftOf) => {
      const listed = deleteListed([key, other], draftOf);
      return like(`up to ${listed}`, (deleted) => namespace.mode === 'strong' || Number(deleted) <= listed);
    },
  };
}

/** The judge sees the results of all reads by itself, so this has no reply. */
export function get({ namespace, key }: Target): Operation {
  return {
    text: `${key}: get`,
    keys: [key],
    send: async ({ service, options }) => {
      await service.keyValues.get(namespace.name, key, options);
      return null;
    },
    play: () => null,
  };
}

export function list({ namespace, prefix, allKeys }: Pick<Choice, 'namespace' | 'prefix' | 'allKeys'>): Operation {
  const keys = allKeys.filter((key) => key.startsWith(prefix)).sort();
  return {
    text: `list what begins with "${prefix}"`,
    keys,
    isListing: true,
    send: async ({ service, options }) => {
      const listed: string[] = [];
      await untilLastPage(async (cursor) => {
        const page = await service.listing.list(namespace.name, { prefix, limit: PAGE_KEYS, cursor }, options);
        listed.push(...page.items.map(({ key }) => key));
        return page.cursor;
      });
      return listed;
    },
    play: (draftOf) => keys.filter((key) => draftOf(key).winner),
  };
}

/** The calls of the service that are one request. Those on the ledger and the change feed take several, and are in `ledger-and-import.ts`. */
export const SERVICE_OPERATIONS: Operations = {
  get,
  list,
  'put-object': (choice) => put(choice, VALUES.object(choice)),
  'put-number': (choice) => put(choice, VALUES.number(choice)),
  'put-text': (choice) => put(choice, VALUES.text(choice)),
  'put-object-with-context': writeBack,
  'put-number-with-context': (choice) => put(choice, VALUES.number(choice), someContext(choice)),
  'create-object': (choice) => create(choice, VALUES.object(choice)),
  delete: (choice) => remove(choice),
  'delete-with-context': (choice) => remove(choice, someContext(choice), someKeep(choice)),
  'delete-page': deletePage,
  touch,
  merge: (choice) => merge(choice, false),
  'merge-or-create': (choice) => merge(choice, true),
  increment: (choice) => increment(choice, 1 + choice.random.below(5)),
  'increment-by-fraction': (choice) => increment(choice, someFraction(choice.random)),
  'increment-fields': incrementFields,
  update,
  restore,
};
