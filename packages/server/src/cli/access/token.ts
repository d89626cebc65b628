// Implements `meridian token create`, `list` and `revoke`.

import { rmSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import type { NewToken } from '@meridian/client/api/types';
import { momentText } from '@meridian/client/reports/figures';
import { writePrivateFile } from '../../config/private-file.ts';
import { type ClientFlags, clientOf } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { printLine } from '../output/print.ts';
import { printOutcome, printTableOrJson } from '../output/results.ts';
import type { Column } from '../output/table.ts';

interface CreateFlags extends ClientFlags {
  readonly role: readonly string[];
  /** In seconds. */
  readonly expires?: number;
  readonly save?: string;
}

const COLUMNS: readonly Column[] = [{ title: 'ID' }, { title: 'NAME' }, { title: 'ROLES' }, { title: 'EXPIRES' }];

export async function create(name: string, flags: CreateFlags, dependencies: Dependencies): Promise<void> {
  const client = clientOf(flags, dependencies);
  const file = flags.save === undefined ? undefined : resolve(dependencies.workingDirectory, flags.save);
  const options = { roles: flags.role, ttlSeconds: flags.expires ?? null };
  const created = await (file === undefined
    ? client.createToken(name, options)
    : createInFile(file, () => client.createToken(name, options)));
  await printCreated(created, file, flags, dependencies);
}

/** Creates the file first, because a token that cannot be saved would be lost. */
async function createInFile(file: string, createToken: () => Promise<NewToken>): Promise<NewToken> {
  writePrivateFile(file, '');
  try {
    const created = await createToken();
    writeFileSync(file, `${created.token}\n`);
    return created;
  } catch (error) {
    rmSync(file, { force: true });
    throw error;
  }
}

/** Only the token goes to stdout, so that it can be piped. */
async function printCreated(
  { token, ...created }: NewToken,
  file: string | undefined,
  { json }: ClientFlags,
  { stdout, stderr }: Dependencies,
): Promise<void> {
  if (json) return printLine(stdout, JSON.stringify(file === undefined ? { ...created, token } : created));
  const { id, name, expiresAt } = created;
  const expiry = expiresAt === null ? 'never expires' : `expires at ${momentText(expiresAt)}`;
  const whereToFindIt = file === undefined ? 'Save it now, because it cannot be shown again:' : `It is in ${file}.`;
  await printLine(stderr, `Created the token ${name} (id ${id}), which ${expiry}. ${whereToFindIt}`);
  if (file === undefined) await printLine(stdout, token);
}

export async function list(flags: ClientFlags, dependencies: Dependencies): Promise<void> {
  const tokens = await clientOf(flags, dependencies).tokens();
  const rows = tokens.map(({ id, name, roles, expiresAt }) => [
    id,
    name,
    roles.join(','),
    expiresAt === null ? 'never' : momentText(expiresAt),
  ]);
  await printTableOrJson(tokens, COLUMNS, rows, flags, dependencies);
}

export async function revoke(id: string, flags: ClientFlags, dependencies: Dependencies): Promise<void> {
  await clientOf(flags, dependencies).revokeToken(id);
  const line = `Revoked the token ${id}. Every region that can be reached rejects it within 5 seconds.`;
  await printOutcome(line, { id }, flags, dependencies);
}
