import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { Writable } from 'node:stream';
import { pathToFileURL } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import type { BackupKey, MergedRows } from '../../backup/merged-rows.ts';
import { readSecret } from '../../config/secret-file.ts';
import { NODE_SETTINGS } from '../../config/settings.ts';
import { withTokensOfFiles } from '../../config/tokens-of-files.ts';
import { readBackup } from '../backup-rows.ts';
import type { ReadingFlags } from '../backup-target.ts';
import { settingsFor } from '../client.ts';
import { freePort } from '../demo/free-ports.ts';
import { PEER_PORT_OFFSET, placeOf, prepareDemo } from '../demo/plan.ts';
import { TOKEN_FILES } from '../demo/protection.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { printOutcome } from '../output/answers.ts';
import { durationText, plural } from '../output/figures.ts';
import { inScratchFolder } from '../scratch-folder.ts';
import { create } from './backup.ts';
import { restoreIn } from './restore.ts';

/** Restores everything into a cluster of one node, backs that up, and compares the two backups key by key. */
export function drill(target: string, flags: ReadingFlags, dependencies: Dependencies): Promise<void> {
  return inScratchFolder(dependencies.signals, (folder) => drillIn(folder, target, flags, dependencies));
}

async function drillIn(folder: string, target: string, flags: ReadingFlags, dependencies: Dependencies): Promise<void> {
  // Of the outcomes, only that of the drill is printed.
  const quiet = { ...dependencies, stdout: new Writable({ write: (_text, _encoding, done) => done() }) };
  const { node, access } = await startCluster(folder, dependencies);
  try {
    const startedMs = performance.now();
    await restoreIn(folder, target, { ...flags, ...access, all: true, yes: true }, quiet, async (restored) => {
      const tookMs = Math.round(performance.now() - startedMs);
      const copy = join(folder, 'backup');
      await mkdir(copy);
      await create(pathToFileURL(copy).href, access, quiet);
      const keys = await compare(restored, await readBackup(folder, copy, {}, dependencies, () => true));
      const line = `The backup restores: ${plural(keys, 'key')} in ${durationText(tookMs)}. All values are equal.`;
      await printOutcome(line, { keys, tookMs }, flags, dependencies);
    });
  } finally {
    await node.stop();
  }
}

/** It needs a token, because other users of this machine can connect to it. */
async function startCluster(folder: string, dependencies: Dependencies) {
  const basePort = await freeBasePort();
  const places = [placeOf('us-east')];
  const { clusterFile } = withTokensOfFiles(
    prepareDemo({ places, basePort, dataDir: folder, engine: 'leveldb', isSecure: true }),
  );
  const nodeName = clusterFile.regions[0]?.nodes[0]?.name as string;
  const { bytes } = readSecret(clusterFile.secretFile);
  const settings = settingsFor(NODE_SETTINGS, { logLevel: 'error' }, { ...dependencies, env: {}, folder });
  const node = await dependencies.serve({ clusterFile, secrets: [bytes], nodeName, settings });
  return { node, access: { endpoint: `http://127.0.0.1:${basePort}`, tokenFile: join(folder, TOKEN_FILES.admin) } };
}

/** One whose peer port is free too. */
async function freeBasePort(): Promise<number> {
  for (;;) {
    const port = await freePort(0);
    if (port !== undefined && port < 60_000 && (await freePort(port + PEER_PORT_OFFSET)) !== undefined) return port;
  }
}

/** Returns the number of keys. @throws CommandFailure for the first one that differs */
async function compare(before: MergedRows, after: MergedRows): Promise<number> {
  try {
    let keys = 0;
    const restored = new Map((await after.namespaces()).map((namespace) => [namespace.name, namespace]));
    for (const namespace of await before.namespaces()) {
      const { name } = namespace;
      const found = after.keys(restored.get(name) ?? namespace);
      for await (const { key, values } of before.keys(namespace)) {
        // The others have expired since, and are not in the copy.
        const live = values.filter(({ expiresAtMs }) => expiresAtMs === null || expiresAtMs > after.atMs);
        if (live.length === 0) continue;
        const { value } = await found.next();
        if (value?.key !== key || !isDeepStrictEqual(textsOf(value.values), textsOf(live)))
          throw new CommandFailure(EXIT.failed, `The key ${key} of ${name} was not restored as it was.`);
        keys += 1;
      }
    }
    return keys;
  } finally {
    await after.close();
  }
}

/** Of concurrent values, another one may be the winner now. */
function textsOf(values: BackupKey['values']): ReadonlySet<string> {
  return new Set(values.map(({ body, contentType }) => `${contentType} ${Buffer.from(body ?? []).toString('base64')}`));
}
