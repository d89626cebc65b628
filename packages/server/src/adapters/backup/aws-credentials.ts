// Loads AWS credentials for S3 backups from the environment, a file, a command or the AWS SDK.

import { type ExecFileException, execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { orUndefined } from '@meridian/core/base/or-undefined';
import { BackupTargetError } from '../../ports/backup-target.ts';

export interface AwsCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

export interface AwsCredentialSources {
  /** With `aws`, the AWS SDK finds the credentials, including those of EKS, ECS and EC2 roles. */
  readonly credentials?: 'aws';
  /** A command line in the format of AWS's `credential_process`. It runs without a shell. */
  readonly credentialsCommand?: string;
  /** A file in the format of `~/.aws/credentials`. */
  readonly credentialsFile?: string;
  /** The section of the credentials file. Defaults to AWS_PROFILE, or else `default`. */
  readonly profile?: string;
}

const COMMAND_MS_MAX = 60_000;
/** Temporary credentials are renewed this long before they expire, so that no request is rejected. */
const RENEWED_BEFORE_MS = 5 * 60_000;
/** After this time the command runs again even if it reported no expiration, because its keys may have been rotated. */
const CACHED_MS_MAX = 10 * 60_000;
const NO_EXPIRATION_CACHE_MS = 5_000;

/**
 * Returns a function that provides valid credentials, which may change over time. If no source is set, they come from the
 * environment, or from the profile that the environment names. Only `aws` may query a metadata service.
 * @throws BackupTargetError INVALID, which contains no secret
 */
export function awsCredentials(
  { credentials, credentialsCommand, credentialsFile, profile: configuredProfile }: AwsCredentialSources,
  environment: NodeJS.ProcessEnv,
): () => Promise<AwsCredentials> {
  const { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN, AWS_PROFILE } = environment;
  const profile = configuredProfile ?? (AWS_PROFILE || 'default');
  if (credentials === 'aws') return fromLibrary();
  if (credentialsCommand !== undefined) return fromCommand(credentialsCommand);
  if (credentialsFile !== undefined) return () => fromFile(credentialsFile, profile);
  if (AWS_PROFILE && !AWS_ACCESS_KEY_ID)
    return () => fromFile(environment.AWS_SHARED_CREDENTIALS_FILE || join(homedir(), '.aws', 'credentials'), profile);
  const source = 'The environment (AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY)';
  return async () => validCredentials(source, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN);
}

/**
 * Gets credentials from the AWS SDK, which reads the process environment, and renews credentials before they expire.
 * The SDK would cache credentials without an expiration forever, although their file may be rewritten. So for those,
 * a new provider is created after `NO_EXPIRATION_CACHE_MS`.
 */
function fromLibrary(): () => Promise<AwsCredentials> {
  let provider: Promise<() => Promise<AwsCredentials & { readonly expiration?: Date }>> | undefined;
  let cachedUntilMs = 0;
  return async () => {
    if (!provider || Date.now() > cachedUntilMs) {
      provider = import('@aws-sdk/credential-provider-node').then(({ defaultProvider }) =>
        defaultProvider({ ignoreCache: true }),
      );
      cachedUntilMs = Date.now() + NO_EXPIRATION_CACHE_MS;
    }
    const found = await (await provider)().catch(({ name }: Error) => {
      // The error's message may quote a response, which may contain a secret.
      const places = 'the environment, the profile AWS_PROFILE in ~/.aws, and the roles of EKS, ECS and EC2';
      throw new BackupTargetError(
        'DENIED',
        `The AWS SDK found no credentials (${name}). It searches ${places}. Provide the credentials for the backup bucket in one of these.`,
      );
    });
    if (found.expiration) cachedUntilMs = Number.POSITIVE_INFINITY;
    return validCredentials('The AWS SDK', found.accessKeyId, found.secretAccessKey, found.sessionToken);
  };
}

async function fromFile(path: string, profile: string): Promise<AwsCredentials> {
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    throw new BackupTargetError(
      'INVALID',
      `Cannot read the credentials file ${path} (${error.code}). Check its path and permissions.`,
    );
  });
  const values = new Map<string, string>();
  let section: string | undefined;
  for (const line of text.split('\n')) {
    section = /^\s*\[\s*(.*?)\s*\]/.exec(line)?.[1] ?? section;
    const [, key, value] = /^\s*(\w+)\s*[=:]\s*(\S*)/.exec(line) ?? [];
    if (section === profile && key !== undefined && value !== undefined) values.set(key.toLowerCase(), value);
  }
  const source = `The profile ${profile} of the credentials file ${path}`;
  const [id, secret, token] = ['aws_access_key_id', 'aws_secret_access_key', 'aws_session_token'].map((key) =>
    values.get(key),
  );
  return validCredentials(source, id, secret, token);
}

