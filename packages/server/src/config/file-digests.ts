import { createHash } from 'node:crypto';

/** Short hashes by which `doctor` sees whether two cluster files say the same. Comments and the order of fields do not count. */
export interface FileDigests {
  /** Of the regions and nodes, which `layout apply` changes while the nodes run. */
  readonly layout: string;
  /** Of the rest, which a node reads only at its start. */
  readonly settings: string;
}

export function digestsOf({ regions, secretFile: _path, ...settings }: Readonly<Record<string, unknown>>): FileDigests {
  return { layout: digestOf(regions), settings: digestOf(settings) };
}

/** It is too short to tell anything about a secret, except whether a guess may be right. */
export function digestOfSecrets(secrets: readonly Uint8Array[]): string {
  return digestOf(secrets.map((secret) => Buffer.from(secret).toString('hex')));
}

function digestOf(value: unknown): string {
  const sorted = (_name: string, part: unknown): unknown =>
    part && typeof part === 'object' && !Array.isArray(part)
      ? Object.fromEntries(Object.entries(part).sort(([one], [other]) => (one < other ? -1 : 1)))
      : part;
  return createHash('sha256').update(JSON.stringify(value, sorted)).digest('hex').slice(0, 8);
}
