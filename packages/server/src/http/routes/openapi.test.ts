// @module-tag ci

import { readFileSync } from 'node:fs';
import { Ajv2020, type ValidateFunction } from 'ajv/dist/2020.js';
import { beforeAll, describe, expect, it } from 'vitest';
import { JSON_HEADERS, type Opened, openHttp } from '../http.testing.ts';
import { extractModels } from './openapi-models.ts';

interface Operation {
  readonly summary?: string;
  readonly tags?: readonly string[];
  readonly operationId?: string;
  readonly parameters?: readonly {
    readonly name: string;
    readonly in: string;
    readonly schema: object;
    readonly required?: boolean;
    readonly example?: unknown;
  }[];
  readonly requestBody?: { readonly content: Record<string, { schema: Record<string, unknown>; example?: unknown }> };
  readonly responses: Record<
    string,
    { readonly content?: Record<string, { schema: object }>; readonly headers?: object }
  >;
}

const RETIRE = '{"action":"retire","store":"us-east-2"}';
const LAYOUT = '{"regions":[{"name":"us-east","stores":[{"name":"us-east-1"}]}]}';

let opened: Opened;
let document: {
  openapi: string;
  info: { version: string };
  paths: Record<string, Record<string, Operation>>;
  components: { schemas: Record<string, object> };
};

beforeAll(async () => {
  opened = await openHttp({ withWan: true, cluster: { regions: { 'us-east': 2, 'eu-central': 1 } } });
  document = (await opened.call('GET', '/openapi.json')).json();
});

const CONTRACT = {
  '/kv/{key}': ['get', 'put', 'patch', 'delete'],
  '/kv/': ['get', 'post', 'delete'],
  '/kv/batch': ['post'],
  '/transaction': ['post'],
  '/namespaces/{ns}/transaction': ['post'],
  '/namespaces/{ns}/kv/{key}': ['get', 'put', 'patch', 'delete'],
  '/namespaces/{ns}/kv/': ['get', 'post', 'delete'],
  '/namespaces/{ns}/kv/batch': ['post'],
  '/watch': ['get'],
  '/namespaces/{ns}/watch': ['get'],
  '/namespaces': ['get'],
  '/namespaces/{ns}': ['get', 'put', 'delete'],
  '/namespaces/{ns}/ledger': ['get'],
  '/namespaces/{ns}/ledger/restore': ['post'],
  '/namespaces/{ns}/partitions': ['get'],
  '/namespaces/{ns}/deletions': ['post'],
  '/namespaces/{ns}/restore': ['post'],
  '/replicate/': ['post'],
  '/replicate/sync': ['post'],
  '/replicate/changes': ['get'],
  '/health/': ['get'],
  '/health/cluster': ['get'],
  '/health/live': ['get'],
  '/health/ready': ['get'],
  '/metrics': ['get'],
  '/admin/metrics': ['get'],
  '/admin/regions': ['get'],
  '/admin/requests': ['get'],
  '/admin/inspect': ['get'],
  '/admin/ring': ['get'],
  '/admin/machine': ['get'],
  '/admin/rings': ['get'],
  '/admin/busy-keys': ['get'],
  '/admin/test-alert': ['post'],
  '/admin/history': ['get'],
  '/admin/upgrade': ['get', 'post'],
  '/admin/rebalance': ['get', 'post'],
  '/admin/layout': ['get', 'post', 'put'],
  '/admin/loss': ['post'],
  '/admin/refill': ['post'],
  '/admin/keep-rows': ['post'],
  '/admin/disputes': ['get'],
  '/admin/drop-restored': ['post'],
  '/admin/drop-restored/preview': ['post'],
  '/admin/start': ['post'],
  '/admin/erasure': ['get', 'post'],
  '/admin/wan': ['get', 'post'],
  '/admin/backups': ['get', 'post'],
  '/admin/restore': ['post'],
  '/admin/restore-access': ['post'],
  '/admin/restore/{ns}': ['post'],
  '/admin/tokens': ['get', 'post'],
  '/admin/tokens/{id}': ['delete'],
  '/admin/grants': ['get'],
  '/admin/roles': ['get'],
  '/admin/roles/{name}': ['get', 'put', 'delete'],
};

