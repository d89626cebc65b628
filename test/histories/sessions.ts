import { showOperation } from './explain.ts';
import type { Finding } from './finding.ts';
import type { Operation } from './operation.ts';

/**
 * The value that a session client writes: a unique id, and the ids of the values that it had read and replaces. So the
 * history shows which write replaces which.
 */
export interface SessionValue {
  readonly id: string;
  readonly over: readonly string[];
}

/** The four guarantees of Terry et al., *Session guarantees for weakly consistent replicated data*, 1994. */
type Guarantee = 'read your writes' | 'monotonic reads' | 'monotonic writes' | 'writes follow reads';

interface RequiredWrite {
  readonly id: string;
  readonly key: string;
  readonly guarantee: Guarantee;
}

/** Writes that a session must see, by `key id`. */
type RequiredWrites = ReadonlyMap<string, RequiredWrite>;

interface Writer {
  readonly over: readonly string[];
  /** What its session had written and read before. Every session that sees this write must see these too. */
  readonly past: RequiredWrites;
}

/**
 * Checks the four session guarantees for a history of `write` {id, over} and `read` [id, ...] (all siblings; `null` or
 * an empty list for none). A read *sees* a write if it shows its value, or one that replaced it directly or indirectly.
 * - *read your writes*, *monotonic reads*: a read sees all acknowledged writes of its session, and everything that the
 * session read before.
 * - *monotonic writes*, *writes follow reads*: a session that sees a write also sees what the writer had written and
 * read before.
 */
export function checkSessions(operations: readonly Operation[]): readonly Finding[] {
  const writers = writersOf(operations);
  const sees = seenBy(writers);
  const findings: Finding[] = [];
  for (const [session, own] of Map.groupBy(operations, (operation) => operation.session)) {
    if (session === undefined) continue;
    const required = new Map<string, RequiredWrite>();
    for (const operation of own) {
      if (operation.outcome !== 'ok') continue;
      if (operation.f === 'write') {
        mustSee(required, operation.key, (operation.input as SessionValue).id, 'read your writes');
        continue;
      }
      const shown = idsOf(operation);
      findings.push(...missedWrites(required, operation, sees(shown)));
      for (const id of shown) {
        mustSee(required, operation.key, id, 'monotonic reads');
        for (const [name, write] of writers.get(id)?.past ?? []) if (!required.has(name)) required.set(name, write);
      }
    }
  }
  return findings;
}

/**
 * Checks reads after all activity has ended. They must show every acknowledged write, or one that replaced it, and no
 * failed write. They must be equal in all regions.
 */
export function checkConverged(operations: readonly Operation[], finals: readonly Operation[]): readonly Finding[] {
  const writers = writersOf(operations);
  const sees = seenBy(writers);
  const findings: Finding[] = [];
  for (const [key, reads] of Map.groupBy(finals, (read) => read.key)) {
    const wanted = operations.filter((one) => one.f === 'write' && one.key === key && one.outcome === 'ok');
    const failed = new Set(
      operations
        .filter((one) => one.f === 'write' && one.outcome === 'failed')
        .map(({ input }) => (input as SessionValue).id),
    );
    const texts = new Set(reads.map((read) => JSON.stringify([...idsOf(read)].sort())));
    if (texts.size > 1)
      findings.push({ check: 'convergence', key, text: `regions differ: ${reads.map(showOperation).join('; ')}` });
    for (const read of reads) {
      const seen = sees(idsOf(read));
      const lost = wanted.find(({ input }) => !seen.has((input as SessionValue).id));
      if (lost)
        findings.push({ check: 'lost write', key, text: `${showOperation(lost)} is not in ${showOperation(read)}` });
      const dirty = idsOf(read).find((id) => failed.has(id) || !writers.has(id));
      if (dirty !== undefined)
        findings.push({ check: 'failed write seen', key, text: `${dirty} is in ${showOperation(read)}` });
    }
  }
  return findings;
}

function mustSee(required: Map<string, RequiredWrite>, key: string, id: string, guarantee: Guarantee): void {
  if (!required.has(`${key} ${id}`)) required.set(`${key} ${id}`, { id, key, guarantee });
}

function missedWrites(required: RequiredWrites, read: Operation, seen: ReadonlySet<string>): readonly Finding[] {
  return [...required.values()]
    .filter(({ key, id }) => key === read.key && !seen.has(id))
    .map(({ id, guarantee }) => ({
      check: guarantee,
      key: read.key,
      text: `session ${read.session} does not see ${id}: ${showOperation(read)}`,
    }));
}

/**
 * Finds all writes, also those without a response, which may be visible. A session that reads a value also takes over what its
 * writer had seen. So operations are processed in an order in which causes come first.
 */
function writersOf(operations: readonly Operation[]): ReadonlyMap<string, Writer> {
  const writers = new Map<string, Writer>();
  const pasts = new Map<string | undefined, Map<string, RequiredWrite>>();
  for (const { f, key, input, output, outcome, session } of operations.toSorted(
    (a, b) => causalPosition(a) - causalPosition(b),
  )) {
    const past = (session === undefined ? undefined : pasts.get(session)) ?? new Map<string, RequiredWrite>();
    pasts.set(session, past);
    if (f === 'write') {
      const { id, over } = input as SessionValue;
      writers.set(id, { over, past: new Map(past) });
      if (outcome === 'ok') mustSee(past, key, id, 'monotonic writes');
    } else if (outcome === 'ok') {
      for (const id of (output ?? []) as readonly string[]) {
        mustSee(past, key, id, 'writes follow reads');
        for (const [name, write] of writers.get(id)?.past ?? []) if (!past.has(name)) past.set(name, write);
      }
    }
  }
  return writers;
}

function causalPosition({ f, calledAt, returnedAt }: Operation): number {
  return f === 'write' ? calledAt : returnedAt;
}

/** Returns the ids that a read sees: those that it shows, and everything that they replaced. */
function seenBy(writers: ReadonlyMap<string, Writer>): (shown: readonly string[]) => ReadonlySet<string> {
  return (shown) => {
    const seen = new Set<string>();
    const waiting = [...shown];
    for (let id = waiting.pop(); id !== undefined; id = waiting.pop()) {
      if (seen.has(id)) continue;
      seen.add(id);
      waiting.push(...(writers.get(id)?.over ?? []));
    }
    return seen;
  };
}

function idsOf({ output }: Operation): readonly string[] {
  return (output ?? []) as readonly string[];
}
