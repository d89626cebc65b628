import { NOTHING_SEEN } from '@meridian/core/causality/context';
import { EMPTY_VECTOR } from '@meridian/core/causality/version-vector';
import { withFilling } from '@meridian/core/definitions/namespace-changes';
import { DEFAULT_DEFINITION, namespaceIdFor } from '@meridian/core/definitions/namespace-definition';
import { type NamespaceId, NO_SEQUENCE, recordKey } from '@meridian/core/ids';
import { DEFAULT_NAMESPACE, type Namespace } from '@meridian/core/placement/namespace';
import { MeridianError } from '@meridian/core/wire/errors';
import type { NodeContext } from '../context.ts';
import type { DefinitionRegisters } from '../namespaces/definition-registers.ts';
import { invalidName, isNamespaceName, namespaceNotFound } from '../namespaces/namespace-errors.ts';
import { ensureLasting, ensurePlacement } from '../namespaces/placement-checks.ts';
import type { RestoreCounts, RestoredRecord, RestoredValue, RestoreService } from '../service/backups.ts';
import type { NamespaceChange } from '../service/namespaces.ts';
import type { RequestOptions } from '../service/request.ts';
import type { Writes } from '../write.ts';
import type { StrongKeyValues } from './strong-key-values.ts';

/** A namespace that was not completed within this time is removed. */
const FILL_MS_MAX = 7 * 24 * 3_600_000;

interface RestoreParts {
  readonly definitions: DefinitionRegisters;
  readonly writes: Writes;
  readonly strong: StrongKeyValues;
}

type Outcome = keyof RestoreCounts;

/**
 * Writes the values of a backup as new writes: the stores have seen the old ones, and would drop them as outdated. Several nodes can do this at
 * once, each with a part of the backup.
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
    formerGeneration: number,
    options: RequestOptions,
  ): Promise<NamespaceId> {
    if (!isNamespaceName(name)) throw invalidName(name);
    if (settings.placement !== undefined) ensurePlacement(settings.placement, this.#context);
    const nowMs = this.#context.clusterClock.wallMs();
    const definition = await this.#parts.definitions.change(name, options, (found) => {
      const former = found ?? (name === DEFAULT_NAMESPACE ? DEFAULT_DEFINITION : undefined);
      const changed = withFilling(former, settings, formerGeneration, nowMs, FILL_MS_MAX);
      const { placement } = changed.kept?.at(-1) ?? changed;
      ensureLasting(placement, this.#context);
      return changed;
    });
    return namespaceIdFor(name, definition.kept?.at(-1)?.generation ?? 0);
  }

  async write(
    into: string,
    records: readonly RestoredRecord[],
    replaces: boolean,
    options: RequestOptions,
  ): Promise<RestoreCounts> {
    const { catalog } = this.#context;
    const known = catalog.byId(into as NamespaceId) ?? catalog.get(into);
    if (!known || known === 'dropped') throw namespaceNotFound(into, catalog.restorable());
    const outcomes = await Promise.all(records.map((record) => this.#writeOne(known, record, replaces, options)));
    const counts = { written: 0, kept: 0, expired: 0 };
    for (const outcome of outcomes) counts[outcome] += 1;
    return counts;
  }

  async #writeOne(
    namespace: Namespace,
    { key, values }: RestoredRecord,
    replaces: boolean,
    options: RequestOptions,
  ): Promise<Outcome> {
    const nowMs = this.#context.clusterClock.wallMs();
    const live = values.filter(({ expiresAtMs }) => expiresAtMs === undefined || expiresAtMs > nowMs);
    const [first, ...others] = namespace.conflict === 'lww' ? live.slice(0, 1) : live;
    if (!first) return 'expired';
    if (namespace.mode === 'strong') return this.#change(namespace, key, first, replaces, options);
    const write = async (value: RestoredValue, isFirst: boolean): Promise<boolean> => {
      const { body, contentType } = await this.#context.packer.pack(value);
      const input = {
        ...{ body, contentType, expiresAtMs: value.expiresAtMs, session: EMPTY_VECTOR },
        ttlMs: value.expiresAtMs === undefined ? null : Math.ceil(value.expiresAtMs - nowMs),
        // The first value replaces what is there. The others have seen nothing, and stay beside it.
        context: isFirst ? undefined : NOTHING_SEEN,
        onlyIfAbsent: isFirst && !replaces,
      };
      const { sequence } = await this.#parts.writes.writeRestored(recordKey(namespace.id, key), input, options);
      return sequence !== NO_SEQUENCE;
    };
    if (!(await write(first, true))) return 'kept';
    for (const value of others) await write(value, false);
    return 'written';
  }

  async #change(
    namespace: Namespace,
    key: string,
    value: RestoredValue,
    replaces: boolean,
    options: RequestOptions,
  ): Promise<Outcome> {
    const change = { value, context: undefined, onlyIfAbsent: !replaces };
    try {
      await this.#parts.strong.change(namespace, key, change, await this.#context.packer.pack(value), options);
      return 'written';
    } catch (error) {
      if (error instanceof MeridianError && error.code === 'KEY_EXISTS') return 'kept';
      throw error;
    }
  }
}
