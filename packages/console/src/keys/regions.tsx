// Lets the Keys view switch the region in which it reads and writes.

import type { VNode } from 'preact';
import { useCallback } from 'preact/hooks';
import type { Connection } from '../connection.ts';
import { type ConsoleLocation, formatUrlFragment } from '../console-location.ts';
import { usePolling } from '../use-polling.ts';

const POLL_INTERVAL_MS = 30_000;

export interface Region {
  readonly name: string;
  /** The address of one of the region's nodes. */
  readonly origin: string;
  /** Set if this page may send requests to that node. */
  readonly connection: Connection | undefined;
}

/** Returns `undefined` while the regions load, and an empty list without the `monitor` permission. */
export function useRegions(connection: Connection, mayMonitor: boolean): readonly Region[] | undefined {
  const loadRegions = useCallback(async () => (mayMonitor ? fetchRegions(connection) : []), [connection, mayMonitor]);
  const { value, error } = usePolling(loadRegions, POLL_INTERVAL_MS);
  return value ?? (error === undefined ? undefined : []);
}

async function fetchRegions(connection: Connection): Promise<readonly Region[]> {
  const [health, regions] = await Promise.all([connection.client().health(), connection.client().regions()]);
  // The node embeds its `--cors-origins` in the page as `data-origins`. The user's token is sent to another node only
  // if both that node's origin and this page's origin are in that list.
  const isTrusted = (origin: string) => document.body.dataset.origins?.split(' ').includes(origin);
  return regions.map(({ name, nodes }) => {
    const reachableFirst = nodes.toSorted((one, other) => Number(other.reachable) - Number(one.reachable));
    const origins = reachableFirst.map(({ http }) => new URL(`${location.protocol}//${http}`).origin);
    const origin = origins.find(isTrusted) ?? origins[0] ?? location.origin;
    const remoteConnection =
      isTrusted(origin) && isTrusted(location.origin) ? connection.forEndpoint(origin) : undefined;
    return { name, origin, connection: name === health.region ? connection : remoteConnection };
  });
}

interface RegionSwitchProps {
  readonly regions: readonly Region[];
  /** The region that is read and written. */
  readonly current: string | undefined;
  /** The user's location in the console, which the links to other regions preserve. */
  readonly place: ConsoleLocation;
}

/** The region selector. A region that this page may not send requests to opens in its own console. */
export function RegionSwitch({ regions, current, place }: RegionSwitchProps): VNode {
  return (
    <nav class="regions" aria-label="Region">
      <span class="hint">Reading and writing in</span>
      {regions.length === 0 && <b>{current ?? '…'}</b>}
      {regions.map(({ name, origin, connection }) => (
        <a
          key={name}
          aria-current={name === current}
          href={
            connection
              ? formatUrlFragment({ ...place, region: name })
              : `${origin}/console/${formatUrlFragment({ ...place, region: undefined })}`
          }
          title={connection ? undefined : `Opens the console at ${origin}`}
        >
          {name}
          {!connection && ' ↗'}
        </a>
      ))}
    </nav>
  );
}
