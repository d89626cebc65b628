// Parses backup URLs, checks them against the allowed locations, and opens the directory or S3 target.

import { realpath } from 'node:fs/promises';
import { basename, dirname, isAbsolute, join, resolve, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type BackupTarget, BackupTargetError } from '../../ports/backup-target.ts';
import { type AwsCredentialSources, awsCredentials } from './aws-credentials.ts';
import { openDirectoryTarget } from './directory-target.ts';
import { REGION_PATTERN, type S3Location } from './s3-bucket.ts';
import { S3Target } from './s3-target.ts';

export interface BackupTargetOptions extends AwsCredentialSources, Pick<S3Location, 'addressing'> {
  /**
   * The endpoint of S3-compatible storage, such as `https://minio.example.com`. Defaults to the endpoint in the environment, or else AWS.
   */
  readonly endpoint?: string;
  readonly environment?: NodeJS.ProcessEnv;
  /** Whether the target is only read. If so, a missing directory is not created. */
  readonly isRead?: boolean;
}

/** Where nodes may write backups. */
export interface BackupLocationRules {
  /** The stores' directories, which must not contain backups. */
  readonly stores: readonly string[];
  /** A backup must be at or below one of these URLs. `undefined` allows all. */
  readonly places: readonly string[] | undefined;
}

/** A parsed backup location: a directory, or an S3 bucket with a prefix that is empty or ends with a slash. */
type BackupLocation = { readonly folder: string } | { readonly bucket: string; readonly prefix: string };

const NOT_LISTED =
  'The cluster file does not allow backups in this location. Use one of its backup.targets, or a location in backup.places.';
const IN_STORE =
  'A backup must not be in the directory of a store: it would be lost with the store. Use another location.';
const NO_TARGET = 'Backups need a directory or a bucket. Examples: file:///backups, s3://bucket/prefix.';
const NO_ENDPOINT = 'The storage endpoint is not a URL. Example: https://minio.example.com.';

/**
 * Opens the target at a URL or absolute path, and checks that it is readable.
 * @throws BackupTargetError, which never quotes a URL that could contain a secret
 */
export async function openBackupTarget(url: string, options: BackupTargetOptions = {}): Promise<BackupTarget> {
  const location = parseLocation(url);
  if ('folder' in location) return openDirectoryTarget(location.folder, options.isRead);
  const { environment = process.env } = options;
  const endpoint = options.endpoint ?? (environment.AWS_ENDPOINT_URL_S3 || environment.AWS_ENDPOINT_URL);
  const region = environment.AWS_REGION || environment.AWS_DEFAULT_REGION || 'us-east-1';
  if (!REGION_PATTERN.test(region))
    throw new BackupTargetError('INVALID', 'AWS_REGION is not a valid region. Example: eu-west-1.');
  const bucket = new S3Target({
    ...location,
    region,
    addressing: options.addressing,
    credentials: awsCredentials(options, environment),
    ...(endpoint ? { endpoint: parseUrl(endpoint, /^https?:/i, NO_ENDPOINT) } : {}),
  });
  await bucket.check();
  return bucket;
}

/**
 * Checks a target's URL before anything is created there. Symbolic links are followed.
 * @throws BackupTargetError INVALID, with the same message whether or not the location exists
 */
export async function ensureAllowed(url: string, { stores, places }: BackupLocationRules): Promise<void> {
  const location = parseLocation(url);
  if (places && !(await isInAny(location, places))) throw new BackupTargetError('INVALID', NOT_LISTED);
  if (await isInAny(location, stores)) throw new BackupTargetError('INVALID', IN_STORE);
}

/** Whether `url` is at or below `outer`, however the two are spelled. */
export function isAtOrBelow(url: string, outer: string): Promise<boolean> {
  return isInAny(parseLocation(url), [outer]);
}

/** Whether a location is at or below one of these URLs or paths. */
async function isInAny(location: BackupLocation, urls: readonly string[]): Promise<boolean> {
  const candidates = urls.map(parseLocation);
  if ('bucket' in location) {
    // Some object stores resolve `..` as a file system does.
    if (location.prefix.split(/[/\\]/).includes('..')) return false;
    return candidates.some(
      (candidate) =>
        'bucket' in candidate && candidate.bucket === location.bucket && location.prefix.startsWith(candidate.prefix),
    );
  }
  const resolvedPath = join(await resolveSymlinks(location.folder), sep);
  for (const candidate of candidates)
    if ('folder' in candidate && resolvedPath.startsWith(join(await resolveSymlinks(candidate.folder), sep)))
      return true;
  return false;
}

/** Resolves symbolic links, even for a directory that does not exist yet. */
function resolveSymlinks(path: string): Promise<string> {
  const parent = dirname(path);
  return realpath(path).catch(async () =>
    parent === path ? path : join(await resolveSymlinks(parent), basename(path)),
  );
}

function parseLocation(url: string): BackupLocation {
  if (isAbsolute(url)) return { folder: resolve(url) };
  const target = parseUrl(url, /^(?:file:\/\/\/(?!.*%2f)|s3:\/\/\w[\w.-]+\w(?:\/|$))/i, NO_TARGET);
  if (target.protocol === 'file:') return { folder: resolve(fileURLToPath(target)) };
  const prefix = decodeURIComponent(target.pathname).replace(/^\/+|\/+$/g, '');
  return { bucket: target.hostname, prefix: prefix && `${prefix}/` };
}

function parseUrl(text: string, format: RegExp, problem: string): URL {
  if (/:\/\/[^?#]*:[^?#]*@/.test(text) || (URL.canParse(text) && new URL(text).username !== ''))
    throw new BackupTargetError(
      'INVALID',
      'URLs must not contain credentials. Use AWS_ACCESS_KEY_ID, credentialsFile or credentialsCommand.',
    );
  try {
    const url = new URL(text);
    decodeURIComponent(url.pathname);
    if (format.test(text) && !url.search && !url.hash) return url;
  } catch {
    // The parse error would quote the URL.
  }
  throw new BackupTargetError('INVALID', problem);
}
