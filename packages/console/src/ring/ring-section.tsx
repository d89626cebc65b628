import type { NamespaceInfo } from '@meridian/client/types';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Connection } from '../connection.ts';
import { Rings } from './rings.tsx';

interface RingSectionProps {
  readonly connection: Connection;
  readonly namespaces: readonly NamespaceInfo[];
}

/** The rings on the overview, with a choice of the namespace. */
export function RingSection({ connection, namespaces }: RingSectionProps): VNode {
  const [chosen, setChosen] = useState('default');
  const namespace = (namespaces.find(({ name }) => name === chosen) ?? namespaces[0])?.name;
  return (
    <section>
      <h2>Rings</h2>
      <p class="hint">The share of partitions that each store holds. Click a store to see its partitions.</p>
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
      <Rings connection={connection} namespace={namespace} />
    </section>
  );
}
