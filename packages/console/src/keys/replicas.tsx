// The key inspection panel, which compares a key's replicas.

import type { KeyInspection } from '@meridian/client/api/types';
import { bytesText, plural } from '@meridian/client/reports/figures';
import {
  absenceText,
  type Copy,
  clockEntries,
  PENDING_TEXT,
  type Replica,
  ttlText,
  verdictOf,
} from '@meridian/client/reports/inspection';
import { withReplicaStates } from '@meridian/core/base/replica-states';
import type { VNode } from 'preact';
import { useCallback, useEffect, useRef, useState } from 'preact/hooks';
import type { Connection } from '../connection.ts';
import { nodeNowMs } from '../node-clock.ts';
import { PolledView } from '../polled-view.tsx';
import { Rings } from '../ring/rings.tsx';
import { usePolling } from '../use-polling.ts';
import type { Region } from './regions.tsx';
import { SHOWN_LENGTH_MAX } from './value-text.ts';

/** Each replica reads the whole value, so a large one is inspected less often. */
const [POLL_INTERVAL_MS, LARGE_POLL_INTERVAL_MS] = [2_000, 15_000];
/** The timeout for querying another region directly. Longer than a node waits for unreachable replicas. */
const OTHER_REGION_TIMEOUT_MS = 3_000;
const BADGES = { current: 'good', behind: 'warn', concurrent: 'warn', unreachable: 'bad' } as const;

interface ReplicasProps {
  readonly connection: Connection;
  readonly namespace: string;
  readonly name: string;
  /** Whether to also show the key's partition on each region's hash ring. */
  readonly showsHashRings: boolean;
  /** The regions other than the connection's. */
  readonly otherRegions: readonly Region[];
}

/** Each replica's copy of a key, side by side. */
export function Replicas({ connection, namespace, name, showsHashRings, otherRegions }: ReplicasProps): VNode {
  const client = connection.client(namespace);
  const regions = useRef(otherRegions);
  regions.current = otherRegions;
  const [everyMs, setEveryMs] = useState(POLL_INTERVAL_MS);
  const inspectKey = useCallback(
    async () => withUnreachableReplicas(await client.inspectKey(name), regions.current),
    [client, name],
  );
  const { value: inspection, error } = usePolling(inspectKey, everyMs);
  const isLarge = inspection?.replicas.some(({ copy }) => copy?.values.some(({ bytes }) => bytes > SHOWN_LENGTH_MAX));
  useEffect(() => setEveryMs(isLarge ? LARGE_POLL_INTERVAL_MS : POLL_INTERVAL_MS), [isLarge]);
  return (
    <aside class="inspection" aria-label="Replicas">
      <h2>Replicas {inspection && <span class="hint">of partition {inspection.partition}</span>}</h2>
      <PolledView polled={{ value: inspection, error }} loading="Asking the replicas…">
        <p class="hint">{inspection && verdictOf(inspection.replicas)}</p>
        <ul class="replicas">
          {inspection?.replicas.map(({ store, region, state, problem, copy }) => (
            <li key={store} aria-label={store}>
              <h3>
                {region} <span class={`badge ${BADGES[state]}`}>{state}</span>
              </h3>
              <p class="hint">{store}</p>
              {copy && <Contents copy={copy} all={inspection.replicas} />}
              {problem !== null && (
                <p class="hint">{copy ? `This page queried the replica directly, because ${problem}.` : problem}</p>
              )}
            </li>
          ))}
        </ul>
      </PolledView>
      {inspection && showsHashRings && (
        <Rings connection={connection} namespace={namespace} partition={inspection.partition} />
      )}
    </aside>
  );
}

/**
 * Fills in unreachable replicas by querying their regions directly: during a network partition, the
 * browser may still reach the other side.
 */
async function withUnreachableReplicas(inspection: KeyInspection, regions: readonly Region[]): Promise<KeyInspection> {
  const regionsWithoutResponse = regions.filter(({ name }) =>
    inspection.replicas.some(({ region, copy }) => region === name && !copy),
  );
  const inspections = regionsWithoutResponse.map(({ connection }) =>
    Promise.race([
      connection
        ?.client(inspection.namespace)
        .inspectKey(inspection.key)
        .catch(() => undefined),
      new Promise<undefined>((resolve) => setTimeout(resolve, OTHER_REGION_TIMEOUT_MS)),
    ]),
  );
  const all = [inspection, ...(await Promise.all(inspections))].flatMap((one) => one?.replicas ?? []);
  const copyAt = (store: string) => all.find((replica) => replica.store === store && replica.copy)?.copy ?? null;
  // `withReplicaStates` compares the copies, and marks each replica as current, behind, concurrent or unreachable.
  return {
    ...inspection,
    replicas: withReplicaStates(inspection.replicas.map((replica) => ({ ...replica, copy: copyAt(replica.store) }))),
  };
}

function Contents({ copy, all }: { readonly copy: Copy; readonly all: readonly Replica[] }): VNode {
  const clock = clockEntries(copy, all);
  const omitted = copy.valueCount - copy.values.length;
  return (
    <>
      {Boolean(copy.version) && <p>Version {copy.version}</p>}
      {clock.length > 0 && (
        <table class="clock">
          <caption>Vector clock</caption>
          <tbody>
            {clock.map(({ name, sequence, isAhead }) => (
              <tr key={name} class={isAhead ? 'ahead' : undefined}>
                <td>{name}</td>
                <td class="figure">{sequence}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {copy.valueCount === 0 && <p class="hint">{absenceText(copy)}</p>}
      {copy.values.map(({ preview, encoding, isTruncated, bytes, expiresAt }, at) => (
        <div key={at}>
          <samp>
            {preview}
            {isTruncated && '…'}
          </samp>
          <p class="hint">
            {bytesText(bytes)}
            {encoding === 'base64' && ', as base64'} · TTL: {ttlText(expiresAt, nodeNowMs())}
          </p>
        </div>
      ))}
      {omitted > 0 && <p class="hint">and {plural(omitted, 'more sibling')}</p>}
      {copy.hasPendingWrite && <p class="hint">{PENDING_TEXT}</p>}
    </>
  );
}
