import { once } from 'node:events';
import http, { type IncomingHttpHeaders, type IncomingMessage } from 'node:http';
import https from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { jitteredBackoffMs } from '@meridian/core/base/backoff';
import { AwsV4Signer } from 'aws4fetch';
import { BackupTargetError, type BackupTargetProblem } from '../../ports/backup-target.ts';
import { systemRandom } from '../system/system-random.ts';
import type { AwsCredentials } from './aws-credentials.ts';

/** The location of a backup in S3, and how to reach it. */
export interface S3Location {
  readonly bucket: string;
  /** Empty, or ends with a slash. */
  readonly prefix: string;
  /** The region to try first. If it is wrong, the response names the bucket's region. */
  readonly region: string;
  /** The endpoint of S3-compatible storage. Defaults to AWS. */
  readonly endpoint?: URL;
  /** Where the URLs of an `endpoint` contain the bucket name: in the path (the default) or in the host. */
  readonly addressing?: 'path' | 'host' | undefined;
  readonly credentials: () => Promise<AwsCredentials>;
  readonly responseMsMax?: number;
}

export interface S3Request {
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'DELETE';
  /** The object's name. If unset, the request addresses the bucket itself. */
  readonly name?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
}

interface S3Response {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly bytes: Buffer;
}

const ATTEMPTS_MAX = 5;
const [PAUSE_MS_MIN, PAUSE_MS_MAX] = [100, 5_000];
const RESPONSE_MS_MAX = 30_000;
/** Large bodies get more time, enough for the slowest useful connection. */
const BYTES_PER_MS_MIN = 50;
/** Larger than any object, even one with a record of `RECORD_BYTES_MAX`. A misbehaving server must not exhaust memory. */
const RESPONSE_BYTES_MAX = 128 * 1024 * 1024;
/** Error codes that a retry can overcome: corruption in transit, a slow upload, or two concurrent writers. */
const TRANSIENT_CODES =
  /^(BadDigest|XAmzContentSHA256Mismatch|RequestTimeout|ConditionalRequestConflict|OperationAborted)$/;

/** Sends requests to a bucket of S3, or of storage with the same API. */
export class S3Bucket {
  readonly #location: S3Location;
  #region: string;
  /** For error messages. */
  readonly #label: string;

  constructor(location: S3Location) {
    this.#location = location;
    const { bucket, prefix, endpoint, region } = location;
    this.#region = region;
    this.#label = `s3://${bucket}/${prefix}${endpoint ? ` at ${endpoint.origin}` : ''}`;
  }

  /**
   * Retries the request after transient failures. Returns only responses with a status below 300, or
   * with a status or error code in `acceptedErrors`.
   * @throws BackupTargetError
   */
  async send(request: S3Request, acceptedErrors: readonly (number | string)[] = []): Promise<S3Response> {
    const isAccepted = (response: S3Response): boolean =>
      response.status < 300 || acceptedErrors.includes(response.status) || acceptedErrors.includes(errorCode(response));
    for (let tries = 1; ; tries++) {
      const region = this.#region;
      const outcome = await this.#attempt(request, region).catch((error: Error) => error);
      if (outcome instanceof BackupTargetError) throw outcome;
      if (!(outcome instanceof Error) && isAccepted(outcome)) return outcome;
      const bucketRegion = outcome instanceof Error ? region : (regionIn(outcome) ?? region);
      if (tries === ATTEMPTS_MAX || (bucketRegion === region && !isTransient(outcome)))
        throw this.#failure(request, outcome);
      if (bucketRegion !== region) this.#region = bucketRegion;
      else await sleep(jitteredBackoffMs(tries, PAUSE_MS_MIN, PAUSE_MS_MAX, systemRandom));
    }
  }

  /** The error for a response that S3 would never send. */
  notS3Error(): BackupTargetError {
    return new BackupTargetError('INVALID', `${this.#label} does not respond like S3. Check the endpoint.`);
  }

