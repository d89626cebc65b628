import type { ClusterFile } from './cluster-file.ts';
import { SettingError } from './setting-error.ts';
import { hashOfToken, readTokenFile } from './token-file.ts';

/**
 * Reads the token files that the cluster file names, and adds the hashes of their tokens to its access rules.
 * @throws SettingError if a file cannot be read, or contains a duplicate token
 */
export function loadTokenFiles(file: ClusterFile): {
  readonly clusterFile: ClusterFile;
  readonly warnings: readonly string[];
} {
  const { access, tokenFiles } = file;
  if (!access || tokenFiles.length === 0) return { clusterFile: file, warnings: [] };
  const fileTokens = tokenFiles.map(({ path, name, roles }) => ({ path, name, roles, ...readTokenFile(path) }));
  const tokens = [...access.tokens];
  for (const { path, name, roles, token } of fileTokens) {
    const sha256 = hashOfToken(token);
    const duplicate = tokens.find((other) => other.sha256 === sha256);
    if (duplicate)
      throw new SettingError(path, `this is the same token as '${duplicate.name}': give each entry its own token`);
    tokens.push({ name, sha256, roles });
  }
  return {
    clusterFile: { ...file, access: { ...access, tokens } },
    warnings: fileTokens.flatMap(({ warnings }) => warnings),
  };
}
