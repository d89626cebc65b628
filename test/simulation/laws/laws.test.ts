import { describe, expect, it } from 'vitest';
import { runs } from '../../support/runs.ts';
import { EXEMPTIONS, type Exemption } from './exemptions.ts';
import { historyOf } from './histories.ts';
import { HistoryRun } from './history-run.ts';
import { parseHistory, printHistory } from './history-text.ts';
import { RARE_HISTORIES } from './rare-histories.ts';
import { HISTORIES_PER_SEED, runSeed } from './run.ts';

const SEEDS = runs(20);

it(`keeps the laws of merging in ${SEEDS * HISTORIES_PER_SEED} random histories`, { tags: 'ci' }, () => {
  for (let seed = 1; seed <= SEEDS; seed++)
    expect(runSeed(seed).failure, `again: make sim KIND=laws SEED=${seed}`).toBeUndefined();
});

it.each(RARE_HISTORIES)('keeps them in a rare history: %s', (_about, text) => {
  const { broken, story } = new HistoryRun(parseHistory(text));
  expect([...broken], story.join('\n')).toEqual([]);
});

it.each(Object.keys(EXEMPTIONS) as Exemption[])('needs the exemption %s for its history', (name) => {
  const history = parseHistory(EXEMPTIONS[name].history);
  expect([...new HistoryRun(history).broken]).toEqual([]);
  expect(new HistoryRun(history, name).broken.size, 'Remove it, or give it a history that needs it.').toBeGreaterThan(
    0,
  );
});

describe('the text of a history', () => {
  it('plays as the history does', { tags: 'ci' }, () => {
    for (let seed = 1; seed <= 100; seed++) {
      const history = historyOf(seed);
      const text = printHistory(history);
      expect(new HistoryRun(parseHistory(text)).story, text).toEqual(new HistoryRun(history).story);
    }
  });

  it.each([
    ['field: heal', 'There is no workload called "field".'],
    ['fields: mend', 'There is no action called "mend".'],
    ['fields, lwww: heal', 'would be played as "fields: heal"'],
    ['fields: merge a=v1 at 1 ttl 5', 'would be played as "fields: merge a=v1 at 1"'],
  ])('cannot be "%s"', (text, reason) => {
    expect(() => parseHistory(text)).toThrow(reason);
  });
});
