// Surveys the keys of a source server before an import, to find those that cannot be migrated.

import { countText } from '@meridian/client/reports/figures';
import type { ServerSource } from './server-source.ts';

const EXAMPLES_MAX = 3;
const EXAMPLE_LENGTH_MAX = 60;

/** Counts the keys of one category, and keeps a few of their names as examples. */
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

  /** `what` is a plural predicate, such as "are lists". */
  formatLine(what: string): string {
    const names = this.names.map((name) => JSON.stringify(name)).join(', ');
    return `Keys that ${what}: ${countText(this.count)} (${names}${this.count > this.names.length ? ', …' : ''})`;
  }
}

export interface SourceSurvey {
  readonly keys: number;
  /** How many of the keys cannot be migrated. */
  readonly unmovable: number;
  /** One line per category of keys that cannot be migrated. */
  readonly obstacles: readonly string[];
  /** Whether all keys were scanned. */
  readonly isComplete: boolean;
}

export async function surveySource(
  source: ServerSource,
  onProgress: (keys: number) => void,
  keysMax = Number.POSITIVE_INFINITY,
): Promise<SourceSurvey> {
  const examplesByReason = new Map<string, KeyExamples>();
  let [keys, unmovable, isComplete] = [0, 0, true];
  for await (const page of source.scan()) {
    isComplete = keys < keysMax;
    if (!isComplete) break;
    keys += page.length;
    for (const { name, unsupportedReason } of page) {
      if (unsupportedReason === undefined) continue;
      unmovable += 1;
      examplesByReason.set(unsupportedReason, examplesByReason.get(unsupportedReason) ?? new KeyExamples());
      examplesByReason.get(unsupportedReason)?.add(name);
    }
    onProgress(keys);
  }
  return {
    keys,
    unmovable,
    isComplete,
    obstacles: [...examplesByReason].map(([what, examples]) => examples.formatLine(what)),
  };
}
