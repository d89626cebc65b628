import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseSync } from 'rolldown/utils';

/** The values and types that programs can import from a checkout: a line for each module, with its names after it. */
export function exportedNamesText(root = join(import.meta.dirname, '../..')): string {
  const modules = clientModules(root).map(([name, source]) => [`client/${name}`, ...namesIn(source)]);
  const testing = globSync('packages/server/src/testing/index.ts', { cwd: root }).map((file) => [
    'testing',
    ...namesIn(join(root, file)),
  ]);
  return [...modules, ...testing].map((words) => `${words.join(' ')}\n`).join('');
}

/** The client's importable modules, each with its source file. Up to 0.10.0, these were all files outside `internal`. */
export function clientModules(root: string): readonly (readonly [name: string, source: string])[] {
  const client = join(root, 'packages/client');
  const exported: Record<string, string> = JSON.parse(readFileSync(join(client, 'package.json'), 'utf8')).exports;
  if (!('./*' in exported))
    return Object.entries(exported).flatMap(([path, source]) =>
      path === '.' ? [] : [[path.slice('./'.length), join(client, source)] as const],
    );
  return globSync('**/*.ts', { cwd: join(client, 'src') })
    .filter((file) => !/^internal\/|\.test(?:ing)?\.ts$/.test(file))
    .sort()
    .map((file) => [file.slice(0, -'.ts'.length), join(client, 'src', file)]);
}

function namesIn(file: string): readonly string[] {
  const { staticExports } = parseSync(file, readFileSync(file, 'utf8')).module;
  return staticExports
    .flatMap(({ entries }) => entries)
    .flatMap(
      ({ exportName, moduleRequest }) =>
        exportName.name ?? (moduleRequest ? namesIn(join(dirname(file), moduleRequest.value)) : 'default'),
    )
    .sort();
}
