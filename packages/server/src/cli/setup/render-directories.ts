import { resolve } from 'node:path';
import type { Dependencies } from '../dependencies.ts';
import { printLine } from '../output/print.ts';
import { hostScripts, installCommands, removeOutdatedScripts } from './host-script.ts';
import { createFileReader, FILE_NAMES, listNodeDirectories, replaceFiles } from './new-files.ts';
import { generateNodeDirectories, type RenderResult } from './render.ts';

const UP_TO_DATE = 'The directories of all nodes are up to date.';

/** Implements `meridian render`: updates all node directories from the top-level files of the cluster directory. */
export async function renderDirectories(
  flags: { readonly folder: string; readonly json?: boolean },
  dependencies: Dependencies,
): Promise<void> {
  const directory = resolve(dependencies.workingDirectory, flags.folder);
  const rendered = await generateNodeDirectories(createFileReader(directory), listNodeDirectories(directory));
  const { files, installFlags, nodes } = rendered;
  replaceFiles(directory, files);
  const notes = [
    ...rendered.notes,
    ...removeOutdatedScripts(directory, nodes).map(
      (path) => `Deleted the install script ${path}, because its machine no longer has several nodes.`,
    ),
  ];
  const written = files.map(({ path }) => path);
  if (flags.json) return printLine(dependencies.stdout, JSON.stringify({ written, notes, installFlags }));
  const byDirectory = Map.groupBy(written, (path) =>
    path.startsWith(`${FILE_NAMES.nodes}/`) && path.split('/').length > 2 ? path.split('/', 2).join('/') : '.',
  );
  const lines = [...byDirectory].map(([subdirectory, paths]) =>
    subdirectory === '.'
      ? `Updated ${paths.join(' and ')}.`
      : `Wrote into ${subdirectory}: ${paths.map((path) => path.slice(subdirectory.length + 1)).join(', ')}`,
  );
  await printLine(dependencies.stderr, [...lines, ...notes, ...nextSteps(rendered, flags.folder)].join('\n'));
}

/**
 * The instructions for installing the files. If a machine has several nodes, the command that installs them is too
 * long to type, so it is printed even if nothing changed.
 */
function nextSteps({ files, installFlags, nodes }: RenderResult, directory: string): readonly string[] {
  const isUpToDate = files.length === 0;
  if (isUpToDate && hostScripts(nodes).length === 0) return [UP_TO_DATE];
  return [
    isUpToDate
      ? `${UP_TO_DATE} To install and restart them, as for an upgrade, run these one at a time:`
      : 'No machine has these files yet. To install them, run these one at a time:',
    ...installCommands(nodes, nodes, directory, isUpToDate ? ['--restart'] : installFlags).map(
      (command) => `  ${command}`,
    ),
    'Then run "meridian doctor".',
  ];
}
