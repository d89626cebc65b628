import { isUtf8 } from 'node:buffer';
import { MeridianError } from '@meridian/core/base/errors';
import { checkKey } from '../../../admission/check-key.ts';

/** A key of the source, and why it cannot move, if it cannot. */
export interface ScannedKey {
  readonly name: Buffer;
  readonly obstacle: string | undefined;
}

export type Content =
  | { readonly type: 'string'; readonly bytes: Buffer }
  | { readonly type: 'hash'; readonly entries: readonly (readonly [name: Buffer, value: Buffer])[] }
  | { readonly type: 'set'; readonly members: readonly Buffer[] };

/** A whole key, as it was at one moment. */
export interface SourceItem {
  readonly name: Buffer;
  readonly content: Content;
  readonly expiresAtMs: number | null;
}

export interface SourcePage {
  /** Each part takes a bounded amount of memory. */
  readonly parts: AsyncIterable<readonly SourceItem[]> | readonly (readonly SourceItem[])[];
  /** Where to go on after this page. `undefined` after the last. */
  readonly next: string | undefined;
}

/** A running server of another store. It is only read. A key that exists all the time is in the pages at least once. */
export interface ServerSource {
  /** For messages, without a password. */
  readonly name: string;
  /** A place is valid only as long as this stays the same. */
  readonly identity: string;
  /** What the user should know before the data moves. It is complete after `scan`. */
  notes(): readonly string[];
  /** Goes through all keys without reading their values. */
  scan(): AsyncIterable<readonly ScannedKey[]>;
  /** Reads the keys that can move, from a place that an earlier page has named. */
  read(from: string | undefined): AsyncIterable<SourcePage>;
  /** Which of these sorted keys it has. `undefined` for a key outside of what is copied, such as that of another server of its cluster. */
  has(names: readonly Buffer[]): Promise<readonly (boolean | undefined)[]>;
  close(): void;
}

export interface ImportRules {
  /** It goes before each key. */
  readonly prefix: string;
  readonly valueBytesMax: number;
}

export function obstacleOfName(name: Buffer, { prefix }: ImportRules): string | undefined {
  if (!isUtf8(name)) return 'have a name that is not UTF-8';
  try {
    checkKey(prefix + name.toString());
    return undefined;
  } catch (error) {
    if (!(error instanceof MeridianError)) throw error;
    return 'have a name that is empty, too long or reserved';
  }
}
