import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseSync } from 'rolldown/utils';
import manifest from '../../package.json' with { type: 'json' };

/** The Meridian package publishes builds of these sources. The tests of the package run the builds. */
const SOURCES: Readonly<Record<string, string>> = {
  'meridian/client': '@meridian/client',
  'meridian/client/exact-json': '@meridian/client/exact-json',
  'meridian/testing': '@meridian/server/testing/index',
};

/** The values and types that a program can import from a module. */
export function namesOf(module: string): readonly string[] {
  if (module in SOURCES && !(module.replace('meridian', '.') in manifest.exports)) return [];
  return namesIn(fileURLToPath(import.meta.resolve(SOURCES[module] ?? module)));
}

function namesIn(file: string): readonly string[] {
  const { staticExports } = parseSync(file, readFileSync(file, 'utf8')).module;
  return staticExports
    .flatMap(({ entries }) => entries)
    .flatMap(
      ({ exportName, moduleRequest }) =>
        exportName.name ?? (moduleRequest ? namesIn(join(dirname(file), moduleRequest.value)) : 'default'),
    );
}