function fromCommand(commandLine: string): () => Promise<AwsCredentials> {
  const [program = '', ...args] = [...commandLine.matchAll(/"([^"]*)"|(\S+)/g)].map(
    ([, quoted, word]) => quoted ?? word!,
  );
  let latestRun: { readonly credentials: Promise<AwsCredentials>; untilMs: number } | undefined;
  const run = async (): Promise<AwsCredentials> => {
    // This stays 0 if the command fails, so that the next request runs it again.
    let cachedUntilMs = 0;
    try {
      const output = parseJsonObject(await outputOf(program, args));
      if (output.Version !== 1)
        throw new BackupTargetError(
          'INVALID',
          'The credentialsCommand of the backup target did not print JSON with "Version": 1.',
        );
      const { AccessKeyId, SecretAccessKey, SessionToken, Expiration } = output;
      const credentials = validCredentials(
        'The credentialsCommand of the backup target',
        AccessKeyId,
        SecretAccessKey,
        SessionToken,
      );
      const expiresMs = typeof Expiration === 'string' ? Date.parse(Expiration) : Number.POSITIVE_INFINITY;
      cachedUntilMs = Math.min(expiresMs - RENEWED_BEFORE_MS, Date.now() + CACHED_MS_MAX);
      return credentials;
    } finally {
      if (latestRun) latestRun.untilMs = cachedUntilMs;
    }
  };
  return () => {
    // Requests that arrive while the command is running wait for that run.
    if (!latestRun || !(Date.now() < latestRun.untilMs))
      latestRun = { credentials: run(), untilMs: Number.POSITIVE_INFINITY };
    return latestRun.credentials;
  };
}

async function outputOf(program: string, args: readonly string[]): Promise<string> {
  try {
    return (await promisify(execFile)(program, args, { timeout: COMMAND_MS_MAX, windowsHide: true })).stdout;
  } catch (error) {
    // Only the error code is shown, because the rest of the error contains the output and the arguments, which may be secret.
    const { killed, code } = error as ExecFileException;
    const reason = killed ? `timed out after ${COMMAND_MS_MAX / 1_000} seconds` : `code ${code}`;
    throw new BackupTargetError(
      'INVALID',
      `The credentialsCommand of the backup target failed (${reason}). Run that command by hand to see its error.`,
    );
  }
}

function parseJsonObject(json: string): Readonly<Record<string, unknown>> {
  return orUndefined(() => Object(JSON.parse(json))) ?? {};
}

/** Rejects characters that are invalid in an HTTP header, because the invalid-header error would reveal the secret. */
function validCredentials(source: string, id: unknown, secret: unknown, token: unknown): AwsCredentials {
  const isUsable = (value: unknown): value is string => typeof value === 'string' && /^[\x21-\x7e]+$/.test(value);
  if (!isUsable(id) || !isUsable(secret) || !(token === undefined || token === '' || isUsable(token)))
    throw new BackupTargetError(
      'INVALID',
      `${source} has no usable access key and secret key. Provide both for the backup bucket, without spaces or line breaks.`,
    );
  return { accessKeyId: id, secretAccessKey: secret, ...(token ? { sessionToken: token } : {}) };
}