describe('/openapi.json', () => {
  it('is OpenAPI 3.1 with exactly the paths of the API', () => {
    expect(document.openapi).toBe('3.1.0');
    expect(document.info.version).toBe('1.2.3');
    const paths = Object.fromEntries(
      Object.entries(document.paths).map(([path, operations]) => [
        path,
        Object.keys(operations)
          .filter((method) => method !== 'head')
          .sort(),
      ]),
    );
    expect(paths).toEqual(
      Object.fromEntries(Object.entries(CONTRACT).map(([path, methods]) => [path, [...methods].sort()])),
    );
  });

  it('names each operation', () => {
    const ids = Object.values(document.paths).flatMap((operations) =>
      Object.values(operations).map(({ operationId }) => operationId),
    );
    expect(ids.filter((id) => !/^[a-z][A-Za-z]{3,}$/.test(id ?? ''))).toEqual([]);
    expect(new Set(ids).size).toBe(ids.length);
    expect(document.paths['/namespaces/{ns}/kv/{key}']?.get?.operationId).toBe('getValueInNamespace');
  });

  it('describes parameters, headers, bodies and problems', () => {
    const put = document.paths['/namespaces/{ns}/kv/{key}']?.put as Operation;
    const names = (where: string) =>
      put.parameters
        ?.filter((parameter) => parameter.in === where)
        .map((parameter) => parameter.name)
        .sort();
    expect(names('path')).toEqual(['key', 'ns']);
    expect(names('query')).toEqual(['consistency', 'ttl']);
    expect(names('header')).toEqual([
      'Idempotency-Key',
      'If-Match',
      'If-None-Match',
      'Meridian-Context',
      'Meridian-Overlap',
      'Meridian-Receipt',
      'Meridian-Session',
      'Meridian-Timeout',
      'Meridian-Turn',
      'X-Request-Id',
    ]);
    expect(put.requestBody?.content['application/json']?.schema).toEqual({ $ref: '#/components/schemas/PutEnvelope' });
    expect(document.components.schemas.PutEnvelope).toMatchObject({ required: ['value'], additionalProperties: false });
    expect(Object.keys(put.requestBody?.content ?? {})).toContain('*/*');
    expect(Object.keys(put.responses)).toEqual(
      expect.arrayContaining(['200', '201', '400', '404', '409', '412', '413', '415', '429', '503', '504', '507']),
    );
    expect(put.responses).not.toHaveProperty('501');
    expect(put.responses['507']?.content?.['application/problem+json']?.schema).toEqual({
      $ref: '#/components/schemas/Problem',
    });
    expect(put.responses['200']?.headers).toHaveProperty('Meridian-Context');
  });

  it.each([
    ['put', '/kv/{key}', ['CONDITION_FAILED', 'CONDITION_NEEDS_STRONG_NAMESPACE']],
    ['delete', '/kv/{key}', ['CONDITION_FAILED', 'CONDITION_NEEDS_STRONG_NAMESPACE', 'KEY_NOT_FOUND']],
    ['patch', '/kv/{key}', ['CONDITION_FAILED', 'CONDITION_NEEDS_STRONG_NAMESPACE', 'KEY_NOT_FOUND', 'WRONG_TYPE']],
    ['patch', '/kv/{key}', ['UPGRADE_NOT_READY']],
    ['post', '/kv/', ['CONDITION_FAILED', 'CONDITION_NEEDS_STRONG_NAMESPACE', 'KEY_EXISTS']],
  ] as const)('lists the errors of %s %s', (method, path, codes) => {
    for (const base of ['', '/namespaces/{ns}']) {
      const texts = JSON.stringify(document.paths[base + path]?.[method]?.responses);
      for (const code of [...codes, 'QUORUM_UNAVAILABLE', 'OUTCOME_UNKNOWN', 'RATE_LIMITED', 'STORE_FULL'])
        expect(texts, code).toContain(`\`${code}\``);
    }
  });

  it('describes raw values', () => {
    for (const path of ['/kv/{key}', '/namespaces/{ns}/kv/{key}'])
      expect(Object.keys(document.paths[path]?.get?.responses['200']?.content ?? {})).toEqual([
        'application/json',
        '*/*',
      ]);
  });

  it('has a summary for every operation', () => {
    for (const operations of Object.values(document.paths))
      for (const operation of Object.values(operations)) expect(operation.summary).toBeTruthy();
  });

  it('has an example for every body and every required parameter', () => {
    const operations = Object.values(document.paths).flatMap((path) => Object.values(path));
    const missing = operations.flatMap(({ operationId, parameters = [], requestBody }) =>
      [
        ...parameters.filter(({ required }) => required),
        ...Object.entries(requestBody?.content ?? {}).map(([name, { example }]) => ({ name, example })),
      ].flatMap(({ name, example }) => (example === undefined ? `${operationId}: ${name}` : [])),
    );
    expect(missing, 'Add them to examples.ts.').toEqual([]);
  });

  it('has a valid schema for every parameter and JSON body', () => {
    const ajv = new Ajv2020({ strictTypes: false, validateFormats: false });
    // Ajv's own `discriminator` rejects a mapping.
    ajv.addVocabulary(['components', 'discriminator']);
    const operations = Object.values(document.paths).flatMap((path) => Object.values(path));
    const parameters = operations.flatMap(({ parameters: all = [] }) => all.map(({ schema }) => schema));
    const bodies = operations.flatMap(({ requestBody }) => requestBody?.content['application/json']?.schema ?? []);
    expect(Math.min(parameters.length, bodies.length)).toBeGreaterThan(10);
    for (const schema of [...parameters, ...bodies])
      expect(
        () => ajv.compile({ ...(schema as object), components: document.components }),
        JSON.stringify(schema),
      ).not.toThrow();
  });

  it('has no broken references', () => {
    for (const [, name] of JSON.stringify(document).matchAll(/"\$ref":"#\/components\/schemas\/([^"]+)"/g))
      expect(document.components.schemas).toHaveProperty(name as string);
  });
});

