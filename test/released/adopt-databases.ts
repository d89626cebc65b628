import type { MeridianClient } from '@meridian/client/client';
import { parseDatabaseName, unadoptedDatabases } from '@meridian/core/base/database-names';

/** The upgrade step for the numbered Redis databases of 0.12.0 and earlier. */
export async function adoptDatabases(client: MeridianClient): Promise<void> {
  for (const name of unadoptedDatabases(await client.namespaces()))
    await client.putNamespace(name, { databaseOf: parseDatabaseName(name)?.owner ?? null });
}
