import type { RestoreCounts, RestoredRecord } from '@meridian/client/api/types';
import { encodeRegisterValue } from '@meridian/core/consensus/codec/register-codec';
import { sendChunks } from '../../bulk/send-chunks.ts';
import { sendSplittingIfTooLarge } from '../../bulk/split-if-too-large.ts';
import type { BackupKey } from '../merge/merged-rows.ts';

const CHUNK_RECORDS_MAX = 500;
/** A chunk is complete as soon as its values have reached this size. */
const CHUNK_BYTES = 1024 * 1024;
const CHUNKS_IN_FLIGHT_MAX = 8;

/**
 * Groups keys into chunks, and has `write` send several chunks concurrently. `onSent` gets the number
 * of keys that are done so far. Returns the sum of the counts in the responses.
 * @throws the first error of `write`, once no chunk is in flight
 */
export async function sendKeys(
  keys: AsyncIterable<BackupKey>,
  write: (records: readonly RestoredRecord[]) => Promise<RestoreCounts>,
  onSent: (keys: number) => void,
): Promise<RestoreCounts> {
  // `kept` counts the keys that already had a value, and were left unchanged. `postponed` counts the keys that were
  // skipped because they include partial updates that have not reached the node yet, and would be applied twice.
  const sum = { written: 0, kept: 0, expired: 0 };
  let postponed = 0;
  const keptKeys: string[] = [];
  const chunks = chunksOf(keys);
  const failure = await sendChunks(chunks, {
    async send(records) {
      for (const counts of await sendSplittingIfTooLarge(records, async (part) => [await write(part)])) {
        postponed += counts.postponed ?? 0;
        keptKeys.push(...(counts.keptKeys ?? []));
        sum.written += counts.written;
        sum.kept += counts.kept;
        sum.expired += counts.expired;
      }
      onSent(sum.written + sum.kept + sum.expired + postponed);
    },
    inFlightMax: () => CHUNKS_IN_FLIGHT_MAX,
    // Each key comes only once, so the order of the chunks does not matter.
    mustFollow: () => false,
  });
  await chunks.return();
  if (failure) throw failure.error;
  return { ...sum, ...(postponed > 0 && { postponed }), ...(keptKeys.length > 0 && { keptKeys }) };
}

async function* chunksOf(keys: AsyncIterable<BackupKey>): AsyncGenerator<readonly RestoredRecord[], void, void> {
  let chunk: RestoredRecord[] = [];
  let bytes = 0;
  const countAndEncode = (part: Uint8Array): string => {
    bytes += part.length;
    return Buffer.from(part).toString('base64');
  };
  for await (const { key, values, past, includes } of keys) {
    const encodedValues = values.map(({ body, contentType, expiresAtMs }) => ({
      body: countAndEncode(body ?? new Uint8Array()),
      contentType,
      ...(expiresAtMs === null ? {} : { expiresAtMs }),
    }));
    // `past` is a strong key's memory of earlier requests. `includes` is the version vector of the partial (CRDT)
    // updates that an eventual key's values already contain.
    chunk.push({
      key,
      values: encodedValues,
      ...(past && { past: countAndEncode(encodeRegisterValue(past)) }),
      ...(includes && { includes: Object.fromEntries(includes) }),
    });
    if (chunk.length < CHUNK_RECORDS_MAX && bytes < CHUNK_BYTES) continue;
    yield chunk;
    chunk = [];
    bytes = 0;
  }
  if (chunk.length > 0) yield chunk;
}
