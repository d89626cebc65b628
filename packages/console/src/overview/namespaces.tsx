import { bytesText, countText } from '@meridian/client/reports/figures';
import type { Health, NamespaceInfo } from '@meridian/client/types';
import type { VNode } from 'preact';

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
            <th class="figure">Keys here</th>
            <th class="figure">Size here</th>
            <th class="figure wide">Quota</th>
          </tr>
        </thead>
        <tbody>
          {namespaces.map(({ name, mode, quotaBytes }) => {
            const used = health.namespaces.find((one) => one.name === name);
            const near = health.nearQuota.find((one) => one.name === name);
            return (
              <tr key={name}>
                <td>
                  <button type="button" class="plain" onClick={() => onOpen(name)}>
                    {name}
                  </button>
                </td>
                <td>{mode ?? 'eventual'}</td>
                <td class="figure">{countText(used?.keys)}</td>
                <td class="figure">{bytesText(used?.bytes)}</td>
                <td class="figure wide">
                  {quotaBytes ? bytesText(quotaBytes) : 'none'}
                  {near && <span class="badge bad">{Math.floor((100 * near.bytes) / near.quotaBytes)}% used</span>}
                </td>
              </tr>
            );
          })}
        </tbody>
      </table>
    </section>
  );
}
