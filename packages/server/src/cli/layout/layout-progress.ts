import type { LayoutChange } from '@meridian/client/api/types';
import { durationText } from '@meridian/client/reports/figures';
import { changeText, copiedShare, phaseText, waitingText } from '@meridian/client/reports/layout-change';
import type { Dependencies, Output, SignalSource } from '../dependencies.ts';
import { createSignalSafeBar } from '../output/progress-bar.ts';

export interface LayoutProgressDisplay {
  update(change: LayoutChange): void;
  stop(): void;
}

/**
 * The stores that a step is waiting for are shown only after this long, because every step briefly waits for all
 * stores.
 */
const STALLED_MS = 3_000;

/** Shows the progress of a layout change: a bar on a terminal, and otherwise one line per status change. */
export function startLayoutProgress(
  { stderr, signals }: Pick<Dependencies, 'stderr' | 'signals'>,
  now: () => number = () => performance.now(),
): LayoutProgressDisplay {
  const progress = stderr.isTTY ? barDisplay(stderr, signals) : lineDisplay(stderr);
  let step = 0;
  let stepStartedMs = now();
  return {
    update: (change) => {
      if (change.step !== step) stepStartedMs = now();
      step = change.step;
      progress.update(now() - stepStartedMs < STALLED_MS ? { ...change, waitingFor: [] } : change);
    },
    stop: () => progress.stop(),
  };
}

function barDisplay(output: Output, signals: SignalSource): LayoutProgressDisplay {
  const startedMs = performance.now();
  const { single, release } = createSignalSafeBar(output, signals, '{bar} {step}/{total} {text} · {elapsed}');
  let isStarted = false;
  return {
    update: (change) => {
      const waiting = waitingText(change);
      const done = change.step - 1 + (change.phase === 'copying' ? copiedShare(change) : 0);
      const payload = {
        step: change.step,
        // What the change is waiting for comes first, because a narrow terminal cuts off the end of the line.
        text: `${waiting && `${waiting} · `}${phaseText(change)}`,
        elapsed: durationText(Math.round(performance.now() - startedMs)),
      };
      if (isStarted) single.update(done, payload);
      else single.start(change.steps, done, payload);
      isStarted = true;
    },
    stop: () => {
      release();
      if (isStarted) single.stop();
    },
  };
}

function lineDisplay(output: Output): LayoutProgressDisplay {
  let last = '';
  return {
    update: (change) => {
      const text = changeText(change);
      if (text !== last) output.write(`${text}\n`);
      last = text;
    },
    stop: () => {},
  };
}
