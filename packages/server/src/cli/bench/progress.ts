import type { Output } from '../dependencies.ts';
import { printNotice } from '../output/print.ts';
import { createProgressBar } from '../output/progress-bar.ts';

/** Returns the progress of a phase, from 0 to 1, and a text with its stats so far. */
type GetProgress = () => { readonly share: number; readonly text: string };

const BAR_EVERY_MS = 200;
const LINE_EVERY_MS = 5_000;

/** Shows the progress of `work`: as a bar on a terminal, and otherwise as a line every five seconds. The bar is cleared at the end. */
export async function withProgress<Result>(
  { stderr, json }: { readonly stderr: Output; readonly json: boolean },
  phase: string,
  getProgress: GetProgress,
  work: () => Promise<Result>,
): Promise<Result> {
  const bar = stderr.isTTY && !json ? createProgressBar(stderr, `${phase} {bar} {percentage}% · {text}`) : undefined;
  const show = (): void => {
    const { share, text } = getProgress();
    const percent = Math.min(100, Math.floor(share * 100));
    if (bar) bar.update(percent, { text });
    else void printNotice(stderr, `${phase}: ${percent}%, ${text}`, { json });
  };
  bar?.start(100, 0, { text: getProgress().text });
  const timer = setInterval(show, bar ? BAR_EVERY_MS : LINE_EVERY_MS);
  try {
    return await work();
  } finally {
    clearInterval(timer);
    bar?.stop();
  }
}
