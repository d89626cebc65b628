import { setTimeout as sleep } from 'node:timers/promises';
import type { ErasureStatus } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import { plural } from '@meridian/client/reports/figures';
import { type ClientFlags, clientOf } from '../connection/client.ts';
import { clientsOfNodes } from '../connection/node-clients.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { errorLine } from '../failure-text.ts';
import { type ConfirmFlags, confirm } from '../input/confirm.ts';
import { printNotice } from '../output/print.ts';
import { printTableOrJson } from '../output/results.ts';
import { noticesAfterErasure } from './erase-notices.ts';

interface Report {
  readonly node: string;
  readonly isErased: boolean;
  readonly outcome: string;
}

type Notify = (line: string) => Promise<void>;

const POLL_MS = 500;
const PROGRESS_MS = 10_000;
/** A node that is rewriting its files may be slow to respond. */
const SILENCE_MS_MAX = 30_000;
const QUESTION =
  'Permanently erase all deleted and expired keys, including their values that lost a conflict (ledger entries)? Each node rewrites its store, and disconnected watchers cannot resume and have to start over.';

/**
 * Implements `meridian erase`, which physically removes deleted and expired keys, in two steps. In `remove`, every node
 * garbage-collects them. In `erase`, every node rewrites its files. Fails unless all nodes complete both steps.
 */
export async function erase(flags: ClientFlags & ConfirmFlags, dependencies: Dependencies): Promise<void> {
  const notify: Notify = (line) => printNotice(dependencies.stderr, line, flags);
  const client = clientOf(flags, dependencies);
  const [regions, health, dropped] = await Promise.all([client.regions(), client.health(), client.droppedNamespaces()]);
  await confirm(QUESTION, flags, dependencies);
  const listed = regions.flatMap((region) => region.nodes);
  const nodes = await clientsOfNodes(listed, health.node, flags, dependencies);
  const runOnAllNodes = (step: 'remove' | 'erase') =>
    Promise.all(
      nodes.map(({ name, client: nodeClient }) => runStep(nodeClient, step, (line) => notify(`${name}: ${line}`))),
    );
  await notify('Waiting until every node has removed the deleted and expired keys.');
  const removeResults = await runOnAllNodes('remove');
  await notify('Rewriting the stores.');
  const eraseResults = await runOnAllNodes('erase');
  const reports = eraseResults.map((result, at): Report => {
    const node = nodes[at]?.name ?? '';
    // A failure in the first step counts even if the second step succeeded: a node that was unavailable then may since
    // have sent the other nodes deletes or ledger entries that they had not received.
    const removeResult = removeResults[at];
    const failure =
      describeFailure(result) ?? (typeof removeResult === 'string' ? removeResult : removeResult?.problem);
    return {
      node,
      isErased: !failure,
      outcome: failure ? `not erased: ${failure}` : describeSuccess(result as ErasureStatus),
    };
  });
  const rows = reports.map(({ node, outcome }) => [node, outcome]);
  await printTableOrJson(
    reports,
    [{ title: 'NODE' }, { title: 'DELETED AND EXPIRED KEYS' }],
    rows,
    flags,
    dependencies,
  );
  const statuses = eraseResults.filter((result) => typeof result !== 'string');
  const names = dropped.map(({ name }) => name);
  for (const notice of noticesAfterErasure(statuses, names)) await notify(notice);
  if (reports.some(({ isErased }) => !isErased))
    throw new CommandFailure(
      EXIT.failed,
      'Not everything is erased. Fix the problems above, and run the command again.',
    );
}

/** Runs one step on one node. Returns the final status, or the reason why there is none. */
async function runStep(
  client: MeridianClient,
  step: 'remove' | 'erase',
  notify: Notify,
): Promise<ErasureStatus | string> {
  try {
    let status = await client.beginErasure(step);
    let [lastResponseMs, lastPrintedMs] = [performance.now(), performance.now()];
    while (status.phase === 'removing' || status.phase === 'rewriting') {
      await sleep(POLL_MS);
      try {
        status = await client.erasure();
        lastResponseMs = performance.now();
      } catch (error) {
        if (performance.now() - lastResponseMs > SILENCE_MS_MAX) throw error;
      }
      if (performance.now() - lastPrintedMs < PROGRESS_MS) continue;
      lastPrintedMs = performance.now();
      await notify(describeProgress(status));
    }
    return status.phase === 'ended' ? status : 'the node has restarted during the erasure';
  } catch (error) {
    await notify(errorLine(error));
    return errorLine(error);
  }
}

function describeProgress({ phase, keysLeft }: ErasureStatus): string {
  if (phase !== 'removing') return 'rewriting its files';
  return keysLeft > 0
    ? `${plural(keysLeft, 'key')} left`
    : 'waiting for replication, or for a dropped namespace to be purged';
}

/** `hasOwnFiles` is false for PostgreSQL. `unerased` reports old values that remain. */
function describeSuccess({ hasOwnFiles, unerased }: ErasureStatus): string {
  const done = hasOwnFiles ? 'erased' : 'removed from the database, but not from its files';
  return unerased?.keyCount ? `${done}; old values may stay in ${plural(unerased.keyCount, 'key')}` : done;
}

function describeFailure(result: ErasureStatus | string): string | undefined {
  if (typeof result === 'string') return result;
  if (result.keysLeft === 0) return result.problem ?? undefined;
  const cause =
    result.waitingFor.length > 0 ? result.waitingFor.join(', ') : 'a backup, a bootstrap or a layout change';
  return (
    result.problem ??
    `the node still holds ${plural(result.keysLeft, 'deleted or expired key')}, because it is waiting for ${cause}`
  );
}
