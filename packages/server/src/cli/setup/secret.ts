// Implements `meridian secret`: creates a cluster secret or an admin token.

import { resolve } from 'node:path';
import { writePrivateFile } from '../../config/private-file.ts';
import { createSecretFile } from '../../config/secret-file.ts';
import { hashOfToken, newToken } from '../../config/token-file.ts';
import type { Dependencies } from '../dependencies.ts';
import { printLine } from '../output/print.ts';

export async function secret(
  file: string,
  flags: { readonly token?: boolean },
  dependencies: Dependencies,
): Promise<void> {
  const { stdout, workingDirectory: directory } = dependencies;
  // `cluster.secret` is the default file name. With `--token` it becomes `admin.token`, even if the user typed it,
  // because a token does not belong in the cluster secret's file.
  const path = resolve(directory, flags.token && file === 'cluster.secret' ? 'admin.token' : file);
  if (!flags.token) {
    createSecretFile(path);
    return printLine(stdout, `Wrote ${path}. Copy it to every node of the cluster, and nowhere else.`);
  }
  const token = newToken();
  writePrivateFile(path, token);
  await printLine(
    stdout,
    `Wrote ${path}. To make the cluster accept this token, add this to the cluster file of every node:
access:
  tokens:
    - { name: admin, sha256: ${hashOfToken(token)}, roles: [admin] }`,
  );
}
