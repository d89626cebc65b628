import { EventOrder } from '@meridian/client/watch/event-order';
import { SentEvents } from '@meridian/client/watch/sent-events';
import { ByteReader } from '@meridian/core/base/bytes';
import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { readVector } from '@meridian/core/record/causality/vector-codec';
import { descends, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { renderWatchEvent } from '@meridian/server/http/response/event-text';
import type { KeyEvent, WatchEvent } from '@meridian/server/node/service/watch';
import { payloadOf } from '../../../../packages/client/src/requests/session.ts';
import { remembered } from '../../cluster/decoded.ts';
import { InvariantBroken } from '../../cluster/invariant-broken.ts';

/** The number of the invariant in docs/internals/testing.md. */
export const WATCH_INVARIANT = 15;

export function watchBroken(detail: string): InvariantBroken {
  return new InvariantBroken(WATCH_INVARIANT, detail);
}

/** The version of a strong key, as a vector that can be compared like any other. */
export function vectorOfVersion(version: number): VersionVector {
  return new Map([['version' as StoreId, version as Sequence]]);
}

export const versionOf = remembered(
  ({ version, context }: Pick<KeyEvent, 'version' | 'context'>): VersionVector =>
    version === undefined ? readVector(new ByteReader(payloadOf(context))) : vectorOfVersion(version),
);

function isOlder(one: KeyEvent, other: KeyEvent): boolean {
  return descends(versionOf(other), versionOf(one)) && !descends(versionOf(one), versionOf(other));
}

/** What two consumers make of one stream: a plain one that takes each event as it comes, and the TypeScript client. */
export class WatcherCopy {
  /** The last event of each key, also of deleted ones. */
  readonly plain = new Map<string, KeyEvent>();
  readonly ofClient = new Map<string, KeyEvent>();
  /** From a reset until `ready`: the keys that it has not named yet. */
  unnamed: Set<string> | undefined;
  hasMovedSinceReset = false;
  readonly #order: EventOrder;
  readonly #sinceMove = new Map<string, KeyEvent>();
  readonly #sinceReset = new Map<string, KeyEvent>();

  constructor(nowMs: () => number) {
    this.#order = new EventOrder(JSON.parse, undefined, nowMs);
  }

  /** `mayGoBack`: a database may have lost commits, and no node has noticed yet. */
  take(event: WatchEvent, mayGoBack: boolean): void {
    if (event.type === 'reset' || event.type === 'moved') {
      this.#sinceMove.clear();
      this.hasMovedSinceReset = event.type === 'moved';
    }
    if (event.type === 'reset') {
      this.unnamed = new Set(this.plain.keys());
      this.#sinceReset.clear();
    }
    if (event.type === 'ready') {
      for (const key of this.unnamed ?? []) this.plain.delete(key);
      this.unnamed = undefined;
    }
    if ('key' in event) {
      const before = this.#sinceMove.get(event.key);
      if (before && isOlder(event, before) && !mayGoBack) throw watchBroken(`${event.key} went back without a move`);
      this.#sinceMove.set(event.key, event);
      this.plain.set(event.key, event);
      this.unnamed?.delete(event.key);
    }
    this.#passToClient(event);
  }

  #passToClient(event: WatchEvent): void {
    const [sent] = new SentEvents().take(
      `${Buffer.from(renderWatchEvent(event, true) as string, 'latin1').toString()}\n`,
    );
    for (const { key, type } of this.#order.take(sent!)) {
      if (key === undefined) continue;
      if (type === 'delete') this.ofClient.delete(key);
      if (!('key' in event)) continue;
      const before = this.#sinceReset.get(key);
      if (before && isOlder(event, before)) throw watchBroken(`${key} went back in the client without a reset`);
      this.#sinceReset.set(key, event);
      if (type === 'put') this.ofClient.set(key, event);
    }
  }
}
