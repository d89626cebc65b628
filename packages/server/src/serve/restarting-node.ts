import type { RunningNode } from '../cli/dependencies.ts';

/** A node that can be stopped for a new start. */
export interface StartedNode extends RunningNode {
  /** Like `stop`, but waits until the store is closed, however long that takes. */
  stopWhole(): Promise<void>;
}

export interface Restarts {
  /** Starts the node. It calls `startAgain` if it has to be started anew. */
  readonly start: (restart: () => void) => Promise<StartedNode>;
  /** Waits for a new start that is under way when the node must stop. Resolves with whether it has ended in time. */
  readonly waitFor: (starting: Promise<void>) => Promise<boolean>;
  /** No node runs any more. */
  readonly onFailed: (error: unknown) => void;
}

/** A node that starts again within its process when it asks for that. So nothing that it has read from a damaged store stays in memory. */
export async function restartingNode({ start, waitFor, onFailed }: Restarts): Promise<RunningNode> {
  let starting: Promise<void> | undefined;
  let isEnding = false;
  const restart = (): void => {
    if (isEnding) return;
    // The node that asks may not have finished its own start yet.
    const next: Promise<void> = (starting ?? first)
      .then(async () => {
        await node.stopWhole();
        if (!isEnding) node = await start(restart);
      })
      .catch(onFailed)
      .finally(() => {
        if (starting === next) starting = undefined;
      });
    starting = next;
  };
  let node: StartedNode;
  const first: Promise<void> = start(restart).then((started) => {
    node = started;
  });
  await first;
  return {
    get log() {
      return node.log;
    },
    reloadCertificates: () => node.reloadCertificates?.(),
    leave: async (hurry) => {
      isEnding = true;
      if (!starting) await node.leave(hurry);
    },
    stop: async () => {
      isEnding = true;
      if (!starting || (await waitFor(starting))) await node.stop();
    },
  };
}
