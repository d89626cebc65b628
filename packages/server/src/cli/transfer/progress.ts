// The progress display of a transfer, that is, of `meridian import` or `meridian export`.

import { countText, durationText } from '@meridian/client/reports/figures';
import type { Dependencies, Output, SignalSource } from '../dependencies.ts';
import { printNotice } from '../output/print.ts';
import { createSignalSafeBar } from '../output/progress-bar.ts';

export interface TransferProgress {
  /** `done` is the completed amount, in the unit of the total. `rows` is the number of rows so far. */
  update(done: number, rows: number): void;
  /** Hides the progress while `write` prints lines, then shows it below them. */
  whileHidden<Result>(write: () => Result): Result;
  stop(): void;
}

/** For a transfer that prints its rows to the terminal. */
export const NO_PROGRESS: TransferProgress = { update: () => {}, whileHidden: (write) => write(), stop: () => {} };

const LINE_EVERY_MS = 5_000;

/**
 * Shows the progress of a transfer: a bar on a terminal, and otherwise a line every five seconds.
 * `label` is a word such as "import". `total` can be bytes or keys, and is `undefined` if the size is unknown.
 * `unit` names what the second argument of `update` counts.
 */
export function startProgress(
  { stderr, signals }: Pick<Dependencies, 'stderr' | 'signals'>,
  label: string,
  total: number | undefined,
  flags: { readonly json?: boolean } = {},
  unit = 'rows',
): TransferProgress {
  return stderr.isTTY ? startBar(stderr, signals, label, total, unit) : startLines(stderr, label, total, unit, flags);
}

function startBar(
  output: Output,
  signals: SignalSource,
  label: string,
  total: number | undefined,
  unit: string,
): TransferProgress {
  const startedMs = performance.now();
  const format =
    total === undefined
      ? `${label} {rows} ${unit} · {rate}/s · {elapsed}`
      : `${label} {bar} {percentage}% · {rows} ${unit} · {rate}/s · {left} left`;
  // `single` is the bar itself. `release` removes the signal handlers that `createSignalSafeBar` installed for it.
  const { single, release } = createSignalSafeBar(output, signals, format);
  const computeBarFields = (done: number, rows: number) => {
    const elapsedMs = performance.now() - startedMs;
    // At the end of the file the remaining time is unknown, because rows that were read still have to be written.
    const canEstimate = total !== undefined && done > 0 && done < total;
    const leftMs = canEstimate ? (elapsedMs * (total - done)) / done : null;
    return {
      rows: countText(rows),
      rate: countText((rows * 1_000) / Math.max(1, elapsedMs)),
      left: durationText(leftMs && Math.round(leftMs)),
      elapsed: durationText(Math.round(elapsedMs)),
    };
  };
  // Batches finish in any order. The bar must not move backwards when an earlier batch finishes late.
  let maxDone = 0;
  let barFields = computeBarFields(0, 0);
  const start = () => single.start(total ?? 1, total === undefined ? 0 : maxDone, barFields);
  start();
  return {
    update: (done, rows) => {
      maxDone = Math.max(maxDone, done);
      barFields = computeBarFields(maxDone, rows);
      single.update(total === undefined ? 0 : maxDone, barFields);
    },
    // `stop` clears the bar, so that `write` prints in its place.
    whileHidden: (write) => {
      single.stop();
      try {
        return write();
      } finally {
        start();
      }
    },
    stop: () => {
      release();
      single.stop();
    },
  };
}

function startLines(
  output: Output,
  label: string,
  total: number | undefined,
  unit: string,
  flags: { readonly json?: boolean },
): TransferProgress {
  const startedMs = performance.now();
  let lastPrintedMs = startedMs;
  let maxDone = 0;
  return {
    update: (done, rows) => {
      maxDone = Math.max(maxDone, done);
      const nowMs = performance.now();
      if (nowMs - lastPrintedMs < LINE_EVERY_MS) return;
      lastPrintedMs = nowMs;
      const percentText = total && maxDone < total ? ` (${Math.floor((maxDone * 100) / total)}%)` : '';
      const rate = countText((rows * 1_000) / (nowMs - startedMs));
      void printNotice(output, `${label} ${countText(rows)} ${unit}${percentText}, ${rate}/s`, flags);
    },
    whileHidden: (write) => write(),
    stop: () => {},
  };
}
