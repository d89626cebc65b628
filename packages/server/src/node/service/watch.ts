import type { ResetReason } from '@meridian/core/replication/watch/checkpoint';
import type { WatchScope } from '@meridian/core/replication/watch/scope';
import type { KeyReadResult, SeenValue } from './key-values.ts';
import { type PermissionRules, type RequiredPermission, toReadKey } from './permissions.ts';
import type { RequestOptions } from './request.ts';

export interface WatchService {
  /**
   * Sends the state of some keys to `sink`, and then their changes, until the watch is closed or fails. Events may come before this resolves.
   * @throws INVALID_CURSOR, NAMESPACE_NOT_FOUND, REPLICA_UNAVAILABLE, and RATE_LIMITED if the node has too many watchers
   */
  open(namespace: string, asked: WatchRequest, sink: WatchSink, options: RequestOptions): Promise<Watch>;
  /** Reads a key again and again, until the answer is news to the client or its time is over. Returns the newest answer. */
  readWhenChanged(namespace: string, key: string, waiting: ReadWait, options: RequestOptions): Promise<LongPollResult>;
}

export interface WatchRequest {
  readonly scope: WatchScope;
  /** Where to go on. `now` skips the state. */
  readonly cursor?: string | undefined;
  readonly withValues: boolean;
  readonly progressMs: number;
  /** The client looks for a better node than its present one. The watch is refused unless this node's `reach` is higher. */
  readonly reachAbove?: number | undefined;
}

export interface Watch {
  close(): void;
}

/** What can check the rights of a client. */
export interface PermissionCheck {
  checkAhead(wanted: RequiredPermission, caller: RequestOptions): void;
}

/**
 * Identifies a client again, because connections outlive tokens. Returns the same object for as long as its rights are the same.
 * @throws UNAUTHENTICATED
 */
export type Reidentify = () => PermissionCheck | Promise<PermissionCheck>;

/** The connection of a watcher. The node never queues events for it: if it has no room, the node reads them again later. */
export interface WatchSink {
  readonly reidentify: Reidentify;
  hasRoom(): boolean;
  /** Calls `then` once, when the connection has room again. */
  onRoom(then: () => void): void;
  /** `cursor` covers these events and all earlier ones. The same event objects go to all watchers, so their encoding can be shared. */
  send(events: readonly WatchEvent[], cursor: string | undefined): void;
  /** The watch has ended. It can go on from its last cursor, if the error allows a retry. */
  fail(error: unknown): void;
}

export interface ReadWait {
  readonly waitMs: number;
  /** The tags of the versions that the client has. An older answer is never news. */
  readonly tags?: readonly string[] | undefined;
  readonly isNews: (result: KeyReadResult) => boolean;
  readonly reidentify: Reidentify;
  /** Resolves if the wait must end early, because the client has left or the node stops. */
  readonly ended: Promise<void>;
}

export interface LongPollResult extends KeyReadResult {
  /** The replica has not caught up with one of the client's `tags`. The client must not get these values. */
  readonly isBehind?: true;
}

export interface Freshness {
  /** The watcher has every write that any region had acknowledged this long ago. `null` if that is unknown. */
  readonly stalenessMs: number | null;
  /** The time since the first event of this connection. It shows a client how long an event was on its way. */
  readonly elapsedMs: number;
  /** The share of the namespace's replicas that the node reaches, if that is less than 1. */
  readonly reach?: number;
}

interface KeyEventBase {
  readonly key: string;
  readonly context: string;
  /** The context for a client that may only list the key. */
  readonly bareContext: string;
  /** Only strong namespaces have one. */
  readonly version: number | undefined;
}

export type KeyEvent =
  | (KeyEventBase & { readonly type: 'put'; readonly values: readonly SeenValue[] })
  | (KeyEventBase & { readonly type: 'delete'; readonly isExpired: boolean });

export type WatchEvent =
  | KeyEvent
  /** The whole state follows. Keys that it does not name are gone. */
  | { readonly type: 'reset'; readonly reason: ResetReason }
  /** The watcher has caught up. */
  | (Freshness & { readonly type: 'ready' })
  /** Other stores are read from now on, so changes may come again, and older ones too. */
  | { readonly type: 'moved' }
  | (Freshness & { readonly type: 'progress' });

/** The rights that a watch needs, at its start and before each batch of events. */
export function permissionsToWatch(
  namespace: string,
  { scope, withValues }: Pick<WatchRequest, 'scope' | 'withValues'>,
): readonly RequiredPermission[] {
  if (!scope.isPrefix) return [{ verb: 'read', namespace, key: scope.text }];
  const verbs = withValues ? (['list', 'read'] as const) : (['list'] as const);
  return verbs.map((verb) => ({ verb, namespace, prefix: scope.text }));
}

export const WATCH_PERMISSIONS: PermissionRules<WatchService> = {
  open: {
    check: (guard, caller, namespace: string, asked: WatchRequest) => {
      for (const wanted of permissionsToWatch(namespace, asked)) guard.check(wanted, caller);
    },
  },
  readWhenChanged: toReadKey,
};
