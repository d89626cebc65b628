import type { Mutation } from '../mutation.ts';
import { WATCH_SEEDS } from './seeds.ts';

const WATCH = 'packages/server/src/node/watch';
const CORE = 'packages/core/src/watch';
const CLIENT = 'packages/client/src/watch';

const seeds = (known: number) => ({
  firstSeed: WATCH_SEEDS + 1,
  seedsMax: WATCH_SEEDS + 200,
  knownSeed: WATCH_SEEDS + known,
});
/** Only the seeds with the same last digit, which chooses the faults. */
const alike = (known: number) => ({
  ...seeds(known),
  firstSeed: WATCH_SEEDS + (known % 10) + 1,
  seedsMax: WATCH_SEEDS + 1_000,
  step: 10,
});

const scene = (seed: number) => ({
  module: 'test/simulation/watch/scenes.ts',
  firstSeed: seed,
  seedsMax: seed,
  knownSeed: seed,
});

/** Bugs in watching. */
export const WATCH_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'cursor-before-its-events': {
    rule: 'a cursor is sent after the events that it covers',
    edits: [
      {
        file: `${WATCH}/watcher.ts`,
        find: 'at === entries.length ? end : before?.(entries[at] as Entry)',
        replacement: 'end',
      },
    ],
    ...seeds(1),
  },
  'walk-skips-changes': {
    rule: 'what changes during a walk is sent',
    edits: [
      {
        file: `${WATCH}/source-rows.ts`,
        find: '[...written.rows, ...expired.rows,',
        replacement: '[...(from.walkFrom === null ? written.rows : []), ...expired.rows,',
      },
    ],
    ...seeds(1),
  },
  'walk-without-deletes': {
    rule: 'a walk has the deleted keys too',
    edits: [
      {
        file: `${WATCH}/source-rows.ts`,
        find: '.map((row) => listed(EXISTING, row))',
        replacement: '.filter((row) => unseenFromMs(row.record) !== 0).map((row) => listed(EXISTING, row))',
      },
    ],
    ...seeds(1),
  },
  'reset-keeps-cursor': {
    rule: 'a reset replaces the cursor',
    edits: [
      {
        file: `${WATCH}/catch-up.ts`,
        find: 'reason: why }, reading.position)',
        replacement: "reason: why }, why === 'start' ? reading.position : undefined)",
      },
    ],
    ...seeds(13),
  },
  'removed-deletes-go-unnoticed': {
    rule: 'a watcher that has missed a removed delete is reset',
    edits: [{ file: `${WATCH}/source.ts`, find: "if (upTo > from.sequence) return 'removed';", replacement: '' }],
    ...seeds(6),
  },
  'removed-expiries-go-unnoticed': {
    rule: 'a watcher that has missed a removed expiry is reset',
    edits: [
      { file: `${WATCH}/source.ts`, find: 'expiredUpToMs >= from.timeMs &&', replacement: 'expiredUpToMs < 0 &&' },
    ],
    ...seeds(56),
  },
  'expiry-is-no-event': {
    rule: 'expired rows are sent',
    edits: [
      {
        file: `${WATCH}/source-rows.ts`,
        find: '(unseenFromMs(row.record) ? listed',
        replacement: '(unseenFromMs(row.record) === -1 ? listed',
      },
    ],
    ...seeds(1),
  },
  'watch-shows-accepted': {
    rule: 'watchers get only values that are known to be chosen',
    edits: [
      {
        file: `${WATCH}/pages.ts`,
        find: '&& decodeStored(bytes);',
        replacement:
          '&& (isRegisterBytes(bytes) ? registerRecord(decodeRegister(bytes).accepted) : decodeStored(bytes));',
      },
      {
        file: `${WATCH}/pages.ts`,
        find: 'import { watchResult }',
        replacement:
          "import { registerRecord } from '@meridian/core/coordination/paxos/register';\nimport { decodeRegister, isRegisterBytes } from '@meridian/core/wire/register-codec';\nimport { watchResult }",
      },
    ],
    ...seeds(2),
  },
  'cut-is-not-fresh': {
    rule: 'reported sequences count once the store has all writes of a later time',
    edits: [{ file: `${WATCH}/cuts.ts`, find: 'atMs + marginMs < freshAtMs', replacement: 'atMs + marginMs < nowMs' }],
    ...seeds(28),
  },
  'cut-of-any-page': {
    rule: 'only a complete page vouches for a cut',
    edits: [{ file: `${WATCH}/reading.ts`, find: 'if (!page.isComplete) return reading;', replacement: '' }],
    ...alike(20),
  },
  'cut-of-one-source': {
    rule: 'the lowest entries of all sources count',
    edits: [{ file: `${CORE}/position.ts`, find: 'const lowest = Math.min(', replacement: 'const lowest = Math.max(' }],
    ...seeds(16),
  },
  'cut-before-comparison': {
    rule: 'the cut stands still while a comparison is pending',
    edits: [
      { file: `${WATCH}/cuts.ts`, find: 'records || (isStrong && registers)', replacement: 'isStrong && registers' },
    ],
    ...alike(503),
  },
  'cut-without-margin': {
    rule: 'the cut of registers waits until their flags are written',
    edits: [{ file: `${WATCH}/cuts.ts`, find: 'isStrong ? UNFLAGGED_MS : 0', replacement: '0' }],
    ...alike(2),
  },
  'late-flag-goes-unnoticed': {
    rule: 'a node says so if it cannot write flags in time',
    edits: [{ file: `${WATCH}/cuts.ts`, find: 'records || (isStrong && registers)', replacement: 'records' }],
    ...alike(2),
  },
  'move-keeps-places': {
    rule: 'after a move, every source begins at the cut',
    edits: [
      {
        file: `${CORE}/position.ts`,
        find: 'sequence: cut.sequences.get(id) as Sequence',
        replacement: 'sequence: places.get(id)?.sequence ?? (cut.sequences.get(id) as Sequence)',
      },
    ],
    ...seeds(16),
  },
  'swapped-namespace-goes-unnoticed': {
    rule: 'another namespace under the same name causes a reset',
    edits: [{ file: `${CORE}/position.ts`, find: 'position.namespace !== view.namespace || ', replacement: '' }],
    ...alike(15),
  },
  'client-takes-older-events': {
    rule: 'the client drops events that are older than the last of their key',
    edits: [
      {
        file: `${CLIENT}/event-order.ts`,
        find: 'if (last && includes(last, now) &&',
        replacement: 'if (last === now &&',
      },
    ],
    ...seeds(2),
  },
  'client-keeps-versions-over-reset': {
    rule: 'a reset clears the versions that the client knows',
    edits: [{ file: `${CLIENT}/event-order.ts`, find: '    this.#live = new Map();\n', replacement: '' }],
    ...seeds(1),
  },
  'feed-is-joined-too-early': {
    rule: 'a feed goes back to the places of those who join',
    edits: [
      { file: `${WATCH}/feed.ts`, find: 'from = earlierOf(from, placeIn(own as Reading, source));', replacement: '' },
    ],
    ...scene(1),
  },
  'every-replica-is-a-source': {
    rule: 'each key has one source',
    edits: [{ file: `${WATCH}/pages.ts`, find: ' && view.sourceOf(key) === page.source', replacement: '' }],
    ...scene(2),
  },
  'shown-by-a-slow-clock': {
    rule: 'values are shown by the time of the cursor, if the clock is behind it',
    edits: [
      {
        file: `${WATCH}/pages.ts`,
        find: 'Math.max(page.clockMs, (from?.timeMs ?? 0) - 1)',
        replacement: 'page.clockMs',
      },
      { file: `${WATCH}/feed.ts`, find: 'return shownAtMs < placeIn(', replacement: 'return -shownAtMs > placeIn(' },
    ],
    ...scene(3),
  },
  'lost-disk-goes-unnoticed': {
    rule: 'the new id of any store causes a reset',
    edits: [
      {
        file: `${CORE}/position.ts`,
        find: "if (position.ids.some((id) => isLost(id, view))) return reset('disk');",
        replacement: '',
      },
    ],
    ...scene(4),
  },
  'expiry-counts-as-repeat': {
    rule: 'an expiry is sent although it has the version of its value',
    edits: [{ file: `${WATCH}/feed.ts`, find: ' && last.type === type', replacement: '' }],
    ...scene(5),
  },
  'new-source-reviews-nothing': {
    rule: 'a new source learns when parts of keys expire',
    edits: [
      { file: `${WATCH}/catch-up.ts`, find: 'watcher.knownTo !== view.servers &&', replacement: 'watcher.isOver &&' },
    ],
    ...scene(6),
  },
  'forgotten-expiries-go-unnoticed': {
    rule: 'a watcher is reset before an expiry that its source has forgotten',
    edits: [
      {
        file: `${WATCH}/partial-expiries.ts`,
        find: 'atMs >= fromMs && atMs < toMs',
        replacement: 'atMs === fromMs + toMs',
      },
    ],
    ...scene(7),
  },
  'intents-count-as-shown': {
    rule: 'a key with an intent is not fresh',
    edits: [{ file: `${WATCH}/unshown-values.ts`, find: 'traceSweep.keysWithIntents(), ', replacement: '' }],
    ...scene(10),
  },
  'busy-key-stays-in-doubt': {
    rule: 'a busy key gets fresher with each version that its row shows',
    edits: [
      {
        file: `${WATCH}/unshown-values.ts`,
        find: 'before && this.#reads < READS_MAX',
        replacement: 'before && this.#reads < 0',
      },
    ],
    ...scene(11),
  },
  'waiting-read-goes-back': {
    rule: 'a read that waits holds back what is older than its tag',
    edits: [{ file: `${WATCH}/waiting-read.ts`, find: 'waiting.tags ?? []', replacement: '[]' }],
    ...scene(13),
  },
  'watcher-is-always-fresh': {
    rule: 'a watcher is only as fresh as its source',
    edits: [{ file: `${WATCH}/pages.ts`, find: 'page.waitedMs - page.stalenessMs', replacement: 'page.waitedMs' }],
    ...alike(10),
  },
  'full-connection-skips-events': {
    rule: 'a watcher whose connection is full goes on at the first event that it has not got',
    edits: [
      {
        file: `${WATCH}/feed.ts`,
        find: 'placeBefore(left, placeIn(before, page.source), page.to)',
        replacement: 'page.to',
      },
    ],
    ...seeds(1),
  },
  'rights-are-checked-once': {
    rule: 'rights are checked again before each batch',
    edits: [
      { file: `${WATCH}/watcher.ts`, find: 'client !== this.#checked', replacement: 'this.#checked === undefined' },
    ],
    ...seeds(2),
  },
  'waiting-read-sleeps-on': {
    rule: 'a read that waits reads again once its watch is ready',
    edits: [
      {
        file: `${WATCH}/waiting-read.ts`,
        find: "type === 'progress'",
        replacement: "type === 'progress' || type === 'ready'",
      },
    ],
    ...alike(130),
  },
  'deleted-keys-are-not-kept': {
    rule: 'deleted keys stay long enough for a watcher that keeps up',
    edits: [
      {
        file: 'packages/server/src/node/removal/kept-rows.ts',
        find: 'if (keepMs === 0) return false;',
        replacement: 'if (keepMs >= 0) return false;',
      },
    ],
    ...alike(10),
  },
};
