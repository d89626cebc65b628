// Implements `meridian role set`, `list` and `delete`.

import type { Grant } from '@meridian/client/api/types';
import { type ClientFlags, clientOf } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { printOutcome, printTableOrJson } from '../output/results.ts';
import type { Column } from '../output/table.ts';
import { grantText } from './grants.ts';

interface SetFlags extends ClientFlags {
  readonly grant: readonly Grant[];
}

const COLUMNS: readonly Column[] = [{ title: 'NAME' }, { title: 'GRANTS' }];

export async function set(name: string, flags: SetFlags, dependencies: Dependencies): Promise<void> {
  const role = await clientOf(flags, dependencies).putRole(name, flags.grant);
  await printOutcome(`Set the role ${name}: ${role.grants.map(grantText).join(' ')}`, role, flags, dependencies);
}

export async function list(flags: ClientFlags, dependencies: Dependencies): Promise<void> {
  const roles = await clientOf(flags, dependencies).roles();
  const rows = roles.map(({ name, grants }) => [name, grants.map(grantText).join(' ')]);
  await printTableOrJson(roles, COLUMNS, rows, flags, dependencies);
}

export async function remove(name: string, flags: ClientFlags, dependencies: Dependencies): Promise<void> {
  await clientOf(flags, dependencies).deleteRole(name);
  await printOutcome(`Deleted the role ${name}.`, { name }, flags, dependencies);
}
