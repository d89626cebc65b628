// Derives the events in a node's history, such as "us-1 is unreachable.", from its metrics. Each poll turns the metrics
// into *facts*, one sentence per subject, and a fact that differs from the previous poll becomes an event.

import type { MeridianNode } from '../../node/node.ts';
import type { HistoryEvent } from '../../ports/history.ts';

export type PolledMetrics = Pick<
  ReturnType<MeridianNode['metrics']>,
  'peers' | 'isWritable' | 'isFilled' | 'isCorrupt' | 'clockAheadMs' | 'layout' | 'namespaces' | 'quotas' | 'backups'
>;

/** An event that has no timestamp yet. */
export type UntimedEvent = Omit<HistoryEvent, 'atMs'>;

/** The current state of one subject, such as a peer. A change of its text produces an event. */
interface Fact extends UntimedEvent {
  /** Whether this is the normal state, which produces no event when the subject first appears. */
  readonly isExpected: boolean;
  /** The text of the event to record when the subject disappears. */
  readonly endText?: string;
}

/** The current facts, by subject. */
export type Facts = ReadonlyMap<string, Fact>;

export function factsFromMetrics(metrics: PolledMetrics): Facts {
  const { peers, layout, namespaces, quotas, backups } = metrics;
  const facts = new Map<string, Fact>();
  const check = (subject: string, isHealthy: boolean, problem: string, recovery: string): void => {
    facts.set(subject, {
      kind: isHealthy ? 'recovery' : 'problem',
      text: isHealthy ? recovery : problem,
      isExpected: isHealthy,
    });
  };
  for (const { node, reachable, version } of peers) {
    // Skip a peer that has never been reached, or a node that has just started would report all its peers as down.
    if (version === null && !reachable) continue;
    const text = reachable ? `${node} is reachable.` : `${node} is unreachable.`;
    facts.set(`peer ${node}`, { kind: reachable ? 'recovery' : 'problem', text, isExpected: false });
    if (version !== null)
      facts.set(`version ${node}`, { kind: 'change', text: `${node} runs version ${version}.`, isExpected: true });
  }
  check('writes', metrics.isWritable, 'This store cannot accept writes.', 'This store accepts writes again.');
  check('damage', !metrics.isCorrupt, 'Store files are corrupt.', 'The corrupt store was repaired.');
  check(
    'clock',
    metrics.clockAheadMs === 0,
    "This node's clock is out of sync.",
    "This node's clock is in sync again.",
  );
  const bootstrapText = metrics.isFilled ? 'Bootstrap complete.' : 'Bootstrapping: copying data from other replicas.';
  facts.set('filling', { kind: 'change', text: bootstrapText, isExpected: metrics.isFilled });
  const isStable = layout.phase === 'stable';
  const change = isStable ? 'The layout change has ended.' : 'A layout change is in progress.';
  facts.set('layout', { kind: 'change', text: change, isExpected: isStable });
  for (const { name } of namespaces) {
    const [text, endText] = [`The namespace ${name} was created.`, `The namespace ${name} was dropped.`];
    facts.set(`namespace ${name}`, { kind: 'change', text, endText, isExpected: false });
  }
  for (const { name, bytes, quotaBytes } of quotas)
    check(
      `quota ${name}`,
      bytes < quotaBytes,
      `The namespace ${name} has reached its quota.`,
      `The namespace ${name} is below its quota again.`,
    );
  for (const { target, problem } of backups)
    check(
      `backup ${target}`,
      problem === null,
      `The backup to ${target} is failing.`,
      `The backup to ${target} is working again.`,
    );
  return facts;
}

/** The events for the changes from `before` to `now`. The first poll has no `before`, and reports only problems. */
export function eventsBetween(before: Facts | undefined, now: Facts): readonly UntimedEvent[] {
  const changed = [...now].filter(([subject, { kind, text, isExpected }]) => {
    if (!before) return kind === 'problem';
    const previousFact = before.get(subject);
    return previousFact ? previousFact.text !== text : !isExpected;
  });
  const disappearanceEvents = [...(before ?? [])].flatMap(([subject, { endText }]): UntimedEvent[] =>
    endText === undefined || now.has(subject) ? [] : [{ kind: 'change', text: endText }],
  );
  return [...changed.map(([, { kind, text }]) => ({ kind, text })), ...disappearanceEvents];
}

/**
 * A peer's replication lag, or `null` if unknown. A lag of 0 to an unreachable peer counts as unknown: it only means
 * that no change is waiting, and not that the peer is up to date.
 */
export function knownLagMs({ reachable, lagMs }: PolledMetrics['peers'][number]): number | null {
  return lagMs === 0 && !reachable ? null : lagMs;
}
