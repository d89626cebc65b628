import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '../adapters/temporary-directory.testing.ts';
import { type ClusterNode, parseClusterFile } from '../config/cluster-file.ts';
import { readSettings } from '../config/read-settings.ts';
import { NODE_SETTINGS, type NodeSettings } from '../config/settings.ts';

export function settingsWith(flags: object = {}): NodeSettings {
  return readSettings(NODE_SETTINGS, { flags, env: {}, workingDirectory: import.meta.dirname });
}

/** Writes a cluster file with these sections, and with a node `us-1`, `us-2` and so on for each of the changes. */
export function clusterWith(sections: object = {}, changes: readonly object[] = [{}]) {
  const nodes = changes.map((change, at) => {
    const name = `us-${at + 1}`;
    return { name, http: `127.0.0.1:${8001 + at}`, peer: `127.0.0.1:${9001 + at}`, store: `./${name}`, ...change };
  });
  const regions = [{ name: 'us', latitude: 0, longitude: 0, nodes }];
  const text = JSON.stringify({ cluster: 'shop', secretFile: 'secret', regions, ...sections });
  const path = join(temporaryDirectory(), 'cluster.yaml');
  writeFileSync(path, text);
  const clusterFile = parseClusterFile(path, text);
  return { clusterFile, nodeEntry: clusterFile.regions[0]?.nodes[0] as ClusterNode };
}
