// The overview's table of namespaces, with their mode, placement, size and quota.

import type { Health, NamespaceInfo } from '@meridian/client/api/types';
import { bytesText, countText } from '@meridian/client/reports/figures';
import type { VNode } from 'preact';
import { isStoredOnlyElsewhere, placementText } from './placement.ts';

interface NamespacesProps {
  readonly namespaces: readonly NamespaceInfo[];
  readonly health: Health;
  readonly onOpen: (namespace: string) => void;
}

export function Namespaces({ namespaces, health, onOpen }: NamespacesProps): VNode {
  return (
    <section>
      <h2>Namespaces</h2>
      <table>
        <thead>
          <tr>
            <th>Namespace</th>
            <th>Mode</th>
            <th>Placement</th>
            <th class="figure">Keys here</th>
            <th class="figure wide">Size here</th>
            <th class="figure wide">Quota</th>
          </tr>
        </thead>
        <tbody>
          {namespaces.map((namespace) => {
            const { name, mode, quotaBytes } = namespace;
            const usage = health.namespaces.find((one) => one.name === name);
            const nearQuotaUsage = health.nearQuota.find((one) => one.name === name);
            const isOnlyInOtherRegions = isStoredOnlyElsewhere(namespace, health.region, usage?.keys ?? 0);
            return (
              <tr key={name}>
                <td>
                  <button type="button" class="plain" onClick={() => onOpen(name)}>
                    {name}
                  </button>
                </td>
                <td>{mode ?? 'eventual'}</td>
                <td>
                  {placementText(namespace)}{' '}
                  {namespace.residency && (
                    <span
                      class="badge residency"
                      title="Its replicas, backups and caches may be only in these regions."
                    >
                      residency: {namespace.residency.join(', ')}
                    </span>
                  )}
                </td>
                <td class="figure">{isOnlyInOtherRegions ? 'elsewhere' : countText(usage?.keys)}</td>
                <td class="figure wide">{isOnlyInOtherRegions ? '' : bytesText(usage?.bytes)}</td>
                <td class="figure wide">
                  {quotaBytes ? bytesText(quotaBytes) : 'none'}
                  {nearQuotaUsage && (
                    <span class="badge bad">
                      {Math.floor((100 * nearQuotaUsage.bytes) / nearQuotaUsage.quotaBytes)}% used
                    </span>
                  )}
                </td>
              </tr>
            );
          })}
        </tbody>
      </table>
    </section>
  );
}
