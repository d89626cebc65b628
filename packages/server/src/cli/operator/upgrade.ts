// Implements `meridian upgrade finish`.

import type { MeridianClient } from '@meridian/client/client';
import { parseDatabaseName, unadoptedDatabases } from '@meridian/core/base/database-names';
import { type ClientFlags, withClient } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { type ConfirmFlags, confirm } from '../input/confirm.ts';
import { printNotice } from '../output/print.ts';
import { printOutcome } from '../output/results.ts';

type FinishFlags = ClientFlags & ConfirmFlags & { readonly adoptDatabases?: boolean };

export async function finish(flags: FinishFlags, dependencies: Dependencies): Promise<void> {
  // `loss: 'named'` exempts scripts from the prompt, because the command itself says what is given up.
  await confirm('Finish the upgrade? This prevents rollback to the previous release.', flags, dependencies, {
    loss: 'named',
  });
  await withClient(flags, dependencies, async (client) => {
    if (flags.adoptDatabases) await adoptDatabases(client, flags, dependencies);
    const upgrade = await client.finishUpgrade();
    if (upgrade.version !== dependencies.version) {
      // A node of the previous release knows only of the upgrade to its own version.
      const { node, peers } = await client.health();
      if (peers.some(({ version }) => version === dependencies.version))
        throw new CommandFailure(
          EXIT.conflict,
          `The upgrade to ${dependencies.version} is not finished: ${node} runs ${upgrade.version}. Upgrade every node first.`,
          { code: 'UPGRADE_NOT_READY' },
        );
    }
    const line = `Finished the upgrade to ${upgrade.version}. Nodes can no longer be rolled back to the previous release.`;
    await printOutcome(line, upgrade, flags, dependencies);
  });
}

async function adoptDatabases(client: MeridianClient, flags: FinishFlags, { stderr }: Dependencies): Promise<void> {
  for (const name of unadoptedDatabases(await client.namespaces())) {
    const { owner = '', number } = parseDatabaseName(name) ?? {};
    await client.putNamespace(name, { databaseOf: owner });
    const note = `Adopted ${name} as Redis database ${number} of ${owner}.`;
    await printNotice(stderr, note, flags, { note, adopted: name });
  }
}
