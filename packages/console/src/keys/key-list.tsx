import type { VNode } from 'preact';
import { failureText } from '../failure.ts';
import type { Liveness } from './follow-changes.ts';
import type { Changes } from './use-changes.ts';
import type { Listing } from './use-listing.ts';

interface KeyListProps {
  readonly listing: Listing;
  readonly recent: Changes['recent'];
  readonly selected: string | undefined;
  readonly onSelect: (key: string) => void;
}

export function KeyList({ listing: { value, error, more }, recent, selected, onSelect }: KeyListProps): VNode {
  if (!value) return <p class={error ? 'failure' : 'hint'}>{error ? failureText(error) : 'Asking for the keys…'}</p>;
  const { items, cursor } = value;
  return (
    <div class="list">
      {items.length === 0 && <p class="hint">{cursor === undefined ? 'There is no such key.' : 'None so far.'}</p>}
      <ul>
        {items.map(({ key, conflict }) => (
          <li key={key} class={recent.has(key) ? 'changed' : undefined}>
            <button type="button" aria-current={key === selected} onClick={() => onSelect(key)}>
              <bdi>{key}</bdi>
              {conflict && <span class="badge warn">conflict</span>}
            </button>
          </li>
        ))}
      </ul>
      {cursor !== undefined && (
        <button type="button" class="plain" onClick={() => void more()}>
          Look for more
        </button>
      )}
      {error !== undefined && <p class="failure">{failureText(error)}</p>}
    </div>
  );
}

const LIVENESS_TEXTS: Readonly<Record<Liveness, string>> = {
  connecting: 'Connecting…',
  live: 'Live',
  flooded: 'Too many changes: refreshes every few seconds',
  unavailable: 'Not live: refreshes every few seconds',
};

export function LivenessNote({ liveness }: { readonly liveness: Liveness }): VNode {
  return (
    <p class="hint" role="status">
      <span class={liveness === 'live' ? 'dot' : 'dot idle'} />
      {LIVENESS_TEXTS[liveness]}
    </p>
  );
}
