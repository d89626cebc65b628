// The tree of keys and folders in the Keys view.

import type { MeridianClient } from '@meridian/client/client';
import { bytesText, countText } from '@meridian/client/reports/figures';
import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { PolledView } from '../polled-view.tsx';
import { findChildFolder, type TreeItem } from './branches.ts';
import type { WatchState } from './follow-changes.ts';
import { TimeLeft } from './ttl.tsx';
import type { Changes } from './use-changes.ts';
import { type Listing, useListing } from './use-listing.ts';

/** The state shared by all levels of the tree. */
interface Tree {
  readonly client: MeridianClient;
  /** The state of the watch, and the keys that it has just reported as changed, which are highlighted. */
  readonly changes: Changes;
  /** Counts the user's writes from this page. The lists reload when it increases, even without a watch. */
  readonly ownWriteCount: number;
  readonly withSizes: boolean;
  readonly selectedKey: string | undefined;
  readonly linkTo: (key: string) => string;
}

interface KeyListProps {
  readonly tree: Tree;
  readonly listing: Listing;
  /** The prefix that was listed. */
  readonly prefix: string;
  /** Whether this list is the content of a folder. The folder's path is then omitted from the names. */
  readonly isInsideFolder?: boolean;
}

/** One level of the tree of keys. */
export function KeyList({
  tree,
  listing: { value, error, loadMore, refresh, isSearch },
  prefix,
  isInsideFolder,
}: KeyListProps): VNode {
  const ownChangesWhenListed = useRef(tree.ownWriteCount);
  useEffect(() => {
    if (ownChangesWhenListed.current !== tree.ownWriteCount) void refresh();
    ownChangesWhenListed.current = tree.ownWriteCount;
  }, [tree.ownWriteCount]);
  const { items = [], next } = value ?? {};
  const { changedAtMsByKey } = tree.changes;
  const changedFolders = new Set(
    [...changedAtMsByKey.keys()].filter((key) => key.startsWith(prefix)).map((key) => findChildFolder(key, prefix)),
  );
  const nameOf = (path: string): string => (isInsideFolder && path !== prefix ? path.slice(prefix.length) : path);
  return (
    <PolledView polled={{ value, error }} loading="Loading keys…">
      {items.length === 0 && next === undefined && <p class="hint">No matching keys.</p>}
      {next !== undefined && (isSearch || items.length === 0) && (
        <p class="warning">{countText(items.length)} found so far. Not all keys have been searched.</p>
      )}
      <ul>
        {items.map((branch) =>
          branch.folderSize ? (
            <Folder
              key={`folder ${branch.path}`}
              tree={tree}
              item={branch}
              name={nameOf(branch.path)}
              isChanged={changedFolders.has(branch.path)}
              isAlone={items.length === 1}
            />
          ) : (
            <li key={`key ${branch.path}`}>
              <a
                class={changedAtMsByKey.has(branch.path) ? 'row changed' : 'row'}
                href={tree.linkTo(branch.path)}
                aria-label={`${branch.path}${branch.conflict ? ' conflict' : ''}`}
                aria-current={branch.path === tree.selectedKey}
              >
                <bdi>{nameOf(branch.path)}</bdi>
                {branch.conflict && <span class="badge warn">conflict</span>}
                {branch.expiresAt && <TimeLeft expiresAt={branch.expiresAt} />}
                {branch.bytes !== undefined && <span class="count whole">{bytesText(branch.bytes)}</span>}
              </a>
            </li>
          ),
        )}
      </ul>
      {next !== undefined && (
        <button type="button" class="plain" onClick={() => void loadMore()}>
          {isSearch ? 'Search further' : 'Load more'}
        </button>
      )}
    </PolledView>
  );
}

interface FolderProps {
  readonly tree: Tree;
  readonly item: TreeItem;
  readonly name: string;
  readonly isChanged: boolean;
  /** Whether the folder is the only item on its level. It then starts expanded. */
  readonly isAlone: boolean;
}

function Folder({ tree, item: { path, folderSize, conflict }, name, isChanged, isAlone }: FolderProps): VNode {
  const hasSelected = tree.selectedKey?.startsWith(path) ?? false;
  const [isOpen, setIsOpen] = useState(hasSelected || isAlone);
  useEffect(() => {
    if (hasSelected) setIsOpen(true);
  }, [tree.selectedKey]);
  return (
    <li>
      <button
        type="button"
        class={isChanged && !isOpen ? 'row changed' : 'row'}
        aria-label={path}
        aria-expanded={isOpen}
        onClick={() => setIsOpen(!isOpen)}
      >
        <bdi>{name}</bdi>
        {conflict && !isOpen && <span class="badge warn">conflict</span>}
        <span class="count">
          {countText(folderSize?.count)}
          {!folderSize?.isExact && '+'}
        </span>
      </button>
      {isOpen && <FolderContents tree={tree} path={path} />}
    </li>
  );
}

function FolderContents({ tree, path }: { readonly tree: Tree; readonly path: string }): VNode {
  const listing = useListing(tree.client, { prefix: path, withSizes: tree.withSizes }, tree.changes);
  return (
    <div class="inside">
      <KeyList tree={tree} listing={listing} prefix={path} isInsideFolder={true} />
    </div>
  );
}

const LIVENESS_TEXTS: Readonly<Record<WatchState, string>> = {
  connecting: 'Connecting…',
  live: 'Live',
  behind: 'Not live: changes from other nodes are not arriving in time, so keys and values may be out of date',
  flooded: 'Too many changes for live updates: the list refreshes every few seconds',
  unavailable: 'Not live: the list refreshes every few seconds',
};

export function WatchStateIndicator({ liveness }: { readonly liveness: WatchState }): VNode {
  return (
    <p class="hint" role="status">
      <span class={liveness === 'live' ? 'dot' : liveness === 'behind' ? 'dot partly' : 'dot idle'} />
      {LIVENESS_TEXTS[liveness]}
    </p>
  );
}
