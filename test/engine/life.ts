/** The process that `run.ts` starts. It opens the store, checks all of it, and uses it until its input ends or it is killed. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RecordKey, Sequence, StoreName } from '@meridian/core/base/ids';
import { PROTOCOL_VERSION } from '@meridian/core/protocol/protocol';
import { openEmbeddedStore } from '@meridian/server/adapters/leveldb/open-store';
import { VerifiedTables } from '@meridian/server/adapters/leveldb/verified/verified-tables';
import { SeededRandom } from '../simulation/ports/seeded-random.ts';
import { BEYOND, CheckedStore, FIRST, WHOLE } from './checked-store.ts';
import { KEYS } from './model.ts';

const MEBIBYTE = 1024 * 1024;
const [path = '', ...numbers] = process.argv.slice(2);
const [seed = 0, acknowledged = 0] = numbers.map(Number);
const random = new SeededRandom(seed + acknowledged);

const store = await openEmbeddedStore({
  path,
  storeName: 'us-1' as StoreName,
  random,
  limits: { rowsMax: 1_000, segmentBytes: 2 * MEBIBYTE },
  // LevelDB makes no smaller tables. Without a cache of rows, lookups reach them.
  sizes: { bufferBytes: MEBIBYTE, fileBytes: MEBIBYTE, cacheBytes: MEBIBYTE, rowCacheBytes: 0 },
  onError: (error) => void Promise.reject(error),
});
const checked = new CheckedStore(store, seed);
assert(checked.acknowledged >= acknowledged, `only ${checked.acknowledged} of ${acknowledged} updates are left`);
await checked.checkAll();
// The rows of the first life have no checksums, like those of earlier releases.
if (acknowledged > 0) await store.requireVersion(PROTOCOL_VERSION);

let isOver = false;
process.stdin.resume().on('end', () => {
  isOver = true;
});
slowDownScans();
await Promise.all([
  ...[1, 2, 3, 4].map(() => repeat(0, update)),
  repeat(10, () => checked.get(random.pick(KEYS))),
  repeat(20, () => checked.scan(FIRST, BEYOND, { ...WHOLE, isReverse: random.chance(0.5) })),
  repeat(50, () => checked.scan(random.pick(KEYS), BEYOND, { ...somePage(), isReverse: random.chance(0.5) })),
  repeat(100, () => checked.changes(random.below(store.sequence) as Sequence, WHOLE)),
  repeat(100, backUp),
  repeat(100, async () => random.chance(0.01) && store.eraseRemoved?.()),
]);
await checked.checkAll();
await store.close();

async function repeat(pauseMsMax: number, step: () => Promise<unknown>): Promise<void> {
  for (; !isOver; await sleep(random.below(pauseMsMax))) await step();
}

async function update(): Promise<void> {
  await checked.update();
  process.stdout.write(`${checked.acknowledged}\n`);
}

function somePage() {
  return { rowsMax: 1 + random.below(100), bytesMax: 1 + random.below(2 * MEBIBYTE) };
}

/** Reads as a backup does: all rows by key, and then the stream of changes since it began. */
async function backUp(): Promise<void> {
  let after = store.sequence;
  for (let from: RecordKey | undefined = FIRST; from && !isOver;) {
    const { rows, isComplete } = await checked.scan(from, BEYOND, somePage());
    from = isComplete ? undefined : (`${rows.at(-1)?.key}\0` as RecordKey);
  }
  for (let isComplete = false; !isComplete && !isOver;)
    ({ upTo: after, isComplete } = await checked.changes(after, somePage()));
}

/** Lets some scans wait between two reads from LevelDB, as on a cold disk, so that flushes and compactions overtake them. */
function slowDownScans(): void {
  const checkScan = Reflect.get(VerifiedTables.prototype, 'checkScan');
  VerifiedTables.prototype.checkScan = async function (...call) {
    if (!isOver && random.chance(0.5)) await sleep(random.below(400));
    return checkScan.apply(this, call);
  };
}
