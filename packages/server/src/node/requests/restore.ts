import { type Context, NOTHING_SEEN } from '@meridian/core/causality/context';
import { EMPTY_VECTOR } from '@meridian/core/causality/version-vector';
import { type Former, withFilling } from '@meridian/core/definitions/namespace-changes';
import { DEFAULT_DEFINITION, namespaceIdFor } from '@meridian/core/definitions/namespace-definition';
import { type NamespaceId, type RecordKey, recordKey } from '@meridian/core/ids';
import { DEFAULT_NAMESPACE, type Namespace } from '@meridian/core/placement/namespace';
import { sameBytes } from '@meridian/core/wire/bytes';
import { MeridianError } from '@meridian/core/wire/errors';
import type { TypedBytes } from '@meridian/core/wire/packed-value';
import { LEASES_SINCE } from '@meridian/core/wire/protocol';
import type { NodeContext } from '../context.ts';
import { begin } from '../deadline.ts';
import type { RecordWrites } from '../eventual/record-writes.ts';
import type { DefinitionRegisters } from '../namespaces/definition-registers.ts';
import { invalidName, isNamespaceName, namespaceNotFound } from '../namespaces/namespace-errors.ts';
import { ensureLasting, ensurePlacement } from '../namespaces/placement-checks.ts';
import type { RestoreCounts, RestoredRecord, RestoredValue, RestoreService, RestoreWay } from '../service/backups.ts';
import type { KeyValueService } from '../service/key-values.ts';
import type { NamespaceChange } from '../service/namespaces.ts';
import type { RequestOptions } from '../service/request.ts';
import type { KeyWrite } from '../store/next-record.ts';
import { withLifetime } from './lifetime.ts';
import type { StrongKeyValues } from './strong-key-values.ts';

/** A namespace that a restore has prepared is removed if the restore is not completed within this time. */
const FILL_MS_MAX = 7 * 24 * 3_600_000;

interface RestoreParts {
  readonly definitions: DefinitionRegisters;
  readonly recordWrites: RecordWrites;
  readonly keyValues: Pick<KeyValueService, 'get'>;
  readonly strong: StrongKeyValues;
}

/** A key with its values that have not expired, in the order in which they are written. */
interface LiveRecord {
  readonly key: string;
  readonly first: RestoredValue;
  readonly others: readonly RestoredValue[];
}

/**
 * Restores the values of a backup as new writes. The values cannot keep their original dots, because the stores have already seen those
 * writes and would drop them as superseded. Several nodes can restore at once, each with a share of the backup.
 */
export class Restore implements RestoreService {
  readonly #context: NodeContext;
  readonly #parts: RestoreParts;

  constructor(context: NodeContext, parts: RestoreParts) {
    this.#context = context;
    this.#parts = parts;
  }

  async prepare(
    name: string,
    settings: NamespaceChange,
    inBackup: Former,
    options: RequestOptions,
  ): Promise<NamespaceId> {
    if (!isNamespaceName(name)) throw invalidName(name);
    if (settings.placement !== undefined) ensurePlacement(settings.placement, this.#context);
    if (settings.localReads)
      await this.#context.upgrade.ensureOn(LEASES_SINCE, 'Namespaces can be read locally', options);
    const nowMs = this.#context.clusterClock.wallMs();
    const definition = await this.#parts.definitions.change(name, options, (found) => {
      const former = found ?? (name === DEFAULT_NAMESPACE ? DEFAULT_DEFINITION : undefined);
      const changed = withFilling(former, settings, inBackup, nowMs, FILL_MS_MAX);
      const { placement } = changed.kept?.at(-1) ?? changed;
      ensureLasting(placement, this.#context);
      return changed;
    });
    return namespaceIdFor(name, definition.kept?.at(-1)?.generation ?? 0);
  }

