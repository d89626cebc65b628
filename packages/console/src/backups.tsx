// The Backups view: the state of each store's last backup.

import type { BackupStatus } from '@meridian/client/api/types';
import { bytesText, countText, durationText } from '@meridian/client/reports/figures';
import type { VNode } from 'preact';
import { useCallback } from 'preact/hooks';
import type { Connection } from './connection.ts';
import { nodeNowMs } from './node-clock.ts';
import { PolledView } from './polled-view.tsx';
import { usePolling } from './use-polling.ts';

const POLL_INTERVAL_MS = 2_000;

export function Backups({ connection }: { readonly connection: Connection }): VNode {
  const loadBackups = useCallback(() => connection.client().backups(), [connection]);
  const polled = usePolling(loadBackups, POLL_INTERVAL_MS);
  return (
    <PolledView polled={polled} loading="Querying all stores…">
      {polled.value && <Stores {...polled.value} />}
    </PolledView>
  );
}

function Stores({ stores, missing, uncovered }: BackupStatus): VNode {
  const hasNoBackups = stores.every(({ state }) => state === 'none');
  return (
    <section>
      <h2>Backups</h2>
      {hasNoBackups && (
        <p>
          No store has been backed up since its node started. Configure a backup target in the cluster file, or take a
          one-off backup with <code>meridian backup create TARGET</code>.
        </p>
      )}
      {missing.length > 0 && <p class="failure">The backup status of {missing.join(', ')} is unknown: no response.</p>}
      {!hasNoBackups && uncovered.length > 0 && (
        <p class="warning">No backup target in the cluster file covers these namespaces: {uncovered.join(', ')}.</p>
      )}
      {!hasNoBackups && (
        <table>
          <thead>
            <tr>
              <th>Store</th>
              <th>State</th>
              <th class="wide">Target</th>
              <th class="figure wide">Changes copied</th>
              <th class="figure">Complete as of</th>
            </tr>
          </thead>
          <tbody>
            {stores.map((store) => (
              <Row key={`${store.store} ${store.target}`} store={store} />
            ))}
          </tbody>
        </table>
      )}
    </section>
  );
}

function Row({ store }: { readonly store: BackupStatus['stores'][number] }): VNode {
  // `share` is the fraction of a running backup that is done.
  const { state, share, problem, records, bytes, completeAtMs } = store;
  return (
    <tr>
      <td class="whole">{store.store}</td>
      <td>
        {state === 'running' ? <progress aria-label="Copied" value={share} /> : state}
        {problem !== null && <span class="failure"> {problem}</span>}
      </td>
      <td class="wide">{store.target ?? '–'}</td>
      <td class="figure wide">
        {countText(records)} ({bytesText(bytes)})
      </td>
      {completeAtMs === null ? (
        <td class="absent">none since its node started</td>
      ) : (
        <td class="figure">{durationText(Math.max(1_000, nodeNowMs() - completeAtMs))} ago</td>
      )}
    </tr>
  );
}