describe('for generators of clients', () => {
  type Part = Readonly<Record<string, unknown>>;
  /** All objects in a part of the document, with their paths. */
  const partsOf = (part: unknown, path = ''): readonly (readonly [string, Part])[] =>
    typeof part === 'object' && part !== null
      ? [[path, part as Part], ...Object.entries(part).flatMap(([name, inner]) => partsOf(inner, `${path} ${name}`))]
      : [];

  it('every object, and every choice between types, is a model with a name', () => {
    const needsName = ({ type, anyOf, oneOf = anyOf }: Part) =>
      type === 'object' || (Array.isArray(oneOf) && oneOf.filter((choice) => choice.type !== 'null').length > 1);
    const unnamed = partsOf(document)
      .filter(([path, part]) => needsName(part) && !/^ components schemas \w+$/.test(path))
      .map(([path]) => path);
    expect(unnamed, 'Declare objects with `model` or `strictModel`, and give others a `title`.').toEqual([]);
    // In Go, `NewToken` and `NullableToken` are made for the model `Token`.
    for (const name of Object.keys(document.components.schemas))
      expect(name).toMatch(/^(?!New|Nullable|Inline)(?:[A-Z][a-z]+)+$/);
  });

  it('no model has two names', () => {
    const names = new Map<string, string>();
    for (const [name, schema] of Object.entries(document.components.schemas)) {
      if (Object.keys((schema as Part).properties ?? {}).length === 0) continue;
      const shape = JSON.stringify(schema, (key, value) => (key === 'description' ? undefined : value));
      expect(names.get(shape) ?? name).toBe(name);
      names.set(shape, name);
    }
  });

  it('no name has two models', () => {
    const respond = (type: string) => ({ content: { 'application/json': { schema: { title: 'Count', type } } } });
    expect(() => extractModels([{ responses: { 200: respond('integer'), 201: respond('string') } }])).toThrow(
      '"Count"',
    );
  });

  it('parameters have their types, and numbers have 64 bits', () => {
    const parameters = document.paths['/kv/']?.get?.parameters ?? [];
    expect(Object.fromEntries(parameters.map(({ name, schema }) => [name, schema]))).toMatchObject({
      reverse: { type: 'boolean', default: false },
      limit: { type: 'integer' },
      consistency: { $ref: '#/components/schemas/Consistency' },
    });
    for (const [path, { type, format, enum: words }] of partsOf(document)) {
      if (Array.isArray(words)) expect(words, path).not.toContain('true');
      if (type === 'integer' || type === 'number') expect(['int64', 'double'], path).toContain(format);
    }
  });

  it('each kind of operation leads to its model', () => {
    expect(document.components.schemas.TransactionOperation).toHaveProperty(
      'discriminator.mapping.check',
      '#/components/schemas/TransactionCheck',
    );
  });

  it('`raw` takes both booleans, and its short forms', async () => {
    await opened.call('PUT', '/kv/seven', { headers: JSON_HEADERS, payload: '{"value":7}' });
    for (const query of ['raw', 'raw=', 'raw=1', 'raw=true', 'raw=True'])
      expect((await opened.call('GET', `/kv/seven?${query}`)).json(), query).toBe(7);
    expect((await opened.call('GET', '/kv/seven?raw=false')).json()).toMatchObject({ value: 7 });
  });

  it('a boolean may be written as in Python, but not in any way', async () => {
    await opened.call('PUT', '/kv/eight', { headers: JSON_HEADERS, payload: '{"value":8}' });
    const list = async (values: string) => (await opened.call('GET', `/kv/?prefix=eight&values=${values}`)).json();
    expect((await list('True')).items[0]).toHaveProperty('value', 8);
    expect((await list('False')).items[0]).not.toHaveProperty('value');
    for (const values of ['', '0', 'no', 'true&values=true'])
      expect(await list(values), values).toHaveProperty('detail', '"values" must be true or false.');
  });
});

