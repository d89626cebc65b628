// Defines the flags of `meridian namespace create`, one per namespace setting, and converts them to API values.

import type { NamespaceSettings } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import type { ApiName } from '@meridian/core/cluster/placement/namespace-settings';
import { InvalidArgumentError, Option } from 'commander';
import { bytes } from '../../config/setting-kinds.ts';
import { localReadsOf, parsePlacementFlag, parseResidencyFlag } from '../input/placement.ts';
import { parseDurationSeconds } from '../input/ttl.ts';

const SIZE = bytes(1, Number.MAX_SAFE_INTEGER);

interface SettingFlag<Value> {
  readonly option: Option;
  /** The option that turns the setting off. */
  readonly opposite?: Option;
  /** Converts the parsed option into the setting's API value, if the two differ. */
  readonly toSetting?: (parsed: never, client: MeridianClient) => Value | Promise<Value>;
}

/** The flag for each setting, in help order. A setting that the client's type lacks causes a compile error here. */
const FLAGS: { readonly [Name in ApiName | 'databaseOf']: SettingFlag<NamespaceSettings[Name]> } = {
  mode: {
    option: new Option('--mode <MODE>', 'the consistency mode: eventual, or strong (consensus on each key)').choices([
      'eventual',
      'strong',
    ]),
  },
  conflict: {
    option: new Option(
      '--conflict <RULE>',
      'after concurrent writes, keep all values (siblings) or only the last one (lww)',
    ).choices(['siblings', 'lww']),
  },
  placement: {
    option: new Option(
      '--placement <REGIONS>',
      'replicas in each region, such as us-east=1,eu-central=2, or all for one in each',
    ).argParser(parsePlacementFlag),
  },
  residency: {
    option: new Option(
      '--residency <REGIONS>',
      'the only regions that may store its data, in replicas, backups and caches, such as eu-central,eu-west',
    ).argParser(parseResidencyFlag),
    opposite: new Option('--no-residency', 'remove the residency'),
    toSetting: (regions: readonly string[] | false) => regions || null,
  },
  partitionBy: {
    option: new Option(
      '--partition-by <PART>',
      'which keys share a store in each region: keys with the same {tag} (tag, the default), all keys (namespace), or none (key). Cannot be changed later',
    ).choices(['tag', 'namespace', 'key']),
  },
  defaultTtl: {
    option: new Option(
      '--default-ttl <SECONDS>',
      'the TTL of values written without a TTL: seconds, or 5m, 12h, 7d; null for never',
    ).argParser(ttl),
    toSetting: numberOrNull,
  },
  ledger: {
    option: new Option(
      '--ledger-keep <SECONDS>',
      'how long values that lost a last-writer-wins conflict stay readable: seconds, or 12h, 7d',
    ).argParser(parseDurationSeconds),
    toSetting: (keepSeconds: number) => ({ keepSeconds }),
  },
  keepDeletedSeconds: {
    option: new Option(
      '--keep-deleted <SECONDS>',
      'how long deleted and expired keys are retained for disconnected watchers: seconds, or 10m, 1d (default: 30)',
    ).argParser((text) => (text === '0' ? 0 : parseDurationSeconds(text))),
  },
  quotaBytes: {
    option: new Option(
      '--quota <SIZE>',
      'reject writes beyond this total size of keys and values, before replication: bytes, KiB, MiB or GiB; null for no quota',
    ).argParser(quota),
    toSetting: numberOrNull,
  },
  localReads: {
    option: new Option(
      '--local-reads <REGIONS>',
      'in strong mode, the regions that read locally under a lease: all, none, us-east,eu-central, or home for the region that last wrote each key. Writes wait for these regions',
    ),
    toSetting: parseLocalReadsFlag,
  },
  atomicOnly: {
    option: new Option(
      '--atomic-only',
      'reject also those Redis reads and deletes, such as MGET and DEL, that cannot be atomic',
    ),
    opposite: new Option(
      '--no-atomic-only',
      'let a Redis MULTI, MSET or RENAME run in parts if it cannot be atomic, as for a cache',
    ),
  },
  databaseOf: {
    option: new Option(
      '--database-of <NAME>',
      'make NAME-1 to NAME-15 a numbered Redis database of NAME, whose placement, residency and drop it then follows',
    ),
    opposite: new Option('--no-database-of', 'declare that it is no Redis database, despite its name'),
    toSetting: (owner: string | false) => (owner === false ? null : owner),
  },
};

export const SETTING_OPTIONS = Object.values(FLAGS).flatMap(({ option, opposite }) =>
  opposite ? [option, opposite] : [option],
);

/** The namespace settings specified by a command's parsed flags. */
export async function parseNamespaceSettings(flags: object, client: MeridianClient): Promise<NamespaceSettings> {
  const settings: Record<string, unknown> = {};
  for (const [name, { option, toSetting }] of Object.entries(FLAGS)) {
    const parsed: unknown = Reflect.get(flags, option.attributeName());
    if (parsed !== undefined) settings[name] = toSetting ? await toSetting(parsed as never, client) : parsed;
  }
  return settings;
}

/**
 * Parses `--local-reads`. `home` normally means the region that last wrote each key. But if the cluster has a region
 * named `home`, it means that region.
 */
async function parseLocalReadsFlag(text: string, client: MeridianClient): Promise<ReturnType<typeof localReadsOf>> {
  const layout = text === 'home' ? await client.layout().catch(() => undefined) : undefined;
  return layout?.regions.some(({ name }) => name === text) ? [text] : localReadsOf(text);
}

function numberOrNull(parsed: number | 'null'): number | null {
  return parsed === 'null' ? null : parsed;
}

/** `null` stays a string, because commander treats a parsed `null` as a missing value. */
function ttl(text: string): number | 'null' {
  return text === 'null' ? text : parseDurationSeconds(text);
}

function quota(text: string): number | 'null' {
  const size = text === 'null' ? text : SIZE.parse(text);
  if (size === undefined) throw new InvalidArgumentError('Expected a size such as 500MiB or 20GiB, or null.');
  return size;
}
