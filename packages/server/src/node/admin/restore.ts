import { sameBytes } from '@meridian/core/base/bytes';
import { invalidBody, MeridianError } from '@meridian/core/base/errors';
import { type NamespaceId, NO_SEQUENCE, plainKeyOf, type RecordKey, recordKey } from '@meridian/core/base/ids';
import { type BackedUpNamespace, withRestoreTarget } from '@meridian/core/cluster/definitions/namespace-changes';
import { DEFAULT_DEFINITION, namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { DEFAULT_NAMESPACE, type Namespace } from '@meridian/core/cluster/placement/namespace';
import { allowsRegion, residencyError } from '@meridian/core/cluster/placement/residency';
import type { RestoredMetadata } from '@meridian/core/consensus/paxos/restored-requests';
import { type Context, EMPTY_CONTEXT } from '@meridian/core/record/causality/context';
import { EMPTY_VECTOR, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { DELETE } from '@meridian/core/record/mutation';
import type { TypedBytes } from '@meridian/core/record/values/compressed-value';
import type { RecordWrites } from '../eventual/record-writes.ts';
import type { StrongKeyValues } from '../kv/strong-key-values.ts';
import { Tokens } from '../kv/tokens.ts';
import { withTtl } from '../kv/ttl.ts';
import type { DefinitionRegisters } from '../namespaces/definition-registers.ts';
import { invalidNameError, isNamespaceName, namespaceNotFound } from '../namespaces/namespace-errors.ts';
import { ensureValidPlacement, ensureWillHaveReplicas } from '../namespaces/placement-checks.ts';
import {
  ensureDatabasesKeepResidency,
  ensureKeepsResidency,
  ensurePlacedWithin,
} from '../namespaces/residency-checks.ts';
import { type RunningRequest, startRequest } from '../runtime/deadline.ts';
import type {
  RestoreCounts,
  RestoredRecord,
  RestoredValue,
  RestoreService,
  RestoreWriteOptions,
} from '../service/backups.ts';
import type { KeyValueService } from '../service/key-values.ts';
import type { NamespaceChange } from '../service/namespaces.ts';
import { unwrapOutcome } from '../service/outcome.ts';
import type { RequestOptions } from '../service/request.ts';
import type { Clocks, NodeContext } from '../store/context.ts';
import type { KeyWrite } from '../store/writes/next-record.ts';

type Dependencies = Clocks & Pick<NodeContext, 'catalog' | 'placement' | 'seal' | 'self' | 'valueCompressor'>;

/** A namespace that was prepared for a restore is removed if the restore does not complete within this time. */
const RESTORE_MS_MAX = 7 * 24 * 3_600_000;

/** A read at level `session` fails with one of these if no responding replica has the writes in its session token. */
const REPLICA_BEHIND_CODES: readonly string[] = ['SESSION_NOT_COVERED', 'REPLICA_UNAVAILABLE'];

interface Collaborators {
  readonly definitions: DefinitionRegisters;
  readonly recordWrites: RecordWrites;
  readonly keyValues: Pick<KeyValueService, 'get'>;
  readonly strong: StrongKeyValues;
}

/**
 * A key with its unexpired values, in the order in which they are written. It inherits two optional fields:
 * - `includes`: for an eventual key, the version vector of the partial updates that are already applied to its values;
 * - `past`: for a strong key, its history, such as the idempotency keys of its `requests`.
 */
interface UnexpiredRecord extends Omit<RestoredRecord, 'values'> {
  readonly first: RestoredValue;
  readonly others: readonly RestoredValue[];
}

/**
 * `kept`: the key already exists, and was left unchanged. `postponed`: nothing was written, because the replica still
 * lacks writes that the restored value includes (see `#writeOnceReplicaHas`).
 */
type Outcome = 'written' | 'kept' | 'postponed';

/**
 * The node's side of a restore: receives a backup's values in batches, and writes them as new writes. Under their
 * original dots, the stores would drop them as superseded. Several nodes can restore different batches concurrently.
 *
 * The destination is one of:
 * - a *live* namespace, which clients are using. `write` gets its name.
 * - a *prepared* namespace, which `prepare` creates, and which is hidden during the restore. `write` gets its id.
 */
export class Restore implements RestoreService {
  readonly #context: Dependencies;
  readonly #collaborators: Collaborators;
  readonly #tokens: Tokens;

  constructor(context: Dependencies, collaborators: Collaborators) {
    this.#context = context;
    this.#collaborators = collaborators;
    this.#tokens = new Tokens(context.seal);
  }

  async prepare(
    name: string,
    settings: NamespaceChange,
    inBackup: BackedUpNamespace,
    options: RequestOptions,
  ): Promise<NamespaceId> {
    if (!isNamespaceName(name)) throw invalidNameError(name);
    if (settings.placement !== undefined) ensureValidPlacement(settings.placement, this.#context);
    const nowMs = this.#context.clusterClock.wallMs();
    const definition = await this.#collaborators.definitions.change(name, options, (found) => {
      const previousDefinition = found ?? (name === DEFAULT_NAMESPACE ? DEFAULT_DEFINITION : undefined);
      const changed = withRestoreTarget(previousDefinition, settings, inBackup, nowMs, RESTORE_MS_MAX);
      // A definition keeps the hidden namespaces of its name in `kept`. The last one is the namespace just prepared.
      const { placement, residency } = changed.kept?.at(-1) ?? changed;
      if (!changed.isDropped) ensureKeepsResidency(name, changed.residency, residency);
      if (!changed.isDropped) ensureDatabasesKeepResidency(name, changed, residency);
      ensurePlacedWithin(name, placement, residency);
      ensureWillHaveReplicas(placement, this.#context);
      return changed;
    });
    // The `generation` gives the prepared namespace another id than earlier namespaces of this name.
    return namespaceIdFor(name, definition.kept?.at(-1)?.generation ?? 0);
  }

  async write(
    into: string,
    records: readonly RestoredRecord[],
    restoreOptions: RestoreWriteOptions,
    options: RequestOptions,
  ): Promise<RestoreCounts> {
    const { catalog, self } = this.#context;
    const namespace = catalog.byId(into as NamespaceId) ?? catalog.get(into);
    if (!namespace || namespace === 'dropped') throw namespaceNotFound(into, catalog.restorable());
    const { name, residency } = namespace;
    if (!allowsRegion(residency, self.region))
      throw residencyError(name, residency, `a node in ${self.region} cannot restore it. Use a node there.`);
    if (new Set(records.map(({ key }) => key)).size < records.length)
      throw invalidBody(
        'Two records in this restore request have the same key. Nothing was written. Send each key only once.',
      );
    const nowMs = this.#context.clusterClock.wallMs();
    const keepsOnlyWinner = namespace.mode === 'strong' || namespace.conflict === 'lww';
    const unexpired = records.flatMap(({ values, ...record }) => {
      const alive = values.filter(({ expiresAtMs = Number.POSITIVE_INFINITY }) => expiresAtMs > nowMs);
      // A backup lists the winner first. The winner is written last, because the latest of concurrent values wins.
      const [first, ...others] = keepsOnlyWinner ? alive.slice(0, 1) : alive.toReversed();
      return first ? { ...record, first, others } : [];
    });
    // True if the namespace is addressed by its name, and so is live. See `#restoreEventualKeys`.
    const writesValuesTogether = into === namespace.name;
    const outcomes =
      namespace.mode === 'strong'
        ? await this.#restoreStrongKeys(namespace, records, unexpired, restoreOptions, options)
        : await this.#restoreEventualKeys(namespace, unexpired, restoreOptions, writesValuesTogether, options);
    const count = (wanted: Outcome): number => outcomes.filter((outcome) => outcome === wanted).length;
    // Count the keys to restore. A record with only a strong key's history (`past`) is not one, and has not `expired`.
    const keys = records.filter(({ values, past }) => values.length > 0 || !past).length;
    const counts = { written: count('written'), kept: count('kept'), expired: keys - unexpired.length };
    const keptKeys = unexpired.flatMap(({ key }, at) => (outcomes[at] === 'kept' ? key : []));
    return {
      ...counts,
      ...(keptKeys.length > 0 && { keptKeys }),
      ...(outcomes.includes('postponed') && { postponed: count('postponed') }),
    };
  }

  /**
   * Restores keys into an eventual namespace, and returns the outcome per key. With `replace`, a key's first value is
   * written by a put. Otherwise it is written by a create, which keeps an existing key.
   *
   * A key may have further, concurrent values, which must become siblings of the first:
   * - In a prepared namespace, they follow one by one, each with an empty context, so that it replaces nothing.
   * - In a live namespace, all values go into one write (`writesValuesTogether`). Otherwise a crash could leave a key
   *   with only X of its values X and Y. A new restore could not safely add Y, because the key would look the same if
   *   a client had resolved the conflict by choosing X.
   */
  async #restoreEventualKeys(
    namespace: Namespace,
    records: readonly UnexpiredRecord[],
    { replace, repeated }: RestoreWriteOptions,
    writesValuesTogether: boolean,
    options: RequestOptions,
  ): Promise<readonly Outcome[]> {
    const { clock } = this.#context;
    const firstValueWrites: KeyWrite[] = [];
    for (const { key, first, others } of records) {
      const compression = this.#context.valueCompressor.compress(first);
      const stored = compression instanceof Promise ? await compression : compression;
      const write = this.#buildWrite(
        recordKey(namespace.id, key),
        first,
        stored,
        undefined,
        replace ? 'put' : 'create',
      );
      const siblings = [];
      for (const one of writesValuesTogether ? others : [])
        siblings.push({ ...(await this.#context.valueCompressor.compress(one)), expiresAtMs: one.expiresAtMs ?? null });
      firstValueWrites.push(siblings.length > 0 ? { ...write, siblings } : write);
    }
    const outcomes = await this.#writeFirstValues(namespace, records, firstValueWrites, options);
    // A retry (`repeated`) does not assume that the interrupted attempt wrote each key whole. It checks the kept keys.
    const mayBePartlyWritten = repeated && this.#isLive(namespace);
    const addOthers = async (record: UnexpiredRecord, at: number): Promise<void> => {
      const isWritten = outcomes[at] === 'written';
      // Continue in two cases: this call wrote only the key's first value, or it kept a key that may be partly written.
      if (isWritten ? writesValuesTogether : !(mayBePartlyWritten && outcomes[at] === 'kept')) return;
      for (const value of isWritten ? record.others : await this.#unwrittenValues(namespace, record, options)) {
        const stored = await this.#context.valueCompressor.compress(value);
        const write = this.#buildWrite(recordKey(namespace.id, record.key), value, stored, EMPTY_CONTEXT, 'put');
        await this.#write([write], startRequest(clock, options));
        outcomes[at] = 'written';
      }
    };
    await Promise.all(records.flatMap((record, at) => (record.others.length > 0 ? addOthers(record, at) : [])));
    return outcomes;
  }

  /** Applies the writes, and returns for each whether it changed anything. */
  async #write(writes: readonly KeyWrite[], request: RunningRequest): Promise<readonly boolean[]> {
    const outcomes = await this.#collaborators.recordWrites.writeEach(writes, request);
    return outcomes.map((outcome) => unwrapOutcome(outcome).sequence !== NO_SEQUENCE);
  }

  #isLive({ id, name }: Namespace): boolean {
    return this.#context.catalog.get(name)?.id === id;
  }

  /**
   * Writes the first value of each record. In a live namespace, a value that includes partial updates must wait until
   * the replica has those updates (`#writeOnceReplicaHas`). A prepared namespace is new, so it never receives them.
   */
  async #writeFirstValues(
    namespace: Namespace,
    records: readonly UnexpiredRecord[],
    firstValueWrites: readonly KeyWrite[],
    options: RequestOptions,
  ): Promise<Outcome[]> {
    const isLive = this.#isLive(namespace);
    const awaitedVectors = records.map(({ includes }) => (isLive ? includes : undefined));
    const immediateWrites = firstValueWrites.filter((_write, at) => !awaitedVectors[at]);
    const written = await this.#write(immediateWrites, startRequest(this.#context.clock, options));
    let next = 0;
    return Promise.all(
      firstValueWrites.map(async (write, at) => {
        const includes = awaitedVectors[at];
        if (includes) return this.#writeOnceReplicaHas(includes, namespace, write, options);
        return written[next++] ? 'written' : 'kept';
      }),
    );
  }

  /**
   * Writes a value only once the replica has all the writes in `includes`, by treating that vector as a session token.
   * Example: a backup has the counter 5, which includes an increment of 2 that this replica lacks. A put replaces only
   * the increments that its replica has. So if the increment arrived after the put, the counter would become 7.
   */
  async #writeOnceReplicaHas(
    includes: VersionVector,
    { name }: Namespace,
    write: KeyWrite,
    options: RequestOptions,
  ): Promise<Outcome> {
    const request = startRequest(this.#context.clock, { ...options, level: 'session' });
    try {
      // Wait with a read first, because a forwarded write that timed out while waiting would have an unknown outcome.
      const [session, timeoutMs] = [this.#tokens.signSession(includes), Math.ceil(options.timeoutMs / 2)];
      await this.#collaborators.keyValues.get(name, plainKeyOf(write.key), {
        ...options,
        level: 'session',
        session,
        timeoutMs,
      });
    } catch (error) {
      if (error instanceof MeridianError && REPLICA_BEHIND_CODES.includes(error.code)) return 'postponed';
      throw error;
    }
    const [isWritten] = await this.#write([{ ...write, session: includes }], request);
    return isWritten ? 'written' : 'kept';
  }

  /**
   * Returns the concurrent values of a key that an interrupted restore has not written yet. They are written in order, so
   * the key must hold exactly the first few of them. If it holds anything else, the result is empty.
   */
  async #unwrittenValues(
    namespace: Namespace,
    { key, first, others }: UnexpiredRecord,
    options: RequestOptions,
  ): Promise<readonly RestoredValue[]> {
    const { values } = await this.#collaborators.keyValues.get(namespace.name, key, options);
    const isPresent = ({ body, contentType }: RestoredValue): boolean =>
      values.some((value) => value.contentType === contentType && sameBytes(value.body, body));
    const wasInterrupted = values.length > 0 && [first, ...others].slice(0, values.length).every(isPresent);
    return wasInterrupted ? others.slice(values.length - 1) : [];
  }

  /** Without a `context`, a put replaces all values that the replica has. With `EMPTY_CONTEXT`, it replaces none. */
  #buildWrite(
    key: RecordKey,
    { expiresAtMs }: RestoredValue,
    stored: TypedBytes,
    context: Context | undefined,
    kind: 'put' | 'create',
  ): KeyWrite {
    // A value that had no TTL gets none, regardless of the namespace's default.
    const value = withTtl(stored, { expiresAtMs }, { defaultTtlSeconds: null }, this.#context.clusterClock);
    return { key, mutation: { kind, value }, context, session: EMPTY_VECTOR };
  }

  /**
   * Restores keys into a strong namespace, and returns the outcomes of the unexpired records. For the other
   * records, only the idempotency keys are restored.
   */
  async #restoreStrongKeys(
    namespace: Namespace,
    records: readonly RestoredRecord[],
    unexpired: readonly UnexpiredRecord[],
    { replace }: RestoreWriteOptions,
    options: RequestOptions,
  ): Promise<readonly Outcome[]> {
    const unexpiredKeys = new Set(unexpired.map(({ key }) => key));
    const [outcomes] = await Promise.all([
      Promise.all(unexpired.map((record) => this.#restoreStrongValue(namespace, record, replace, options))),
      ...records.map(({ key, past }) =>
        past?.requests.length && !unexpiredKeys.has(key)
          ? this.#restoreIdempotencyKeys(namespace, key, past, options)
          : undefined,
      ),
    ]);
    return outcomes;
  }

  /**
   * Restores the idempotency keys of a key without a value. Restoring keys never deletes anything, so a
   * key that currently has a value is left unchanged.
   */
  async #restoreIdempotencyKeys(
    namespace: Namespace,
    key: string,
    past: RestoredMetadata,
    options: RequestOptions,
  ): Promise<void> {
    const write = { key: recordKey(namespace.id, key), mutation: DELETE, context: undefined, session: EMPTY_VECTOR };
    // The delete carries `past` into the register. `sawNoValue` makes it fail if the key has a value.
    // A strong write recognizes a retry by `sentMutation`: the mutation as a client sent it, before compression.
    // `deferredRejection` would be the error of a failed earlier check, such as the quota. A restore has none.
    const originalRequest = { sentMutation: DELETE, sawNoValue: true, deferredRejection: undefined, past };
    try {
      await this.#collaborators.strong.write(
        namespace,
        write,
        originalRequest,
        startRequest(this.#context.clock, options),
      );
    } catch (error) {
      if (!(error instanceof MeridianError && error.code === 'CONDITION_FAILED')) throw error;
    }
  }

  async #restoreStrongValue(
    namespace: Namespace,
    { key, first: value, past }: UnexpiredRecord,
    replaces: boolean,
    options: RequestOptions,
  ): Promise<Outcome> {
    const kind = replaces ? 'put' : 'create';
    const stored = await this.#context.valueCompressor.compress(value);
    const write = this.#buildWrite(recordKey(namespace.id, key), value, stored, undefined, kind);
    const originalRequest = {
      sentMutation: { kind, value },
      sawNoValue: false,
      deferredRejection: undefined,
      past,
    } as const;
    try {
      await this.#collaborators.strong.write(
        namespace,
        write,
        originalRequest,
        startRequest(this.#context.clock, options),
      );
      return 'written';
    } catch (error) {
      if (error instanceof MeridianError && error.code === 'KEY_EXISTS') return 'kept';
      throw error;
    }
  }
}
