import { readFile } from 'node:fs/promises';
import type { IssuerRule } from '@meridian/core/cluster/access/access-rules';

/** Real key sets are only a few KiB. */
const KEY_SET_BYTES_MAX = 1024 * 1024;
/** Far above what a distant or just started server needs. */
const LOAD_TIMEOUT_MS = 10_000;

/**
 * Loads the text of an issuer's JSON Web Key Set.
 * @throws Error, whose message gives the reason and is safe to log
 */
export async function loadKeys(keys: IssuerRule['keys'], stop: AbortSignal): Promise<string> {
  if (!('url' in keys)) return await read(keys.path);
  return await download(keys.url, AbortSignal.any([stop, AbortSignal.timeout(LOAD_TIMEOUT_MS)]));
}

async function download(url: string, signal: AbortSignal): Promise<string> {
  try {
    // A redirect would let whoever controls any page of that server choose the keys.
    const response = await fetch(url, {
      redirect: 'manual',
      headers: { accept: 'application/jwk-set+json, application/json' },
      signal,
    });
    if (response.status !== 200) {
      await response.body?.cancel();
      throw new Error(
        `the JWT issuer's key set URL responded with HTTP status ${response.status}; check that URL in the cluster file`,
      );
    }
    return await readLimitedText(response);
  } catch (error) {
    // `fetch` reports only "fetch failed", and puts the reason in `cause`.
    const { message, cause } = error as Error & { readonly cause?: NodeJS.ErrnoException };
    throw new Error(cause?.code ?? cause?.message ?? message, { cause: error });
  }
}

async function readLimitedText({ body }: Response): Promise<string> {
  const decoder = new TextDecoder();
  let text = '';
  for await (const part of body ?? []) {
    text += decoder.decode(part, { stream: true });
    if (text.length > KEY_SET_BYTES_MAX)
      throw new Error(
        "the JWT issuer's response is too long for a key set (over 1 MiB); check the key set URL in the cluster file",
      );
  }
  return text;
}

async function read(path: string): Promise<string> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    throw new Error(
      `the issuer's key set file cannot be read (${(error as NodeJS.ErrnoException).code}); check its path and permissions`,
      {
        cause: error,
      },
    );
  }
}