describe('responses', () => {
  const ajv = new Ajv2020({ strict: false, validateFormats: false });
  const checkOf = (path: string, method: string, status: number, type: string): ValidateFunction => {
    const schema = document.paths[path]?.[method]?.responses[status]?.content?.[type]?.schema;
    expect(schema, `${method} ${path} ${status}`).toBeDefined();
    return ajv.compile({ ...(schema as object), components: document.components });
  };

  it.each([
    ['PUT', '/kv/a', '/kv/{key}', '{"value":{"a":1}}', 201],
    ['PUT', '/kv/a', '/kv/{key}', '{"value":{"a":1},"ttl":60}', 200],
    ['GET', '/kv/a', '/kv/{key}', undefined, 200],
    ['GET', '/kv/none', '/kv/{key}', undefined, 404],
    ['PATCH', '/kv/n', '/kv/{key}', '{"increment":1}', 201],
    ['PATCH', '/kv/n', '/kv/{key}', '{"increment":0.5}', 200],
    ['PATCH', '/kv/n', '/kv/{key}', '{"ttl":60}', 200],
    ['PATCH', '/kv/o', '/kv/{key}', '{"merge":{"a":1},"create":true}', 201],
    ['PATCH', '/kv/o', '/kv/{key}', '{"increment":{"a":1}}', 200],
    ['PATCH', '/kv/a', '/kv/{key}', '{"increment":1}', 409],
    ['POST', '/kv/', '/kv/', '{"key":"b","value":[]}', 201],
    ['POST', '/kv/', '/kv/', '{"key":"b","value":[]}', 409],
    ['POST', '/kv/', '/kv/', '{', 400],
    ['GET', '/kv/', '/kv/', undefined, 200],
    ['DELETE', '/kv/?prefix=b', '/kv/', undefined, 200],
    ['DELETE', '/kv/', '/kv/', undefined, 400],
    ['GET', '/kv/?values=false', '/kv/', undefined, 200],
    ['POST', '/kv/batch', '/kv/batch', '{"operations":[{"op":"get","key":"a"}]}', 200],
    ['PUT', '/namespaces/shop', '/namespaces/{ns}', '{}', 201],
    ['GET', '/namespaces', '/namespaces', undefined, 200],
    ['GET', '/namespaces/shop', '/namespaces/{ns}', undefined, 200],
    ['GET', '/namespaces/shop/ledger?key=a', '/namespaces/{ns}/ledger', undefined, 200],
    ['POST', '/replicate/', '/replicate/', '{"records":[]}', 200],
    ['POST', '/replicate/sync', '/replicate/sync', '{}', 200],
    ['GET', '/replicate/changes', '/replicate/changes', undefined, 200],
    ['GET', '/health/', '/health/', undefined, 200],
    ['GET', '/admin/regions', '/admin/regions', undefined, 200],
    ['GET', '/admin/requests', '/admin/requests', undefined, 200],
    ['GET', '/admin/history', '/admin/history', undefined, 200],
    ['GET', '/admin/inspect?key=a', '/admin/inspect', undefined, 200],
    ['GET', '/admin/rings', '/admin/rings', undefined, 200],
    ['GET', '/admin/ring?key=a', '/admin/ring', undefined, 200],
    ['GET', '/admin/upgrade', '/admin/upgrade', undefined, 200],
    ['POST', '/admin/upgrade', '/admin/upgrade', '{"action":"finish"}', 200],
    ['POST', '/admin/erasure', '/admin/erasure', '{"step":"remove"}', 200],
    ['POST', '/admin/loss', '/admin/loss', '{"action":"accept"}', 200],
    ['POST', '/admin/start', '/admin/start', '{"action":"alone"}', 200],
    ['GET', '/admin/disputes', '/admin/disputes', undefined, 200],
    ['POST', '/admin/keep-rows', '/admin/keep-rows', '{"store":"us-east-1"}', 409],
    ['POST', '/admin/drop-restored/preview', '/admin/drop-restored/preview', '{"store":"us-east-1"}', 200],
    ['POST', '/admin/drop-restored', '/admin/drop-restored', '{"store":"none"}', 400],
    ['POST', '/admin/refill', '/admin/refill', '{"store":"us-east-2"}', 202],
    ['GET', '/admin/layout', '/admin/layout', undefined, 200],
    ['POST', '/admin/layout', '/admin/layout', RETIRE, 200],
    ['POST', '/admin/layout', '/admin/layout', '{"action":"retire","store":"us-east-1"}', 409],
    ['POST', '/admin/rebalance', '/admin/rebalance', '{"dryRun":true}', 200],
    ['POST', '/admin/rebalance', '/admin/rebalance', '{"dryRun":false}', 400],
    ['POST', '/admin/rebalance', '/admin/rebalance', '{"action":"pause"}', 200],
    ['POST', '/admin/rebalance', '/admin/rebalance', `{"dryRun":false,"version":3,"layout":${LAYOUT}}`, 202],
    ['POST', '/admin/rebalance', '/admin/rebalance', `{"dryRun":false,"version":9,"layout":${LAYOUT}}`, 409],
    ['GET', '/admin/rebalance', '/admin/rebalance', undefined, 200],
  ])('match their description: %s %s', async (method, url, path, payload, status) => {
    // Only a store that is down can be retired.
    if (payload === RETIRE)
      await opened.node.onCluster(async (cluster) => {
        cluster.crash('us-east-2');
        await cluster.settle();
      });
    const response = await opened.call(method, url, payload === undefined ? {} : { headers: JSON_HEADERS, payload });
    expect(response.statusCode).toBe(status);
    const type = status < 400 ? 'application/json' : 'application/problem+json';
    const check = checkOf(path, method.toLowerCase(), status, type);
    expect(check(response.json()), JSON.stringify(check.errors)).toBe(true);
  });
});

