// The service interface for watches and long polls, with their events and required permissions.

import type { ResetReason } from '@meridian/core/replication/watch/checkpoint';
import type { WatchScope } from '@meridian/core/replication/watch/scope';
import type { KeyReadResult, ReturnedValue } from './key-values.ts';
import { type PermissionRules, type RequiredPermission, requiresKeyRead } from './permissions.ts';
import type { RequestOptions } from './request.ts';

export interface WatchService {
  /**
   * Sends the current state of some keys to `sink`, and then their changes, until the watch is closed or
   * fails. Events may arrive before this resolves.
   * @throws INVALID_CURSOR, NAMESPACE_NOT_FOUND, REPLICA_UNAVAILABLE, and RATE_LIMITED if the node has too many watchers
   */
  open(namespace: string, request: WatchRequest, sink: WatchSink, options: RequestOptions): Promise<Watch>;
  /** A long poll: reads a key repeatedly, until the result is new to the client or the wait times out. Returns the latest result. */
  readWhenChanged(
    namespace: string,
    key: string,
    poll: LongPollOptions,
    options: RequestOptions,
  ): Promise<LongPollResult>;
}

export interface WatchRequest {
  /** The keys to watch: the key `scope.text`, or with `isPrefix`, all keys that start with that text. */
  readonly scope: WatchScope;
  /** The position to resume from, as given to `WatchSink.send`. The special value `'now'` skips the initial state. */
  readonly cursor?: string | undefined;
  readonly withValues: boolean;
  /** The interval between `progress` events. */
  readonly progressMs: number;
  /**
   * Set by a client that is looking for a better connected node than its current one. With 0.5, the watch is rejected
   * unless this node can reach more than half of the namespace's replicas.
   */
  readonly reachableFractionAbove?: number | undefined;
}

export interface Watch {
  close(): void;
}

/** Checks a client's permissions. */
export interface PermissionCheck {
  /** Throws if the client lacks the permission. The check runs ahead of the work that needs the permission. */
  checkAhead(permission: RequiredPermission, caller: RequestOptions): void;
}

/**
 * Authenticates a client again, because connections outlive tokens. Returns the same object as long as
 * the client's permissions are unchanged.
 * @throws UNAUTHENTICATED
 */
export type Reidentify = () => PermissionCheck | Promise<PermissionCheck>;

/** A watcher's connection. The node never queues events for it: under backpressure, the node reads the events again later. */
export interface WatchSink {
  readonly reidentify: Reidentify;
  hasRoom(): boolean;
  /** Calls `then` once, when the connection has room again. */
  onRoom(then: () => void): void;
  /** `cursor` covers these events and all earlier ones. The same event objects go to all watchers, so their encoding can be shared. */
  send(events: readonly WatchEvent[], cursor: string | undefined): void;
  /** Called when the watch has ended. The client can resume from its last cursor, if the error allows a retry. */
  fail(error: unknown): void;
}

/** How long a long poll waits, and what ends the wait. */
export interface LongPollOptions {
  readonly waitMs: number;
  /** The ETags of the versions that the client has. An older result never counts as new. */
  readonly knownEtags?: readonly string[] | undefined;
  /** Whether a result differs from what the client has, and so ends the wait. */
  readonly isNewToClient: (result: KeyReadResult) => boolean;
  readonly reidentify: Reidentify;
  /** Resolves if the wait must end early, because the client has disconnected or the node is stopping. */
  readonly ended: Promise<void>;
}

export interface LongPollResult extends KeyReadResult {
  /** Set if this result is older than one of the client's `knownEtags`. Its values must not be sent to the client. */
  readonly isBehind?: true;
}

/** How up to date a watcher is. Sent in the events `ready` and `progress`. */
export interface Freshness {
  /** The watcher has every write that any region had acknowledged this long ago. `null` if that is unknown. */
  readonly stalenessMs: number | null;
  /** The time since the first event of this connection. Lets a client calculate how long an event was in transit. */
  readonly elapsedMs: number;
  /** The fraction of the namespace's replicas that the node can reach, if that is less than 1. */
  readonly reach?: number;
}

interface KeyEventBase {
  readonly key: string;
  readonly context: string;
  /** The context for a client that may only list the key. Unlike `context`, it reveals no counter values. */
  readonly listOnlyContext: string;
  /** Only strong namespaces have versions. */
  readonly version: number | undefined;
}

export type KeyEvent =
  | (KeyEventBase & { readonly type: 'put'; readonly values: readonly ReturnedValue[] })
  | (KeyEventBase & { readonly type: 'delete'; readonly isExpired: boolean });

export type WatchEvent =
  | KeyEvent
  /** The full state follows. Keys that it does not include are gone. */
  | { readonly type: 'reset'; readonly reason: ResetReason }
  /** The watcher has caught up. */
  | (Freshness & { readonly type: 'ready' })
  /** The watch now reads its changes from other replicas than before, so it may repeat changes, even older ones. */
  | { readonly type: 'moved' }
  | (Freshness & { readonly type: 'progress' });

/** The permissions that a watch requires, at its start and before each batch of events. */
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
    check: (guard, caller, namespace: string, request: WatchRequest) => {
      for (const permission of permissionsToWatch(namespace, request)) guard.check(permission, caller);
    },
  },
  readWhenChanged: requiresKeyRead,
};
