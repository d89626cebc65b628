import { spawnSync } from 'node:child_process';
import { MissingError } from './missing-error.ts';

/**
 * Returns the start of a command line. The command after it is root in new namespaces of these kinds.
 * @throws MissingError if this user may not make them
 */
export function inNamespaces(...kinds: readonly ('mount' | 'net')[]): readonly string[] {
  const flags = [
    ...(process.getuid?.() === 0 ? [] : ['--user', '--map-root-user']),
    ...kinds.map((kind) => `--${kind}`),
  ];
  if (spawnSync('unshare', [...flags, 'true']).status !== 0)
    throw new MissingError(`Use a Linux that lets this user run "unshare ${flags.join(' ')}".`);
  return ['unshare', ...flags];
}