describe('/docs', () => {
  it('is a page that works without other servers, over plain HTTP', async () => {
    const page = await opened.call('GET', '/docs/');
    expect(page.statusCode).toBe(200);
    expect(page.headers['content-type']).toContain('text/html');
    const policy = page.headers['content-security-policy'] as string;
    expect(policy).not.toContain('upgrade-insecure-requests');
    expect(page.payload).not.toMatch(/(?:src|href)="(?:https?:)?\/\//);
    const links = [...page.payload.matchAll(/(?:src|href)="([^"]+)"/g)].map(
      ([, link]) => new URL(link as string, 'http://a/docs/').pathname,
    );
    expect(links.length).toBeGreaterThan(3);
    for (const link of links) expect((await opened.call('GET', link)).statusCode, link).toBe(200);
    expect((await opened.call('GET', '/docs/json')).json().openapi).toBe('3.1.0');
  });

  it("lists the README's endpoints first, and leaves the tags of /openapi.json alone", async () => {
    const readme = readFileSync(new URL('../../../../../README.md', import.meta.url), 'utf8');
    const inReadme = [...readme.matchAll(/^\| (`[A-Z][A-Z`, ]+) (\/[^`?]*)/gm)].flatMap(([, methods = '', path]) =>
      (methods.match(/[A-Z]+/g) ?? []).map((method) => `${method} ${path}`),
    );
    const { tags, paths } = (await opened.call('GET', '/docs/json')).json();
    const first = Object.entries(paths as typeof document.paths).flatMap(([path, methods]) =>
      Object.entries(methods)
        .filter(([, operation]) => operation.tags?.includes(tags[0].name))
        .map(([method]) => `${method.toUpperCase()} ${path}`),
    );
    expect(first).toHaveLength(10);
    expect(first.toSorted()).toEqual(inReadme.toSorted());
    const fresh = await openHttp();
    await fresh.call('GET', '/docs/json');
    expect((await fresh.call('GET', '/openapi.json')).payload).not.toContain(tags[0].name);
  });

  it('works without the trailing slash', async () => {
    const page = await opened.call('GET', '/docs');
    const links = [...page.payload.matchAll(/(?:src|href)="([^"]+)"/g)].map(
      ([, link]) => new URL(link as string, 'http://a/docs').pathname,
    );
    for (const link of links) expect((await opened.call('GET', link)).statusCode, link).toBe(200);
  });
});

it('describes `Meridian-Warning` for every response', () => {
  for (const { responses } of Object.values(document.paths).flatMap((path) => Object.values(path)))
    for (const { headers } of Object.values(responses))
      expect(headers).toHaveProperty('Meridian-Warning', { $ref: '#/components/headers/Warning' });
  expect(document.components).toHaveProperty('headers.Warning.schema.type', 'string');
});
