import { resolve } from 'node:path';
import type { Dependencies } from '../dependencies.ts';
import { printLine } from '../output/print.ts';
import { NAMES, nodeFoldersIn, readerOf, replaceFiles } from './new-files.ts';
import { render } from './render.ts';

/** Brings the folders of all nodes up to date with the files at the top of the cluster's folder. */
export async function renderFolders(
  flags: { readonly folder: string; readonly json?: boolean },
  dependencies: Dependencies,
): Promise<void> {
  const folder = resolve(dependencies.folder, flags.folder);
  const { files, notes, installFlags } = await render(readerOf(folder), nodeFoldersIn(folder));
  replaceFiles(folder, files);
  const written = files.map(({ path }) => path);
  if (flags.json) return printLine(dependencies.stdout, JSON.stringify({ written, notes, installFlags }));
  const byFolder = Map.groupBy(written, (path) =>
    path.startsWith(`${NAMES.nodes}/`) ? path.split('/', 2).join('/') : '.',
  );
  const lines = [...byFolder].map(([at, paths]) =>
    at === '.'
      ? `Updated ${paths.join(' and ')}.`
      : `Wrote into ${at}: ${paths.map((path) => path.slice(at.length + 1)).join(', ')}`,
  );
  const end =
    files.length === 0
      ? 'The folders of all nodes are up to date.'
      : `No machine has these files yet. Copy each folder to its machine, and run "${['install.sh', ...installFlags].join(' ')}" there, one machine at a time. Then run "meridian doctor".`;
  await printLine(dependencies.stderr, [...lines, ...notes, end].join('\n'));
}
