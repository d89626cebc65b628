// The Keys view: region and namespace selection, key search, the key tree and the detail pane.

import type { NamespaceInfo } from '@meridian/client/api/types';
import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import type { Connection } from '../connection.ts';
import { type ConsoleLocation, formatUrlFragment } from '../console-location.ts';
import { mayDiscardText } from '../unsaved-text.ts';
import type { Navigate } from '../use-console-location.ts';
import type { UserPermissions } from '../user-permissions.ts';
import { KeyList, WatchStateIndicator } from './key-list.tsx';
import { KeyView } from './key-view.tsx';
import { NewKeyForm } from './new-key.tsx';
import { PrefixDeletion } from './prefix-deletion.tsx';
import { type Region, RegionSwitch, useRegions } from './regions.tsx';
import { Replicas } from './replicas.tsx';
import { parseSearch } from './search.ts';
import { useChanges } from './use-changes.ts';
import { useListing } from './use-listing.ts';

interface KeysProps {
  readonly connection: Connection;
  readonly namespaces: readonly NamespaceInfo[];
  readonly permissions: UserPermissions;
  /** The user's location in the console, as kept in the URL: the namespace, region, prefix and open key. */
  readonly place: ConsoleLocation & { readonly namespace: string };
  /** Navigates to another location. */
  readonly go: Navigate;
}

export function KeysView(props: KeysProps): VNode {
  const { place, permissions } = props;
  const regions = useRegions(props.connection, permissions.mayOnCluster('monitor'));
  const connection =
    place.region === undefined ? props.connection : regions?.find(({ name }) => name === place.region)?.connection;
  if (connection) return <RegionKeys key={place.region} {...props} connection={connection} regions={regions ?? []} />;
  if (!regions) return <p class="hint">Loading…</p>;
  return (
    <p class="failure">
      This page cannot reach the region {place.region}.{' '}
      <a href={formatUrlFragment({ ...place, region: undefined })}>Use this node's region.</a>
    </p>
  );
}

function RegionKeys({
  connection,
  regions,
  namespaces,
  permissions,
  place,
  go,
}: KeysProps & { readonly regions: readonly Region[] }): VNode {
  const { namespace, prefix: searchText = permissions.listablePrefix(namespace) } = place;
  const { prefix, matches } = useMemo(() => parseSearch(searchText), [searchText]);
  const mayRead = permissions.may('read', namespace, prefix);
  const [isOnlyConflicts, setIsOnlyConflicts] = useState(false);
  const [wantsNewKeyForm, setWantsNewKeyForm] = useState(false);
  const [ownWriteCount, setOwnChanges] = useState(0);
  const client = connection.client(namespace);
  const changes = useChanges(client, prefix, mayRead);
  const listing = useListing(client, { prefix, matches, isOnlyConflicts, withSizes: mayRead }, changes);
  const region = regions.find((one) => one.connection === connection)?.name ?? listing.region;
  /** What the detail pane shows: a key, or the form for a new key. */
  const paneContent = place.key === undefined ? (wantsNewKeyForm ? 'new' : undefined) : { key: place.key };
  const show = (key?: string, isNew = false): void => {
    // Closing the form for a new key changes no URL, so `go` would not ask.
    if (paneContent === 'new' && key === undefined && !isNew && !mayDiscardText()) return;
    setWantsNewKeyForm(isNew);
    if (key !== place.key) go({ ...place, key });
  };
  const onOwnWrite = (): void => setOwnChanges((count) => count + 1);
  const fragmentAtRender = location.hash;
  const onCreated = (key: string): void => {
    // A write can complete after the user has navigated elsewhere. In that case, do not navigate back to its key.
    if (location.hash === fragmentAtRender) show(key);
    onOwnWrite();
  };
  const linkTo = (key: string): string => formatUrlFragment({ ...place, key });
  // Deleting by prefix is not offered for a list that is filtered by conflicts or by a pattern, because such a list
  // shows only some of the keys that would be deleted.
  const listsEntirePrefix = prefix !== '' && !isOnlyConflicts && !matches && (listing.value?.items.length ?? 0) > 0;
  const mayDeleteAll = listsEntirePrefix && permissions.may('delete', namespace, prefix);
  return (
    <div class={paneContent ? 'keys opened' : 'keys'}>
      <RegionSwitch regions={regions} current={region} place={place} />
      <form class="find" onSubmit={(event) => event.preventDefault()}>
        <label>
          Namespace
          <select
            value={namespace}
            onChange={({ currentTarget }) => go({ view: 'Keys', region: place.region, namespace: currentTarget.value })}
          >
            {!namespaces.some(({ name }) => name === namespace) && <option>{namespace}</option>}
            {namespaces.map(({ name }) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
        <label class="prefix">
          Prefix
          <input
            type="search"
            value={searchText}
            placeholder="cart: or cart:*:items"
            spellcheck={false}
            autocomplete="off"
            onInput={({ currentTarget }) => go({ ...place, prefix: currentTarget.value }, 'replace')}
          />
        </label>
        {canConflict(namespaces.find(({ name }) => name === namespace)) && (
          <label class="check">
            <input
              type="checkbox"
              checked={isOnlyConflicts}
              onChange={({ currentTarget }) => setIsOnlyConflicts(currentTarget.checked)}
            />
            Only conflicts
          </label>
        )}
        {permissions.may('write', namespace, permissions.listablePrefix(namespace)) && (
          <button type="button" onClick={() => show(undefined, true)}>
            New key
          </button>
        )}
      </form>
      {mayDeleteAll && <PrefixDeletion key={prefix} client={client} prefix={prefix} onDeleted={onOwnWrite} />}
      <WatchStateIndicator liveness={changes.watchState} />
      <div class="columns">
        <div class="list">
          <KeyList
            tree={{ client, changes, ownWriteCount, withSizes: mayRead, selectedKey: place.key, linkTo }}
            listing={listing}
            prefix={prefix}
          />
        </div>
        <div class="pane">
          {paneContent && (
            <button type="button" class="plain back" onClick={() => show()}>
              ← All keys
            </button>
          )}
          {paneContent === undefined && listing.value?.items.length !== 0 && (
            <p class="hint nothing">Choose a key to see its value.</p>
          )}
          {paneContent === 'new' && <NewKeyForm client={client} onCreated={onCreated} />}
          {typeof paneContent === 'object' && (
            <KeyView
              key={`${namespace}/${paneContent.key}`}
              client={client}
              name={paneContent.key}
              isWatched={changes.watchState === 'live' && paneContent.key.startsWith(prefix)}
              changedAtMs={changes.changedAtMsByKey.get(paneContent.key)}
              may={(verb) => permissions.may(verb, namespace, paneContent.key)}
              onChange={onOwnWrite}
              onCreated={onCreated}
            />
          )}
          {typeof paneContent === 'object' && mayInspect(permissions, namespace, paneContent.key) && (
            <Replicas
              showsHashRings={permissions.mayOnCluster('monitor')}
              connection={connection}
              namespace={namespace}
              name={paneContent.key}
              otherRegions={regions.filter(({ name }) => name !== region)}
            />
          )}
        </div>
      </div>
    </div>
  );
}

function mayInspect(permissions: UserPermissions, namespace: string, key: string): boolean {
  return permissions.may('read', namespace, key) && permissions.may('monitor', namespace, key);
}

/** A strong namespace has no concurrent writes. */
function canConflict(namespace: NamespaceInfo | undefined): boolean {
  return namespace?.mode !== 'strong';
}
