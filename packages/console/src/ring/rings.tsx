import type { VNode } from 'preact';
import { useCallback, useMemo } from 'preact/hooks';
import type { Connection } from '../connection.ts';
import { PolledView } from '../polled-view.tsx';
import { usePolling } from '../use-polling.ts';
import { RegionRing } from './region-ring.tsx';

const POLL_MS = 3_000;
/** The faster polling interval during a layout change: a small cluster moves its keys within a few seconds. */
const POLL_DURING_CHANGE_MS = 1_000;

interface RingsProps {
  readonly connection: Connection;
  readonly namespace?: string | undefined;
  /** A partition to highlight on each ring, along with the stores that hold it. */
  readonly partition?: number | undefined;
  readonly isChanging?: boolean;
}

/** Loads and draws the ring of each region. Needs the `monitor` permission. */
export function Rings({ connection, namespace, partition, isChanging }: RingsProps): VNode {
  const loadRings = useCallback(() => connection.client(namespace).rings(), [connection, namespace]);
  const { value, error } = usePolling(loadRings, isChanging ? POLL_DURING_CHANGE_MS : POLL_MS);
  // Memoized, because the surrounding page renders more often, and the rings have thousands of arcs.
  const rings = useMemo(
    () =>
      value?.regions.map((region) => (
        <RegionRing key={region.name} region={region} count={value.partitions} partition={partition} />
      )),
    [value, partition],
  );
  return (
    <PolledView polled={{ value, error }}>
      <div class="rings">{rings}</div>
    </PolledView>
  );
}
