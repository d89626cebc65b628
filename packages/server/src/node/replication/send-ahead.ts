import { type NamespaceId, type NodeName, namespaceIdOf } from '@meridian/core/base/ids';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import type { StoredRow } from '../../ports/store.ts';
import { STREAM_STALL_MS } from '../runtime/limits.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'calls' | 'links'>;

/**
 * How much one namespace may send ahead to one follower (a node that replicates from this store) per tick (500 ms).
 * A namespace that writes more is adding to the backlog, so the rest of its writes wait for the replication stream.
 */
const NAMESPACE_BYTES_MAX = 8 * 1024;
/** Per tick, all namespaces together may send this share of the link's bandwidth-delay product (its *window*). */
const WINDOW_SHARE_MAX = 0.5;

/**
 * Sends recent small writes ahead of the backlog of a stream to another region, so that an import into one namespace
 * does not delay the other namespaces. The stream still delivers each write later, and only the stream advances the
 * follower's claim. Merging a record twice is harmless, and so is losing it here.
 */
export class SendAhead {
  readonly #context: Dependencies;
  /** What was sent to each follower in this tick. */
  #sentInTick = new Map<NodeName, { bytes: number; readonly byNamespace: Map<NamespaceId, number> }>();

  constructor(context: Dependencies) {
    this.#context = context;
  }

  /**
   * Sends the rows of one commit as far as this tick's budget allows, and returns whether all were sent. A namespace's
   * rows are sent all together or not at all.
   */
  offer(node: NodeName, rows: readonly StoredRow[]): boolean {
    const { calls, links } = this.#context;
    const spent = this.#sentInTick.get(node) ?? { bytes: 0, byNamespace: new Map<NamespaceId, number>() };
    this.#sentInTick.set(node, spent);
    // Skip registers, because consensus itself delivers them to their replicas.
    const records = rows.filter(({ record }) => !isRegisterBytes(record));
    let unsentCount = records.length;
    for (const [namespace, namespaceRows] of Map.groupBy(records, ({ key }) => namespaceIdOf(key))) {
      const bytes = namespaceRows.reduce((sum, { key, record }) => sum + key.length + record.length, 0);
      const namespaceBytes = (spent.byNamespace.get(namespace) ?? 0) + bytes;
      if (
        namespaceBytes > NAMESPACE_BYTES_MAX ||
        spent.bytes + bytes > WINDOW_SHARE_MAX * links.measuredWindowBytes(node)
      )
        continue;
      spent.byNamespace.set(namespace, namespaceBytes);
      spent.bytes += bytes;
      unsentCount -= namespaceRows.length;
      const entries = namespaceRows.map(({ key, record }) => [key, record] as const);
      // 'ahead' is the request id for the logs. The call times out after as long as a stalled stream does.
      calls
        .call(node, 'ahead', { timeoutMs: STREAM_STALL_MS }, { kind: 'merge', rows: entries })
        .catch(() => undefined);
    }
    return unsentCount === 0;
  }

  onTick(): void {
    if (this.#sentInTick.size > 0) this.#sentInTick = new Map();
  }
}
