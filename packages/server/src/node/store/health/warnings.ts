import type { BackgroundTask } from '../../runtime/background-task.ts';
import type { NodeContext } from '../context.ts';

type Sources = Pick<NodeContext, 'backupWarnings' | 'catalog' | 'self' | 'store'>;

/** Lists risks in this node's setup, one phrase each. Unlike problems, they fail no health check, because the node works. */
export function listSetupWarnings({ backupWarnings, catalog, self, store }: Sources): readonly string[] {
  const holdsStrong = (): boolean =>
    catalog.all().some(({ id, mode }) => mode === 'strong' && catalog.isPlacedIn(id, self.region));
  const warnings = store.shared?.warnings ?? [];
  return warnings
    .filter(({ isForStrongOnly }) => !isForStrongOnly || holdsStrong())
    .map(({ text }) => text)
    .concat(backupWarnings());
}

/** Logs each warning when it appears. */
export function createWarningLogTask(context: Sources & Pick<NodeContext, 'log'>): BackgroundTask {
  let logged: readonly string[] = [];
  return {
    onTick: () => {
      const warnings = listSetupWarnings(context);
      for (const reason of warnings)
        if (!logged.includes(reason))
          context.log.warn(
            { event: 'node.setup_warning', reason },
            "this node's setup needs attention; the reason field says what to check",
          );
      logged = warnings;
    },
  };
}
