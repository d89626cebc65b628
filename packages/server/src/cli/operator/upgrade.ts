// Implements `meridian upgrade finish`.

import { type ClientFlags, withClient } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { type ConfirmFlags, confirm } from '../input/confirm.ts';
import { printOutcome } from '../output/results.ts';

export async function finish(flags: ClientFlags & ConfirmFlags, dependencies: Dependencies): Promise<void> {
  // `loss: 'named'` exempts scripts from the prompt, because the command itself says what is given up.
  await confirm('Finish the upgrade? This prevents rollback to the previous release.', flags, dependencies, {
    loss: 'named',
  });
  await withClient(flags, dependencies, async (client) => {
    const upgrade = await client.finishUpgrade();
    const line = `Finished the upgrade to ${upgrade.version}. Nodes can no longer be rolled back to the previous release.`;
    await printOutcome(line, upgrade, flags, dependencies);
  });
}
