import type { Health, NamespaceInfo } from '@meridian/client/api/types';
import { countText, plural } from '@meridian/client/reports/figures';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Connection } from '../connection.ts';
import { Rings } from './rings.tsx';

interface RingSectionProps {
  readonly connection: Connection;
  readonly namespaces: readonly NamespaceInfo[];
  readonly layout: Health['layout'];
}

/** The overview's section with the hash rings, and a namespace selector. */
export function RingSection({ connection, namespaces, layout }: RingSectionProps): VNode {
  const [chosen, setChosen] = useState('default');
  const namespace = (namespaces.find(({ name }) => name === chosen) ?? namespaces[0])?.name;
  const isChanging = layout.phase !== 'stable';
  return (
    <section>
      <h2>Rings</h2>
      <p class="hint ring-legend">
        Each arc shows the partitions whose first replica is on one store. Percentages count all of a store's replicas.
        Click a store to see where its partitions are on the hash ring.
      </p>
      {isChanging && <MovedKeys {...layout} />}
      {namespaces.length > 1 && (
        <select
          class="ring-choice"
          aria-label="Show the rings of"
          value={namespace}
          onChange={(event) => setChosen(event.currentTarget.value)}
        >
          {namespaces.map(({ name }) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      )}
      <Rings connection={connection} namespace={namespace} isChanging={isChanging} />
    </section>
  );
}

/** The progress of a layout change, counting the keys of all namespaces. The plan is an estimate, so more keys may be copied. */
function MovedKeys({ copied, planned }: Health['layout']): VNode {
  const total = planned && planned.keys > 0 ? Math.max(planned.keys, copied.keys) : undefined;
  return (
    <p class="ring-change">
      {total !== undefined && <progress aria-label="Copied keys" value={copied.keys} max={total} />}
      {total === undefined ? plural(copied.keys, 'key') : `${countText(copied.keys)} of about ${plural(total, 'key')}`}{' '}
      copied. Outer arcs mark the partitions that move.
    </p>
  );
}