  async #attempt({ method, name, query = {}, headers = {}, body }: S3Request, region: string): Promise<S3Response> {
    const { prefix, credentials, responseMsMax = RESPONSE_MS_MAX } = this.#location;
    const key = name === undefined ? '' : `/${(prefix + name).split('/').map(percentEncode).join('/')}`;
    const search = Object.entries(query).map((pair) => pair.map(percentEncode).join('='));
    const url = `${urlOf(this.#location, region)}${key}?${search.join('&')}`;
    const signer = new AwsV4Signer({ method, url, headers, service: 's3', region, ...(await credentials()) });
    const signed = await signer.sign();
    // Uses `node:http`, because `fetch` would copy the body several times, and delay live requests meanwhile.
    const send = signed.url.protocol === 'http:' ? http.request : https.request;
    const request = send(signed.url, { method, headers: Object.fromEntries(signed.headers) });
    // The server may close the connection after an early response.
    request.on('error', () => undefined);
    let hasTimedOut = false;
    const startTimeoutFor = (bytes: number) =>
      setTimeout(
        () => {
          hasTimedOut = true;
          request.destroy();
        },
        responseMsMax + Math.min(bytes, RESPONSE_BYTES_MAX) / BYTES_PER_MS_MIN,
      );
    let timer = startTimeoutFor(body?.length ?? 0);
    try {
      request.end(body);
      const [response]: IncomingMessage[] = await once(request, 'response');
      clearTimeout(timer);
      timer = startTimeoutFor(Number(response!.headers['content-length'] ?? 0));
      const pieces: Buffer[] = [];
      let bytes = 0;
      for await (const piece of response!) {
        pieces.push(piece);
        bytes += piece.length;
        if (bytes > RESPONSE_BYTES_MAX) throw this.notS3Error();
      }
      return { status: response!.statusCode!, headers: response!.headers, bytes: Buffer.concat(pieces) };
    } catch (error) {
      throw hasTimedOut ? new Error('the S3 server did not respond in time') : error;
    } finally {
      clearTimeout(timer);
      if (!request.writableFinished) request.destroy();
    }
  }

  #failure({ name }: S3Request, outcome: S3Response | Error): BackupTargetError {
    if (outcome instanceof Error) {
      const reason = (outcome as NodeJS.ErrnoException).code ?? outcome.message;
      return new BackupTargetError(
        'UNREACHABLE',
        `Cannot reach ${this.#label} (${reason}). Check the endpoint and the network.`,
        { cause: outcome },
      );
    }
    const [problem, text] = classifyErrorResponse(outcome, name);
    const statusAndCode = `${outcome.status} ${errorCode(outcome)}`.trim();
    return new BackupTargetError(problem, `${this.#label} ${text} (${statusAndCode}).`);
  }
}

function urlOf({ bucket, endpoint, addressing }: S3Location, region: string): string {
  const aws = `s3.${region}.amazonaws.com`;
  // A bucket name with a dot would not match the TLS certificate as a subdomain.
  if (!endpoint) return bucket.includes('.') ? `https://${aws}/${bucket}` : `https://${bucket}.${aws}`;
  const path = endpoint.pathname.replace(/\/$/, '');
  return addressing === 'host'
    ? `${endpoint.protocol}//${bucket}.${endpoint.host}${path}`
    : `${endpoint.origin}${path}/${bucket}`;
}

/** Percent-encodes text the same way as the signature does. Some servers check the signature against the URL exactly as sent. */
function percentEncode(text: string): string {
  return encodeURIComponent(text).replace(/[!'()*]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`);
}

/** Regions are validated because they become part of a host name. */
export const REGION_PATTERN = /^[\w-]{1,64}$/;

/** The bucket's region, if an error response names it. */
function regionIn({ headers, bytes }: S3Response): string | undefined {
  const region = headers['x-amz-bucket-region'] ?? /<Region>([^<]*)</.exec(bytes.toString('latin1', 0, 4_096))?.[1];
  return typeof region === 'string' && REGION_PATTERN.test(region) ? region : undefined;
}

function classifyErrorResponse(response: S3Response, name: string | undefined): readonly [BackupTargetProblem, string] {
  const { status } = response;
  const code = errorCode(response);
  if (code === 'NoSuchBucket') return ['INVALID', 'does not exist'];
  // Requires this error code, because a server that is not S3 would also respond with 404.
  if (code === 'NoSuchKey') return ['NOT_FOUND', `has no object ${name}`];
  if (status === 507 || /Quota|StorageFull/.test(code)) return ['FULL', 'is full'];
  if (code === 'RequestTimeTooSkewed') return ['DENIED', 'rejects requests because the clock of this machine is wrong'];
  if (status === 401 || status === 403 || /Token/.test(code))
    return ['DENIED', 'rejects the credentials, or they lack permission'];
  return isTransient(response) ? ['UNREACHABLE', 'keeps responding with an error'] : ['INVALID', 'rejects the request'];
}

const isTransient = (outcome: S3Response | Error): boolean =>
  outcome instanceof Error ||
  outcome.status === 429 ||
  (outcome.status >= 500 && outcome.status !== 501 && outcome.status !== 507) ||
  TRANSIENT_CODES.test(errorCode(outcome));

const errorCode = ({ bytes }: S3Response): string =>
  /<Code>(\w{1,64})<\/Code>/.exec(bytes.toString('latin1', 0, 4_096))?.[1] ?? '';
