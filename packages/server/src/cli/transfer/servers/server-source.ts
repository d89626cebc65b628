// The interface through which `meridian import` reads another database. It is implemented for Redis and etcd.

import { isUtf8 } from 'node:buffer';
import { MeridianError } from '@meridian/core/base/errors';
import { checkKey } from '../../../admission/check-key.ts';

/** A key of the source, and the reason why it cannot be migrated, if any. */
export interface ScannedKey {
  readonly name: Buffer;
  /** Completes the message "Keys that ...", for example with "are lists". */
  readonly unsupportedReason: string | undefined;
}

export type SourceValue =
  | { readonly type: 'string'; readonly bytes: Buffer }
  | { readonly type: 'hash'; readonly entries: readonly (readonly [name: Buffer, value: Buffer])[] }
  | { readonly type: 'set'; readonly members: readonly Buffer[] };

/** A snapshot of one whole key. */
export interface SourceItem {
  readonly name: Buffer;
  readonly content: SourceValue;
  /** Null if the key never expires. */
  readonly expiresAtMs: number | null;
}

export interface SourcePage {
  /** Each part takes a bounded amount of memory. */
  readonly parts: AsyncIterable<readonly SourceItem[]> | readonly (readonly SourceItem[])[];
  /** The cursor from which to continue after this page. `undefined` after the last page. */
  readonly nextCursor: string | undefined;
}

/**
 * A running server of another database, used as a read-only import source. A key that exists
 * throughout the import appears in the pages at least once.
 */
export interface ServerSource {
  /** For messages, without a password. */
  readonly name: string;
  /** A cursor is valid only as long as this identity is unchanged. */
  readonly identity: string;
  /** Notices that the user should see before the migration. Complete only after `scan`. */
  notices(): readonly string[];
  /** Iterates over all keys without reading their values. */
  scan(): AsyncIterable<readonly ScannedKey[]>;
  /** Reads the keys that can be migrated, starting at a cursor from an earlier page. */
  read(from: string | undefined): AsyncIterable<SourcePage>;
  /**
   * Which of these sorted keys the source has. `undefined` for a key outside the copied range, such as a
   * key on another server of its cluster.
   */
  hasKeys(names: readonly Buffer[]): Promise<readonly (boolean | undefined)[]>;
  close(): void;
}

export interface ImportRules {
  /** Prepended to each key. */
  readonly prefix: string;
  readonly valueBytesMax: number;
}

/** Why a key with this name cannot be migrated, or `undefined` if Meridian accepts the name. */
export function keyNameProblem(name: Buffer, { prefix }: ImportRules): string | undefined {
  if (!isUtf8(name)) return 'have a name that is not UTF-8';
  try {
    checkKey(prefix + name.toString());
    return undefined;
  } catch (error) {
    if (!(error instanceof MeridianError)) throw error;
    return 'have a name that is empty, too long or reserved';
  }
}
