import { createHash } from 'node:crypto';

/**
 * Short hashes with which `meridian doctor` checks whether the cluster files of two nodes are equivalent. Comments,
 * field order and the path of the secret file are ignored.
 */
export interface FileDigests {
  /** The digest of the regions and nodes, which `layout apply` changes online. */
  readonly layout: string;
  /** The digest of everything else, which a node reads only at startup. */
  readonly settings: string;
}

export function computeFileDigests({
  regions,
  secretFile: _path,
  ...settings
}: Readonly<Record<string, unknown>>): FileDigests {
  return { layout: digestOf(regions), settings: digestOf(settings) };
}

/** The digest is too short to reveal anything about a secret, except whether a guessed secret may be correct. */
export function digestOfSecrets(secrets: readonly Uint8Array[]): string {
  return digestOf(secrets.map((secret) => Buffer.from(secret).toString('hex')));
}

function digestOf(value: unknown): string {
  const sortFields = (_name: string, part: unknown): unknown =>
    part && typeof part === 'object' && !Array.isArray(part)
      ? Object.fromEntries(Object.entries(part).sort(([one], [other]) => (one < other ? -1 : 1)))
      : part;
  return createHash('sha256').update(JSON.stringify(value, sortFields)).digest('hex').slice(0, 8);
}
