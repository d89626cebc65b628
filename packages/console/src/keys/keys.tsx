import type { NamespaceInfo } from '@meridian/client/types';
import type { VNode } from 'preact';
import { useCallback, useState } from 'preact/hooks';
import type { Connection } from '../connection.ts';
import type { Rights } from '../rights.ts';
import { useRepeated } from '../use-repeated.ts';
import { conflictsPage } from './conflicts-page.ts';
import { KeyList } from './key-list.tsx';
import { KeyView } from './key-view.tsx';
import { NewKey } from './new-key.tsx';
import { PrefixDeletion } from './prefix-deletion.tsx';

const EVERY_MS = 3_000;
const PAGE_SIZE = 200;
/** A search for conflicts reads more. */
const [SEARCH_EVERY_MS, SEARCH_PAGE_SIZE] = [10_000, 1_000];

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
  const ask = useCallback(
    (cursor?: string) => {
      const pageSize = isSearch ? SEARCH_PAGE_SIZE : PAGE_SIZE;
      const list = (from?: string) => client.listPage({ prefix, pageSize, values: false }, from);
      return isSearch ? conflictsPage(list, cursor) : list(cursor);
    },
    [client, prefix, isSearch],
  );
  const askFirst = useCallback(() => ask(), [ask]);
  const first = useRepeated(askFirst, isSearch ? SEARCH_EVERY_MS : EVERY_MS);
  const changed = (key?: string): void => {
    setOpen(key === undefined ? undefined : { key });
    void first.refresh();
  };
  // A list of conflicts shows only some of the keys that would be deleted.
  const isWholeList = prefix !== '' && !isSearch && (first.value?.items.length ?? 0) > 0;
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
      <div class="columns">
        <KeyList
          first={first.value}
          error={first.error}
          ask={ask}
          selected={typeof open === 'object' ? open.key : undefined}
          onSelect={(key) => setOpen({ key })}
        />
        <div class="pane">
          {open && (
            <button type="button" class="plain back" onClick={() => setOpen(undefined)}>
              ← All keys
            </button>
          )}
          {open === undefined && first.value?.items.length !== 0 && (
            <p class="hint nothing">Choose a key to see its value.</p>
          )}
          {open === 'new' && <NewKey client={client} onCreated={changed} />}
          {typeof open === 'object' && (
            <KeyView
              key={`${namespace}/${open.key}`}
              client={client}
              name={open.key}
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
