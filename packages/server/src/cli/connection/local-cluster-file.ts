import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type ClusterFile, readClusterFile } from '../../config/cluster-file.ts';
import { SettingError } from '../../config/setting-error.ts';
import type { Dependencies } from '../dependencies.ts';
import { FILE_NAMES } from '../setup/new-files.ts';
import { type ClientFlags, endpointOf } from './client.ts';

/**
 * Returns the cluster file in the working directory, if the command's endpoint is one of its nodes. Returns an error
 * message if the file cannot be read, and `undefined` if there is no file or it does not list the endpoint.
 */
export function findLocalClusterFile(flags: ClientFlags, dependencies: Dependencies): ClusterFile | string | undefined {
  const path = join(dependencies.workingDirectory, FILE_NAMES.cluster);
  if (!existsSync(path)) return undefined;
  try {
    const [file, address] = [readClusterFile(path), endpointOf(flags, dependencies).split('/')[2]];
    return file.regions.some(({ nodes }) => nodes.some(({ http }) => http === address)) ? file : undefined;
  } catch (error) {
    if (!(error instanceof SettingError)) throw error;
    return error.message;
  }
}
