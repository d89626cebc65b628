import type { NamespaceInfo } from '@meridian/client/types';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Connection } from '../connection.ts';
import type { Rights } from '../rights.ts';
import { KeyList, LivenessNote } from './key-list.tsx';
import { KeyView } from './key-view.tsx';
import { NewKey } from './new-key.tsx';
import { PrefixDeletion } from './prefix-deletion.tsx';
import { useChanges } from './use-changes.ts';
import { useListing } from './use-listing.ts';

interface KeysProps {
  readonly connection: Connection;
  readonly namespaces: readonly NamespaceInfo[];
  readonly rights: Rights;
  readonly namespace: string;
  readonly onNamespace: (namespace: string) => void;
}

/** What is beside the list: a key, or the form for a new one. */
type Open = { readonly key: string } | 'new' | undefined;

export function Keys({ connection, namespaces, rights, namespace, onNamespace }: KeysProps): VNode {
  const [prefix, setPrefix] = useState(() => rights.prefixIn(namespace));
  const [isSearch, setIsSearch] = useState(false);
  const [open, setOpen] = useState<Open>();
  const client = connection.client(namespace);
  const changes = useChanges(client, prefix, rights.may('read', namespace, prefix));
  const listing = useListing(client, prefix, isSearch, changes);
  const changed = (key?: string): void => {
    setOpen(key === undefined ? undefined : { key });
    void listing.refresh();
  };
  // A list of conflicts shows only some of the keys that would be deleted.
  const isWholeList = prefix !== '' && !isSearch && (listing.value?.items.length ?? 0) > 0;
  const mayDeleteAll = isWholeList && rights.may('delete', namespace, prefix);
  return (
    <div class={open ? 'keys opened' : 'keys'}>
      <form class="find" onSubmit={(event) => event.preventDefault()}>
        <label>
          Namespace
          <select value={namespace} onChange={({ currentTarget }) => onNamespace(currentTarget.value)}>
            {namespaces.map(({ name }) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
        <label class="prefix">
          Begins with
          <input
            type="search"
            value={prefix}
            spellcheck={false}
            autocomplete="off"
            onInput={({ currentTarget }) => setPrefix(currentTarget.value)}
          />
        </label>
        {canConflict(namespaces.find(({ name }) => name === namespace)) && (
          <label class="check">
            <input
              type="checkbox"
              checked={isSearch}
              onChange={({ currentTarget }) => setIsSearch(currentTarget.checked)}
            />
            Only conflicts
          </label>
        )}
        {rights.may('write', namespace, rights.prefixIn(namespace)) && (
          <button type="button" onClick={() => setOpen('new')}>
            New key
          </button>
        )}
      </form>
      {mayDeleteAll && <PrefixDeletion key={prefix} client={client} prefix={prefix} onDeleted={() => changed()} />}
      <LivenessNote liveness={changes.liveness} />
      <div class="columns">
        <KeyList
          listing={listing}
          recent={changes.recent}
          selected={typeof open === 'object' ? open.key : undefined}
          onSelect={(key) => setOpen({ key })}
        />
        <div class="pane">
          {open && (
            <button type="button" class="plain back" onClick={() => setOpen(undefined)}>
              ← All keys
            </button>
          )}
          {open === undefined && listing.value?.items.length !== 0 && (
            <p class="hint nothing">Choose a key to see its value.</p>
          )}
          {open === 'new' && <NewKey client={client} onCreated={changed} />}
          {typeof open === 'object' && (
            <KeyView
              key={`${namespace}/${open.key}`}
              client={client}
              name={open.key}
              isWatched={changes.liveness === 'live' && open.key.startsWith(prefix)}
              changedAtMs={changes.recent.get(open.key)}
              may={(verb) => rights.may(verb, namespace, open.key)}
              onChange={changed}
            />
          )}
        </div>
      </div>
    </div>
  );
}

/** Elsewhere, each key has one value. */
function canConflict(namespace: NamespaceInfo | undefined): boolean {
  return namespace?.mode !== 'strong' && namespace?.conflict !== 'lww';
}
