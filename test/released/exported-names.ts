import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseSync } from 'rolldown/utils';

/** The values and types that programs can import from a checkout: a line for each module, with its names after it. */
export function exportedNamesText(root = join(import.meta.dirname, '../..')): string {
  const client = join(root, 'packages/client/src');
  const modules = globSync('**/*.ts', { cwd: client })
    .filter((file) => !/^internal\/|\.test(?:ing)?\.ts$/.test(file))
    .sort()
    .map((file) => [`client/${file.slice(0, -'.ts'.length)}`, ...namesIn(join(client, file))]);
  const testing = globSync('packages/server/src/testing/index.ts', { cwd: root }).map((file) => [
    'testing',
    ...namesIn(join(root, file)),
  ]);
  return [...modules, ...testing].map((words) => `${words.join(' ')}\n`).join('');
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
