import { Presets, SingleBar } from 'cli-progress';
import type { Output, SignalSource } from '../dependencies.ts';
import { beforeSignalExit } from '../input/stop-signals.ts';

/** Creates a progress bar (`single`) that is stopped if a signal ends the process. `release` removes that handler. */
export function createSignalSafeBar(
  output: Output,
  signals: SignalSource,
  format: string,
): { readonly single: SingleBar; readonly release: () => void } {
  const single = createProgressBar(output, format);
  // Show the cursor again before the process ends.
  return { single, release: beforeSignalExit(signals, () => single.stop()) };
}

/** A bar for a command that handles signals itself. It hides the cursor until it is stopped. */
export function createProgressBar(output: Output, format: string): SingleBar {
  return new SingleBar(
    {
      format,
      stream: output as NodeJS.WritableStream,
      hideCursor: true,
      clearOnComplete: true,
      barsize: 24,
      fps: 10,
      linewrap: false,
      // Otherwise the bar would catch the signal, and the command would keep running.
      gracefulExit: false,
    },
    Presets.shades_classic,
  );
}
