import type { BusyKey } from '@meridian/client/api/types';
import { countText } from '@meridian/client/reports/figures';
import type { VNode } from 'preact';

const SHOWN_KEYS_MAX = 10;

/** The table of this node's hot keys. Renders nothing if no key stands out, or the client may not list any. */
export function HotKeys({ keys }: { readonly keys: readonly BusyKey[] }): VNode | null {
  if (keys.length === 0) return null;
  return (
    <section>
      <h2>Busiest keys</h2>
      <p class="detail">On this node, estimated from samples of the last minute.</p>
      <table class="busy">
        <thead>
          <tr>
            <th>Key</th>
            <th>Namespace</th>
            <th class="figure">Per second</th>
          </tr>
        </thead>
        <tbody>
          {keys.slice(0, SHOWN_KEYS_MAX).map(({ namespace, key, perSecond }) => (
            <tr key={`${namespace} ${key}`}>
              <td>{key}</td>
              <td>{namespace}</td>
              <td class="figure">{perSecond < 10 ? perSecond : countText(perSecond)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}
