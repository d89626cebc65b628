import { countText } from '@meridian/client/reports/figures';
import type { ServerSource } from './server-source.ts';

const EXAMPLES_MAX = 3;
const EXAMPLE_LENGTH_MAX = 60;

/** Keys with something in common, and a few of their names. */
export class KeyExamples {
  count = 0;
  readonly names: string[] = [];

  static of(names: readonly string[]): KeyExamples {
    const examples = new KeyExamples();
    for (const name of names) examples.add(name);
    return examples;
  }

  add(name: Buffer | string): void {
    this.count += 1;
    if (this.names.length < EXAMPLES_MAX) this.names.push(name.toString().slice(0, EXAMPLE_LENGTH_MAX));
  }

  /** `what` is said of several keys, as in "are lists". */
  line(what: string): string {
    const names = this.names.map((name) => JSON.stringify(name)).join(', ');
    return `Keys that ${what}: ${countText(this.count)} (${names}${this.count > this.names.length ? ', …' : ''})`;
  }
}

export interface SourceSurvey {
  readonly keys: number;
  readonly unmovable: number;
  /** A line for each kind of key that cannot move. */
  readonly obstacles: readonly string[];
  /** Whether it has looked at all keys. */
  readonly isComplete: boolean;
}

export async function surveyOf(
  source: ServerSource,
  onProgress: (keys: number) => void,
  keysMax = Number.POSITIVE_INFINITY,
): Promise<SourceSurvey> {
  const kinds = new Map<string, KeyExamples>();
  let [keys, unmovable, isComplete] = [0, 0, true];
  for await (const page of source.scan()) {
    isComplete = keys < keysMax;
    if (!isComplete) break;
    keys += page.length;
    for (const { name, obstacle } of page) {
      if (obstacle === undefined) continue;
      unmovable += 1;
      kinds.set(obstacle, kinds.get(obstacle) ?? new KeyExamples());
      kinds.get(obstacle)?.add(name);
    }
    onProgress(keys);
  }
  return { keys, unmovable, isComplete, obstacles: [...kinds].map(([what, examples]) => examples.line(what)) };
}
