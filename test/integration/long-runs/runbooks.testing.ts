// The recoveries to which several runbooks lead.

import { Section } from '../../support/manual.ts';
import { NAMESPACES, type Rehearsal } from './rehearsal.testing.ts';

/** The manual shows a command for the namespace `orders`, and the operator runs it for each. */
export function forEachNamespace(lines: readonly string[]): readonly string[] {
  return NAMESPACES.flatMap((name) => lines.map((line) => line.replace(' orders', ` ${name}`)));
}

export async function acceptLoss(play: Rehearsal): Promise<void> {
  const section = new Section('operations/runbooks.md', 'A lost majority');
  await play.until(section.quoted('meridian status'), /accept-loss/);
  await play.run(...section.commands().slice(0, 1));
}

/** Runs a restore, and once more with the `--at` that it prints if it is in doubt or leaves lost writes out. */
async function restoreAsAdvised(play: Rehearsal, line: string): Promise<void> {
  const { code, err } = await play.attempt(line);
  const [at] = /--at \d[^"]+/.exec(err) ?? [];
  if (at !== undefined) await play.run(`${line} ${at}`);
  else if (code !== 0) throw new Error(`${line}\n${err}`);
}

/** Starts nodes whose stores are empty. After a loss, the operator restores only once the backup has copied the empty stores. */
export async function replaceDisks(play: Rehearsal, nodes: readonly string[], hadOnlyReplica: boolean): Promise<void> {
  await play.start(...nodes);
  if (!hadOnlyReplica && nodes.length === 1) return;
  await acceptLoss(play);
  await play.backedUp();
  const lines = hadOnlyReplica
    ? new Section('operations/runbooks.md', 'Loss of the only replica').commands()
    : new Section('operations/runbooks.md', 'A lost majority').commands().slice(1);
  for (const line of lines) await restoreAsAdvised(play, line);
}

/** All stores must be empty, and their nodes stopped. */
export async function restoreEverything(play: Rehearsal): Promise<void> {
  for (const line of new Section('operations/runbooks.md', 'A lost cluster').commands()) {
    if (line.startsWith('meridian serve')) await play.start(...play.cluster.nodes).then(() => play.filled());
    // On a busy machine, nodes that have just started count as slow for a while.
    else if (line.startsWith('meridian status')) await play.until(line);
    else await play.run(line);
  }
}
