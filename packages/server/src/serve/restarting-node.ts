import type { RunningNode } from '../cli/dependencies.ts';

/** A node that can be stopped for a restart. */
export interface StartedNode extends RunningNode {
  /** Like `stop`, but waits until the store is closed, however long that takes. */
  stopWithoutTimeout(): Promise<void>;
}

export interface RestartHooks {
  /** Starts the node, which calls `restart` if it needs a restart. */
  readonly start: (restart: () => void) => Promise<StartedNode>;
  /** Waits for a restart that is in progress when the node must stop. Resolves with whether the restart finished in time. */
  readonly waitFor: (starting: Promise<void>) => Promise<boolean>;
  /** Called if a restart fails, which leaves no node running. */
  readonly onFailed: (error: unknown) => void;
}

/** Runs a node that restarts within its process on request, so that nothing read from a corrupt store stays in memory. */
export async function startRestartableNode({ start, waitFor, onFailed }: RestartHooks): Promise<RunningNode> {
  let starting: Promise<void> | undefined;
  let isStopping = false;
  const restart = (): void => {
    if (isStopping) return;
    // The node that requests the restart may not have finished starting yet.
    const thisRestart: Promise<void> = (starting ?? initialStart)
      .then(async () => {
        await node.stopWithoutTimeout();
        if (!isStopping) node = await start(restart);
      })
      .catch(onFailed)
      .finally(() => {
        if (starting === thisRestart) starting = undefined;
      });
    starting = thisRestart;
  };
  let node: StartedNode;
  const initialStart: Promise<void> = start(restart).then((started) => {
    node = started;
  });
  await initialStart;
  return {
    get log() {
      return node.log;
    },
    reloadCertificates: () => node.reloadCertificates?.(),
    drain: async (hurry) => {
      isStopping = true;
      if (!starting) await node.drain(hurry);
    },
    stop: async () => {
      isStopping = true;
      if (!starting || (await waitFor(starting))) await node.stop();
    },
  };
}
