import type { MeridianClient } from '@meridian/client/client';
import type { NamespaceSettings, RestoreCounts, RestoredRecord } from '@meridian/client/types';
import type { BackupKey, BackupNamespace } from '../backup/merged-rows.ts';
import { findNamespace } from './client.ts';
import { patiently } from './transfer/patience.ts';

const RECORDS_AT_ONCE = 500;
/** A request is sent once its values have this size. */
const BYTES_AT_ONCE = 1024 * 1024;
const REQUESTS_AT_ONCE = 8;
/** They take a minute. */
const ATTEMPTS_MAX = 16;

/** Repeats a request, so that a restore outlasts a restart of its node. It would have to begin anew. */
export const outlasting = <Answer>(request: () => Promise<Answer>): Promise<Answer> => patiently(request, ATTEMPTS_MAX);

/** Writes keys of a backup to the cluster. `into`: see `MeridianClient.restoreRecords`. `onSent` gets the number of keys that are done. */
export async function sendKeys(
  client: MeridianClient,
  into: string,
  keys: AsyncIterable<BackupKey>,
  replace: boolean,
  onSent: (keys: number) => void,
): Promise<RestoreCounts> {
  const sum = { written: 0, kept: 0, expired: 0 };
  const sending = new Set<Promise<void>>();
  let failure: { readonly error: unknown } | undefined;
  const send = (records: readonly RestoredRecord[]): void => {
    let tries = 0;
    const sent: Promise<void> = outlasting(() =>
      client.restoreRecords(into, records, { replace, repeated: tries++ > 0 }),
    )
      .then(({ written, kept, expired }) => {
        sum.written += written;
        sum.kept += kept;
        sum.expired += expired;
        onSent(sum.written + sum.kept + sum.expired);
      })
      .catch((error: unknown) => {
        failure ??= { error };
      })
      .finally(() => sending.delete(sent));
    sending.add(sent);
  };
  for await (const records of chunksOf(keys)) {
    while (sending.size >= REQUESTS_AT_ONCE) await Promise.race(sending);
    if (failure) break;
    send(records);
  }
  await Promise.all(sending);
  if (failure) throw failure.error;
  return sum;
}

async function* chunksOf(keys: AsyncIterable<BackupKey>): AsyncGenerator<readonly RestoredRecord[]> {
  let chunk: RestoredRecord[] = [];
  let bytes = 0;
  for await (const { key, values } of keys) {
    const sent = values.map(({ body, contentType, expiresAtMs }) => {
      const value = Buffer.from(body ?? []);
      bytes += value.length;
      return { body: value.toString('base64'), contentType, ...(expiresAtMs === null ? {} : { expiresAtMs }) };
    });
    chunk.push({ key, values: sent });
    if (chunk.length < RECORDS_AT_ONCE && bytes < BYTES_AT_ONCE) continue;
    yield chunk;
    chunk = [];
    bytes = 0;
  }
  if (chunk.length > 0) yield chunk;
}

/** The settings that a namespace had. If this cluster lacks one of its regions, it gets a replica in each region. */
export function settingsOf(
  { definition }: BackupNamespace,
  regions: ReadonlySet<string>,
): NamespaceSettings & { readonly formerGeneration: number } {
  const { mode, conflict, placement, defaultTtlSeconds, ledgerKeepSeconds, quotaBytes = null } = definition;
  const { localReads = [] } = definition;
  const readers = localReads === 'all' ? localReads : localReads.filter((region) => regions.has(region));
  const isHere = placement === 'all' || Object.keys(placement).every((region) => regions.has(region));
  return {
    mode,
    ...(mode === 'strong' ? {} : { conflict, ledger: { keepSeconds: ledgerKeepSeconds } }),
    placement: isHere ? placement : 'all',
    defaultTtl: defaultTtlSeconds,
    quotaBytes,
    ...(mode === 'strong' ? { localReads: readers.length > 0 ? readers : 'none' } : {}),
    formerGeneration: definition.lastGeneration ?? definition.generation,
  };
}

/** Puts a namespace that was filled in the place of the live one. Returns the id of that one, if there was one. */
export async function putInPlace(client: MeridianClient, name: string, id: string): Promise<string | undefined> {
  const replaced = await outlasting(() => findNamespace(client, name));
  await outlasting(() => client.restoreNamespace(name, id, { replace: true }));
  if (!replaced) return undefined;
  const dropped = (await outlasting(() => client.droppedNamespaces())).filter((one) => one.name === name);
  return dropped.sort((a, b) => a.droppedAt.localeCompare(b.droppedAt)).at(-1)?.id;
}
