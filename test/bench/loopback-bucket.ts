import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

const RESPONSE_MS = 30;
const PAGE_OBJECTS = 1_000;

export interface LoopbackBucket {
  readonly url: string;
  /** The variables with which a command finds it. */
  readonly env: Readonly<Record<string, string>>;
  close(): void;
}

/** Serves objects to be listed and read, as S3 does in the same region: each response comes after 30 ms. */
export async function serveBucket(objects: ReadonlyMap<string, Uint8Array>): Promise<LoopbackBucket> {
  const names = [...objects.keys()].sort();
  const pageOf = (query: URLSearchParams): string => {
    const [prefix, after] = [query.get('prefix') ?? '', query.get('continuation-token') ?? ''];
    const rest = names.filter((name) => name.startsWith(prefix) && name > after);
    const page = rest.slice(0, Number(query.get('max-keys') ?? PAGE_OBJECTS));
    const items = page.map(
      (name) => `<Contents><Key>${name}</Key><Size>${objects.get(name)?.length}</Size></Contents>`,
    );
    const next = `<IsTruncated>true</IsTruncated><NextContinuationToken>${page.at(-1)}</NextContinuationToken>`;
    return `<ListBucketResult>${items.join('')}${rest.length > page.length ? next : ''}</ListBucketResult>`;
  };
  const server = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://bucket');
    const body = searchParams.has('list-type') ? pageOf(searchParams) : objects.get(pathname.slice('/bucket/'.length));
    void sleep(RESPONSE_MS).then(() =>
      response.writeHead(body ? 200 : 404).end(body ?? '<Error><Code>NoSuchKey</Code></Error>'),
    );
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const AWS_ENDPOINT_URL_S3 = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const env = { AWS_ENDPOINT_URL_S3, AWS_ACCESS_KEY_ID: 'bench', AWS_SECRET_ACCESS_KEY: 'bench' };
  return { url: 's3://bucket', env, close: () => void server.close() };
}
