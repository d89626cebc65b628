import type { VNode } from 'preact';
import { useCallback } from 'preact/hooks';
import type { Connection } from './connection.ts';
import { HotKeys } from './hot-keys.tsx';
import { PolledView } from './polled-view.tsx';
import { SlowRequests } from './slow-requests.tsx';
import { usePolling } from './use-polling.ts';

const POLL_INTERVAL_MS = 3_000;

/** The Requests view: this node's hot keys and slowest requests. */
export function Requests({ connection }: { readonly connection: Connection }): VNode {
  const client = connection.client();
  const load = useCallback(() => Promise.all([client.busiestKeys(), client.slowRequests()]), [client]);
  const polled = usePolling(load, POLL_INTERVAL_MS);
  const [keys = [], requests = []] = polled.value ?? [];
  return (
    <PolledView polled={polled}>
      <HotKeys keys={keys} />
      <SlowRequests requests={requests} />
    </PolledView>
  );
}