  async write(
    into: string,
    records: readonly RestoredRecord[],
    how: RestoreWay,
    options: RequestOptions,
  ): Promise<RestoreCounts> {
    const { catalog } = this.#context;
    // `into` is the id of a hidden namespace that was prepared for this restore, or the name of a live one. `'dropped'` means that the
    // namespace's data is to be deleted.
    const known = catalog.byId(into as NamespaceId) ?? catalog.get(into);
    if (!known || known === 'dropped') throw namespaceNotFound(into, catalog.restorable());
    if (new Set(records.map(({ key }) => key)).size < records.length)
      throw new MeridianError('INVALID_BODY', 'Two records have the same key. Nothing was written.');
    const nowMs = this.#context.clusterClock.wallMs();
    const keepsOne = known.mode === 'strong' || known.conflict === 'lww';
    const live = records.flatMap(({ key, values }) => {
      const alive = values.filter(({ expiresAtMs = Number.POSITIVE_INFINITY }) => expiresAtMs > nowMs);
      // A backup has the winner first. It is written last, because the latest of concurrent values wins.
      const [first, ...others] = keepsOne ? alive.slice(0, 1) : alive.toReversed();
      return first ? { key, first, others } : [];
    });
    const outcomes =
      known.mode === 'strong'
        ? await Promise.all(live.map(({ key, first }) => this.#writeStrong(known, key, first, how.replace, options)))
        : await this.#writeAll(known, live, how, options);
    const written = outcomes.filter(Boolean).length;
    return { written, kept: live.length - written, expired: records.length - live.length };
  }

  /**
   * Restores keys into an eventual namespace, and returns for each whether it was written. A key may have several concurrent values. The
   * first is written by a put, or by a create if existing keys are to be kept. The others are written with an empty context, so that they
   * replace nothing and become siblings.
   */
  async #writeAll(
    namespace: Namespace,
    records: readonly LiveRecord[],
    { replace, repeated }: RestoreWay,
    options: RequestOptions,
  ): Promise<readonly boolean[]> {
    const { recordWrites } = this.#parts;
    const { clock } = this.#context;
    const firsts: KeyWrite[] = [];
    for (const { key, first } of records) {
      const packing = this.#context.packer.pack(first);
      const stored = packing instanceof Promise ? await packing : packing;
      firsts.push(this.#writeOf(recordKey(namespace.id, key), first, stored, undefined, replace ? 'put' : 'create'));
    }
    const written = [...(await recordWrites.writeAll(firsts, begin(clock, options)))];
    const mayBeCutOff = repeated && this.#context.catalog.get(namespace.name)?.id === namespace.id;
    const addOthers = async (record: LiveRecord, at: number): Promise<void> => {
      if (!written[at] && !mayBeCutOff) return;
      for (const value of written[at] ? record.others : await this.#leftOver(namespace, record, options)) {
        const stored = await this.#context.packer.pack(value);
        const write = this.#writeOf(recordKey(namespace.id, record.key), value, stored, NOTHING_SEEN, 'put');
        await recordWrites.writeAll([write], begin(clock, options));
        written[at] = true;
      }
    };
    await Promise.all(records.flatMap((record, at) => (record.others.length > 0 ? addOthers(record, at) : [])));
    return written;
  }

  /**
   * Returns the concurrent values of a key that an interrupted restore has yet to write. They are written in order, so the key must hold
   * exactly the first few of them. If it holds anything else, the result is empty.
   */
  async #leftOver(
    namespace: Namespace,
    { key, first, others }: LiveRecord,
    options: RequestOptions,
  ): Promise<readonly RestoredValue[]> {
    const { values } = await this.#parts.keyValues.get(namespace.name, key, options);
    const isThere = ({ body, contentType }: RestoredValue): boolean =>
      values.some((value) => value.contentType === contentType && sameBytes(value.body, body));
    const wasCutOff = values.length > 0 && [first, ...others].slice(0, values.length).every(isThere);
    return wasCutOff ? others.slice(values.length - 1) : [];
  }

  #writeOf(
    key: RecordKey,
    { expiresAtMs }: RestoredValue,
    stored: TypedBytes,
    context: Context | undefined,
    kind: 'put' | 'create',
  ): KeyWrite {
    // A value that had no lifetime gets none, whatever the default of the namespace is.
    const value = withLifetime(stored, { expiresAtMs }, { defaultTtlSeconds: null }, this.#context.clusterClock);
    return { key, change: { kind, value }, context, session: EMPTY_VECTOR };
  }

  async #writeStrong(
    namespace: Namespace,
    key: string,
    value: RestoredValue,
    replaces: boolean,
    options: RequestOptions,
  ): Promise<boolean> {
    const kind = replaces ? 'put' : 'create';
    const stored = await this.#context.packer.pack(value);
    const write = this.#writeOf(recordKey(namespace.id, key), value, stored, undefined, kind);
    const asAsked = { asked: { kind, value }, sawNoValue: false, refusal: undefined } as const;
    try {
      await this.#parts.strong.write(namespace, write, asAsked, begin(this.#context.clock, options));
      return true;
    } catch (error) {
      if (error instanceof MeridianError && error.code === 'KEY_EXISTS') return false;
      throw error;
    }
  }
}
