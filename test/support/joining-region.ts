import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Cluster } from './cluster.ts';

interface Region {
  readonly name: string;
  readonly nodes: readonly object[];
}

/** Writes cluster files with and without a region that joins later. */
export async function writeLayoutFiles(
  { file, directory }: Cluster,
  joining: string,
): Promise<{ with: string; without: string }> {
  const { regions, ...rest } = JSON.parse(await readFile(file, 'utf8')) as { regions: readonly Region[] };
  const write = async (name: string, wanted: readonly Region[]) => {
    await writeFile(join(directory, name), JSON.stringify({ ...rest, wan: undefined, regions: wanted }));
    return join(directory, name);
  };
  const joined = ({ name, nodes }: Region) => ({ name, nodes: nodes.map((node) => ({ ...node, joined: 2 })) });
  return {
    with: await write(
      'with.yaml',
      regions.map((one) => (one.name === joining ? { ...one, ...joined(one) } : one)),
    ),
    without: await write(
      'without.yaml',
      regions.filter(({ name }) => name !== joining),
    ),
  };
}
