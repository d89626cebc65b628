import { type Mutation, scenario, seeds } from './mutation.ts';

/** Bugs in watching. */
export const WATCH_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'cursor-before-its-events': {
    rule: 'a cursor is sent after the events that it covers',
    edits: [
      {
        file: 'packages/server/src/node/watch/watcher.ts',
        find: 'at === entries.length ? end : checkpointBefore?.(entries[at] as PageEntry)',
        replacement: 'end',
      },
    ],
    foundBy: seeds('watch+usual-faults+plain'),
  },
  'walk-skips-changes': {
    rule: 'what changes during a walk is sent',
    edits: [
      {
        file: 'packages/server/src/node/watch/source-rows.ts',
        find: '[...written.rows, ...expired.rows,',
        replacement: '[...(from.initialScanFrom === null ? written.rows : []), ...expired.rows,',
      },
    ],
    foundBy: seeds('watch+usual-faults+plain'),
  },
  'walk-without-deletes': {
    rule: 'a walk has the deleted keys too',
    edits: [
      {
        file: 'packages/server/src/node/watch/source-rows.ts',
        find: '.map((row) => listed(EXISTING, row))',
        replacement: '.filter((row) => hiddenFromReadsAtMs(row.record) !== 0).map((row) => listed(EXISTING, row))',
      },
    ],
    foundBy: seeds('watch+usual-faults+plain'),
  },
  'reset-keeps-cursor': {
    rule: 'a reset replaces the cursor',
    edits: [
      {
        file: 'packages/server/src/node/watch/catch-up.ts',
        find: 'reason: why }, progress.checkpoint)',
        replacement: "reason: why }, why === 'start' ? progress.checkpoint : undefined)",
      },
    ],
    foundBy: scenario('watch-gaps', 'connectionBreaksRightAfterReset'),
  },
  'removed-deletes-go-unnoticed': {
    rule: 'a watcher that has missed a removed delete is reset',
    edits: [
      {
        file: 'packages/server/src/node/watch/source.ts',
        find: "if (upTo > from.sequence) return 'removed';",
        replacement: '',
      },
    ],
    foundBy: seeds('watch+long-splits+plain'),
  },
  'removed-expiries-go-unnoticed': {
    rule: 'a watcher that has missed a removed expiry is reset',
    edits: [
      {
        file: 'packages/server/src/node/watch/source.ts',
        find: 'expiredUpToMs >= from.timeMs &&',
        replacement: 'expiredUpToMs < 0 &&',
      },
    ],
    foundBy: scenario('watch-gaps', 'valueExpiresWhileWatcherIsAway'),
  },
  'expiry-is-no-event': {
    rule: 'expired rows are sent',
    edits: [
      {
        file: 'packages/server/src/node/watch/source-rows.ts',
        find: ' hiddenFromReadsAtMs(row.record) ? listed',
        replacement: ' hiddenFromReadsAtMs(row.record) === -1 ? listed',
      },
    ],
    foundBy: seeds('watch+usual-faults+plain'),
  },
  'watch-shows-accepted': {
    rule: 'watchers get only values that are known to be chosen',
    edits: [
      {
        file: 'packages/server/src/node/watch/pages.ts',
        find: '&& decodeRowAsRecord(bytes);',
        replacement:
          '&& (isRegisterBytes(bytes) ? proposalAsRecord(decodeRegister(bytes).accepted) : decodeRowAsRecord(bytes));',
      },
      {
        file: 'packages/server/src/node/watch/pages.ts',
        find: 'import { decodeRowAsRecord }',
        replacement:
          "import { proposalAsRecord } from '@meridian/core/consensus/paxos/register';\nimport { decodeRegister, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';\nimport { decodeRowAsRecord }",
      },
    ],
    foundBy: seeds('watch+usual-faults+plain'),
  },
  'watermark-is-not-fresh': {
    rule: 'reported sequences count once the store has all writes of a later time',
    edits: [
      {
        file: 'packages/server/src/node/watch/watermarks.ts',
        find: 'atMs + marginMs < freshAtMs',
        replacement: 'atMs + marginMs < nowMs',
      },
    ],
    foundBy: scenario('watch-watermarks', 'watcherLeavesLaggingSource'),
  },
  'watermark-of-any-page': {
    rule: 'only a complete page vouches for a watermark',
    edits: [
      {
        file: 'packages/server/src/node/watch/progress.ts',
        find: 'if (!page.isComplete) return progress;',
        replacement: '',
      },
    ],
    foundBy: seeds('watch+calm+plain'),
  },
  'watermark-of-one-source': {
    rule: 'the lowest entries of all sources count',
    edits: [
      {
        file: 'packages/core/src/replication/watch/checkpoint.ts',
        find: 'const lowest = Math.min(',
        replacement: 'const lowest = Math.max(',
      },
    ],
    foundBy: scenario('watch-watermarks', 'watcherLeavesRegionWithOneLaggingStore'),
  },
  'watermark-before-comparison': {
    rule: 'the watermark stands still while a comparison is pending',
    edits: [
      {
        file: 'packages/server/src/node/watch/watermarks.ts',
        find: 'records || (isStrong && registers)',
        replacement: 'isStrong && registers',
      },
    ],
    foundBy: scenario('watch-watermarks', 'watcherLeavesSourceBeforeComparison'),
  },
  'watermark-without-margin': {
    rule: 'the watermark of registers waits until their flags are written',
    edits: [
      {
        file: 'packages/server/src/node/watch/watermarks.ts',
        find: 'isStrong ? CHOSEN_VALUE_DELAY_MS_MAX : 0',
        replacement: '0',
      },
    ],
    foundBy: seeds('watch-watermarks+plain'),
  },
  'late-flag-goes-unnoticed': {
    rule: 'a node says so if it cannot write flags in time',
    edits: [
      {
        file: 'packages/server/src/node/wiring/connect-components.ts',
        find: 'registers: strong.learner.isOverdue',
        replacement: 'registers: false',
      },
    ],
    foundBy: seeds('watch-watermarks+plain'),
  },
  'move-keeps-offsets': {
    rule: 'after a move, every source begins at the watermark',
    edits: [
      {
        file: 'packages/core/src/replication/watch/checkpoint.ts',
        find: 'sequence: watermark.sequences.get(id) as Sequence',
        replacement: 'sequence: offsets.get(id)?.sequence ?? (watermark.sequences.get(id) as Sequence)',
      },
    ],
    foundBy: scenario('watch-watermarks', 'sourceTakesOverKeysOfLaggingOne'),
  },
  'swapped-namespace-goes-unnoticed': {
    rule: 'another namespace under the same name causes a reset',
    edits: [
      {
        file: 'packages/core/src/replication/watch/checkpoint.ts',
        find: 'checkpoint.namespace !== view.namespace || ',
        replacement: '',
      },
    ],
    foundBy: seeds('watch+namespace-swaps+plain'),
  },
  'client-takes-older-events': {
    rule: 'the client drops events that are older than the last of their key',
    edits: [
      {
        file: 'packages/client/src/watch/event-order.ts',
        find: 'if (last && includes(last, now) &&',
        replacement: 'if (last === now &&',
      },
    ],
    foundBy: seeds('watch+usual-faults+plain'),
  },
  'client-keeps-versions-over-reset': {
    rule: 'a reset clears the versions that the client knows',
    edits: [
      { file: 'packages/client/src/watch/event-order.ts', find: '    this.#live = new Map();\n', replacement: '' },
    ],
    foundBy: seeds('watch+usual-faults+plain'),
  },
  'feed-is-joined-too-early': {
    rule: 'a feed goes back to the offsets of those who join',
    edits: [
      {
        file: 'packages/server/src/node/watch/feed.ts',
        find: 'from = sharedPageStart(from, offsetInSource(ownProgress as WatchProgress, source));',
        replacement: '',
      },
    ],
    foundBy: scenario('watch', 'joinsUnderWrites'),
  },
  'every-replica-is-a-source': {
    rule: 'each key has one source',
    edits: [
      {
        file: 'packages/server/src/node/watch/pages.ts',
        find: ' && view.sourceOf(key) === page.source',
        replacement: '',
      },
    ],
    foundBy: scenario('watch', 'twoReplicasInRegion'),
  },
  'shown-by-a-slow-clock': {
    rule: 'values are shown by the time of the cursor, if the clock is behind it',
    edits: [
      {
        file: 'packages/server/src/node/watch/pages.ts',
        find: 'Math.max(page.clockMs, (from?.timeMs ?? 0) - 1)',
        replacement: 'page.clockMs',
      },
      {
        file: 'packages/server/src/node/watch/feed.ts',
        find: 'return ttlEvaluatedAtMs < offsetInSource(',
        replacement: 'return -ttlEvaluatedAtMs > offsetInSource(',
      },
    ],
    foundBy: scenario('watch', 'moveToSlowClock'),
  },
  'lost-disk-goes-unnoticed': {
    rule: 'the new id of any store causes a reset',
    edits: [
      {
        file: 'packages/core/src/replication/watch/checkpoint.ts',
        find: "if (checkpoint.ids.some((id) => isLost(id, view) && heldItsKeys(id))) return reset('disk');",
        replacement: '',
      },
    ],
    foundBy: scenario('watch', 'writeOfLostDisk'),
  },
  'expiry-counts-as-repeat': {
    rule: 'an expiry is sent although it has the version of its value',
    edits: [{ file: 'packages/server/src/node/watch/feed.ts', find: ' && last.type === type', replacement: '' }],
    foundBy: scenario('watch', 'rewriteMeetsExpiry'),
  },
  'new-source-reviews-nothing': {
    rule: 'a new source learns when parts of keys expire',
    edits: [
      {
        file: 'packages/server/src/node/watch/catch-up.ts',
        find: 'watcher.expiriesKnownTo !== view.sourceProcesses &&',
        replacement: 'watcher.isClosed &&',
      },
    ],
    foundBy: scenario('watch', 'partExpiresAtNewSource'),
  },
  'forgotten-expiries-go-unnoticed': {
    rule: 'a watcher is reset before an expiry that its source has forgotten',
    edits: [
      {
        file: 'packages/server/src/node/watch/partial-expiries.ts',
        find: 'atMs >= fromMs && atMs < toMs',
        replacement: 'atMs === fromMs + toMs',
      },
    ],
    foundBy: scenario('watch', 'tooManyPartsExpire'),
  },
  'intents-count-as-shown': {
    rule: 'a key with an intent is not fresh',
    edits: [
      {
        file: 'packages/server/src/node/strong/strong.ts',
        find: 'yield* markerSweep.keysWithIntents();',
        replacement: '',
      },
    ],
    foundBy: scenario('watch', 'restartBehindTransaction'),
  },
  'busy-key-stays-in-doubt': {
    rule: 'a hot key gets fresher with each version that its row shows',
    edits: [
      {
        file: 'packages/server/src/node/watch/strong-watch-staleness.ts',
        find: 'keyAtLastScan && this.#reads < READS_MAX',
        replacement: 'keyAtLastScan && this.#reads < 0',
      },
    ],
    foundBy: scenario('watch', 'busyKeyIsFresh'),
  },
  'waiting-read-goes-back': {
    rule: 'a read that waits holds back what is older than its tag',
    edits: [
      { file: 'packages/server/src/node/watch/waiting-read.ts', find: 'waiting.knownEtags ?? []', replacement: '[]' },
    ],
    foundBy: scenario('watch', 'waitAtLaggingNode'),
  },
  'watcher-is-always-fresh': {
    rule: 'a watcher is only as fresh as its source',
    edits: [
      {
        file: 'packages/server/src/node/watch/pages.ts',
        find: 'page.waitedMs - page.stalenessMs',
        replacement: 'page.waitedMs',
      },
    ],
    foundBy: seeds('watch+calm+plain'),
  },
  'full-connection-skips-events': {
    rule: 'a watcher whose connection is full goes on at the first event that it has not got',
    edits: [
      {
        file: 'packages/server/src/node/watch/feed.ts',
        find: 'offsetBefore(firstUnsent, offsetInSource(startProgress, page.source), page.to)',
        replacement: 'page.to',
      },
    ],
    foundBy: seeds('watch+usual-faults+plain'),
  },
  'rights-are-checked-once': {
    rule: 'permissions are checked again before each batch',
    edits: [
      {
        file: 'packages/server/src/node/watch/watcher.ts',
        find: 'client !== this.#checked',
        replacement: 'this.#checked === undefined',
      },
    ],
    foundBy: seeds('watch+usual-faults+plain'),
  },
  'waiting-read-sleeps-on': {
    rule: 'a read that waits reads again once its watch is ready',
    edits: [
      {
        file: 'packages/server/src/node/watch/waiting-read.ts',
        find: "type === 'progress'",
        replacement: "type === 'progress' || type === 'ready'",
      },
    ],
    foundBy: scenario('watch-gaps', 'writeComesWhileReadBeginsToWait'),
  },
  'deleted-keys-are-not-kept': {
    rule: 'deleted keys stay long enough for a watcher that keeps up',
    edits: [
      {
        file: 'packages/server/src/node/gc/row-retention.ts',
        find: 'if (keepMs === 0) return false;',
        replacement: 'if (keepMs >= 0) return false;',
      },
    ],
    foundBy: seeds('watch+calm+plain'),
  },
  'change-outruns-watermarks': {
    rule: 'a layout change waits until watchers can move to an added store',
    edits: [
      {
        file: 'packages/server/src/node/layout/layout.ts',
        find: '!collaborators.awaitsWatermark()',
        replacement: 'true',
      },
    ],
    foundBy: scenario('watch-layout-changes', 'strongWatcherOutlastsAddedStore'),
  },
  'change-overlooks-watchers-of-sharing-node': {
    rule: 'a layout change waits for the watchers at all nodes of a shared store',
    edits: [
      {
        file: 'packages/server/src/node/watch/awaited-watermarks.ts',
        find: ' || peers.nodesSharingOwnStore().length > 0',
        replacement: '',
      },
    ],
    foundBy: scenario('watch-layout-changes', 'strongWatcherOfSharedStoreOutlastsAddedStore'),
  },
  'change-awaits-watermarks-forever': {
    rule: 'a layout change waits for watermarks only for a limited time',
    edits: [
      {
        file: 'packages/server/src/node/layout/layout.ts',
        find: 'timer.elapsedMsIn(epoch) >= WATERMARK_WAIT_MS_MAX',
        replacement: 'false',
      },
    ],
    foundBy: scenario('watch-layout-changes', 'changeGoesOnWithoutWatermark'),
  },
  'change-awaits-unneeded-watermarks': {
    rule: 'a layout change does not wait for the watermarks of namespaces that nobody watches',
    edits: [
      {
        file: 'packages/server/src/node/watch/awaited-watermarks.ts',
        find: 'mayBeWatched(namespace.id) && ',
        replacement: '',
      },
    ],
    foundBy: scenario('watch-layout-changes', 'changeWaitsOnlyForWatchedNamespaces'),
  },
};
