// The steps of a case, as plain data that can be played on any cluster.

/** What earlier responses have told a client. Tokens differ between clusters, so a step takes them from here. */
export interface Seen {
  /** When the step begins. The same on both clusters. */
  nowMs: number;
  /** By key, oldest first. */
  readonly contexts: Map<string, string[]>;
  /** By key, the context of the last response that was not a listing. */
  readonly returnedContexts: Map<string, string>;
  readonly siblingContexts: Map<string, string>;
  /** By key, in a strong namespace. */
  readonly versions: Map<string, number>;
  readonly sessions: string[];
  ticket?: string;
  cursor?: string;
  watchCursor?: string | undefined;
  /** The last id of a ledger entry, or of a prepared namespace. */
  id?: string;
  /** The records that `GET /replicate/changes` returned. */
  records: readonly object[];
}

/** A value that is known only when its step is played. */
export type Late<Value = unknown> = (seen: Seen) => Value;
export type Text = string | Late<string | undefined>;
export type Fields = Readonly<Record<string, Text | undefined>>;

export interface HttpRequest {
  readonly method: 'GET' | 'PUT' | 'POST' | 'PATCH' | 'DELETE';
  readonly path: string;
  readonly query?: Fields;
  readonly headers?: Fields;
  /** Sent as JSON. It may contain `Late` values. */
  readonly json?: object;
  readonly bytes?: Buffer;
}

/** Its words have one character per byte. */
export type RedisCommand = readonly Text[];

type Action =
  | { readonly kind: 'http'; readonly request: HttpRequest }
  /** Goes to the holder on both clusters, because only a store can list its changes. */
  | { readonly kind: 'export'; readonly request: HttpRequest }
  /** Opens a watch, and then writes the step's key. */
  | { readonly kind: 'watch'; readonly request: HttpRequest; readonly write: HttpRequest }
  | { readonly kind: 'redis'; readonly commands: readonly RedisCommand[] }
  /** Runs commands while another connection is subscribed. With `listensAtEntry`, that one goes to the node under test. */
  | {
      readonly kind: 'subscribed';
      readonly subscribe: RedisCommand;
      readonly commands: readonly RedisCommand[];
      readonly listensAtEntry: boolean;
    };

/** `key` decides which nodes get the step: one that holds it, and another. */
export type Step = Action & { readonly key: string };

export function nothingSeen(): Seen {
  const byKey = { contexts: new Map(), returnedContexts: new Map(), siblingContexts: new Map(), versions: new Map() };
  return { nowMs: 0, ...byKey, sessions: [], records: [] };
}

export function resolve<Value>(value: Value | Late<Value>, seen: Seen): Value {
  return typeof value === 'function' ? (value as Late<Value>)(seen) : value;
}

export function jsonOf(value: unknown, seen: Seen): string {
  return JSON.stringify(value, (_name, member: unknown) => resolve(member, seen));
}
