// @module-tag ci

import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { request as plainRequest } from 'node:http';
import { request as tlsRequest } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { PREREQUISITE_LABEL } from '@meridian/server/http/routes/examples';
import { describe, expect, it, onTestFinished } from 'vitest';
import { type Demo, REDIS_PORT_OFFSET, startDemo } from '../support/demo.ts';
import { eventually } from '../support/eventually.ts';
import { freeBasePort } from '../support/free-ports.ts';
import { ask } from '../support/http.ts';
import { Section } from '../support/manual.ts';
import { MeridianProcess } from '../support/meridian-process.ts';
import { withPortsOf } from '../support/page-examples.ts';

const JSON_MEDIA = 'application/json';

interface Operation {
  readonly operationId: string;
  readonly description?: string;
  readonly parameters?: readonly {
    readonly name: string;
    readonly in: string;
    readonly required?: boolean;
    readonly example?: string | boolean;
    readonly schema: { readonly default?: string | number | boolean };
  }[];
  readonly requestBody?: { readonly content: Readonly<Record<string, { readonly example?: unknown }>> };
}
type Call = Operation & { readonly method: string; readonly path: string };

/** What a reader types over the example. */
interface FilledIn {
  readonly parameters?: Readonly<Record<string, string>>;
  readonly body?: object;
  readonly type?: string;
}

interface Login {
  readonly ca: string;
  readonly token: string;
}

/** Sends the examples in a node's description of the API, with all that `/docs` fills in. */
class Examples {
  readonly #url: string;
  readonly #login: Login | undefined;
  calls: readonly Call[] = [];

  constructor(url: string, login?: Login) {
    this.#url = url;
    this.#login = login;
  }

  async load(): Promise<this> {
    const { body } = await this.#request('get', '/openapi.json', {});
    const { paths } = JSON.parse(body) as { paths: Record<string, Record<string, Operation>> };
    this.calls = Object.entries(paths).flatMap(([path, methods]) =>
      Object.entries(methods).map(([method, operation]) => ({ ...operation, method, path })),
    );
    return this;
  }

  /** Expects a success, and returns the body of the response. */
  async send(id: string, filledIn: FilledIn = {}): Promise<string> {
    const { method, path, parameters = [], requestBody } = this.calls.find((call) => call.operationId === id) as Call;
    const sent = { path, query: new URLSearchParams(), headers: {} as Record<string, string> };
    for (const { name, in: place, required, example, schema } of parameters) {
      const value = filledIn.parameters?.[name] ?? example ?? schema.default;
      if (value === undefined) expect(required, `${id} has no example of "${name}"`).toBeFalsy();
      else if (place === 'path') sent.path = sent.path.replace(`{${name}}`, encodeURIComponent(String(value)));
      else if (place === 'query') sent.query.set(name, String(value));
      else sent.headers[name] = String(value);
    }
    let payload: string | undefined;
    if (requestBody) {
      const { type = JSON_MEDIA } = filledIn;
      const example = requestBody.content[type]?.example ?? expect.unreachable(`${id} has no example of ${type}`);
      payload = typeof example === 'string' ? example : JSON.stringify({ ...example, ...filledIn.body });
      sent.headers['content-type'] = type;
    }
    const { status, body } = await this.#request(
      method,
      `${sent.path}?${sent.query.toString()}`,
      sent.headers,
      payload,
    );
    expect(status, `${id}: ${body}`).toBeLessThan(300);
    return body;
  }

  #request(method: string, path: string, sent: object, payload?: string): Promise<{ status: number; body: string }> {
    const login = this.#login;
    const headers = { ...sent, ...(login && { authorization: `Bearer ${login.token}` }) };
    return new Promise((resolve, reject) => {
      (login ? tlsRequest : plainRequest)(this.#url + path, { method, headers, ca: login?.ca }, (response) => {
        // A watch does not end.
        const isWatch = response.headers['content-type']?.startsWith('text/event-stream');
        if (isWatch) response.destroy();
        const body = isWatch ? Promise.resolve('') : text(response);
        body.then((whole) => resolve({ status: response.statusCode as number, body: whole }), reject);
      })
        .on('error', reject)
        .end(payload);
    });
  }
}

const needsStep = ({ description }: Call) => description?.includes(PREREQUISITE_LABEL) === true;

async function newDemo(): Promise<{ demo: Demo; examples: Examples }> {
  const demo = await startDemo({ wan: { rttMs: 5 } });
  onTestFinished(() => demo.remove());
  await demo.waitUntilConnected();
  return { demo, examples: await new Examples(demo.urls['us-east']).load() };
}

describe('the examples that name no first step', () => {
  it.each(['in the order of the page', 'backwards'])('work on a new demo %s, and do it no harm', async (order) => {
    const { demo, examples } = await newDemo();
    await demo.client('us-east').put('mine', 1);
    const calls = examples.calls.filter((call) => !needsStep(call));
    expect(calls.length).toBeGreaterThan(examples.calls.length / 2);
    for (const { operationId } of order === 'backwards' ? calls.toReversed() : calls) await examples.send(operationId);
    await demo.waitUntilConnected();
    for (const client of demo.clients()) {
      expect(await client.health()).toMatchObject({ status: 'ok' });
      expect(await client.get('mine', { consistency: 'quorum' })).toMatchObject({ value: 1 });
    }
  });
});

it('summarizes the examples in a short metrics response', async () => {
  const { demo, examples } = await newDemo();
  const client = demo.client('us-east');
  const { operationsTotal } = await client.metricsSummary();
  for (const id of ['putValue', 'getValue']) await examples.send(id);
  await expect(client.increment('example:cart:ada')).rejects.toMatchObject({ code: 'WRONG_TYPE' });
  await eventually(async () => (await client.metricsSummary()).keys === 1, { what: 'the counted key' });
  const body = await examples.send('getMetrics');
  expect(body.length).toBeLessThan(1_000);
  const summary = JSON.parse(body);
  expect(summary).toMatchObject({
    node: 'us-east-1',
    operationsTotal: operationsTotal + 3,
    lastMinute: { failed: 0, errors: { WRONG_TYPE: 1 } },
  });
});

it('merges the records of the example and the manual, but none across a network partition', async () => {
  const { demo, examples } = await newDemo();
  expect(JSON.parse(await examples.send('replicate'))).toMatchObject({ applied: 1 });
  expect(await demo.client('us-east').get('example:imported')).toMatchObject({ value: 'hello' });
  expect(JSON.parse(await examples.send('replicate'))).toMatchObject({ applied: 0, ignored: 1 });

  const section = new Section('reference/http-api.md', 'Merging records');
  const { stdout } = await promisify(execFile)('sh', ['-ec', withPortsOf(demo, section.blocks('sh').join(''))]);
  for (const shown of ['{"applied"', '"value"']) expect(stdout).toContain(section.quoted(shown));

  await demo.isolate('eu-central');
  await demo.client('us-east').put('carried', 1);
  const { changes } = JSON.parse(await examples.send('getChanges')) as { changes: { record: { key: string } }[] };
  const records = changes.map(({ record }) => record).filter(({ key }) => key === 'carried');
  const merged = await ask(`${demo.urls['eu-central']}/replicate/`, { method: 'POST', body: { records } });
  expect([merged.status, merged.body]).toMatchObject([503, { code: 'REPLICA_UNAVAILABLE' }]);
});

const OF_KEYS = ['getValue', 'watch'].flatMap((id) => [id, `${id}InNamespace`]).flatMap((id) => [id, `${id}Head`]);
/** In this order, each call finds what its description asks for. */
const IN_ORDER = [
  ...OF_KEYS,
  ...['deleteValue', 'deleteValueInNamespace', 'createValue', 'createValueInNamespace'],
  ...['transactionInNamespace', 'dropNamespace', 'restoreNamespace'],
];
const FILLED_IN = [
  ...['transaction', 'startBackup', 'restoreFromLedger', 'putLayout', 'retireStore'],
  ...['refillStore', 'previewDropRestored'],
  // These need a database that got old rows back: see long-runs/replaced-records.test.ts.
  ...['keepRows', 'dropRestored'],
];
const OF_ACCESS = ['putRole', 'deleteRole', 'restoreAccess', 'createToken', 'revokeToken'];

describe('the other examples work after their first step', () => {
  it('on the demo', async () => {
    const { demo, examples } = await newDemo();
    const named = examples.calls.filter(needsStep).map(({ operationId }) => operationId);
    expect(named.filter((id) => ![...IN_ORDER, ...FILLED_IN, ...OF_ACCESS].includes(id))).toEqual([]);

    // Each type of a body, with `PATCH` before `PUT`, so that the key is new to it.
    for (const { operationId: id, requestBody } of examples.calls.toSorted((a, b) => a.method.localeCompare(b.method)))
      if (Object.keys(requestBody?.content ?? {}).length > 1)
        for (const type of Object.keys(requestBody?.content ?? {})) await examples.send(id, { type });
    await examples.send('putNamespace');
    for (const id of IN_ORDER.filter((one) => named.includes(one))) await examples.send(id);
    const bodyOf = (id: string) => examples.calls.find((call) => call.operationId === id)?.requestBody;
    const body = bodyOf('transaction')?.content[JSON_MEDIA]?.example as object;
    await examples.send('transactionInNamespace', { body });

    await examples.send('startBackup', { body: { target: `file://${demo.dataDir}/backup` } });
    await examples.send('restoreFromLedger', { body: { id: await hiddenValue(demo, examples) } });

    const { version } = JSON.parse(await examples.send('getLayout'));
    await examples.send('putLayout', { parameters: { 'If-Match': `"${version}"` } });
    await eventually(async () => JSON.parse(await examples.send('getRebalance')).phase === 'stable', {
      what: 'the end of the change',
    });

    for (const id of ['previewDropRestored', 'refillStore']) {
      await examples.send(id, { body: { store: 'us-east-1' } });
      await eventually(async () => JSON.parse(await examples.send('getHealth')).status === 'ok', {
        what: 'the end of the refill',
      });
    }

    const pid = await demo.pid('ap-northeast');
    process.kill(pid, 'SIGSTOP');
    try {
      await eventually(() => examples.send('retireStore', { body: { store: 'ap-northeast-1' } }), {
        what: 'a retired store',
      });
    } finally {
      process.kill(pid, 'SIGCONT');
    }
  });

  it('on the demo with access control', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'meridian-examples-'));
    const port = await freeBasePort(1, 1_000, REDIS_PORT_OFFSET);
    const flags = ['--secure', '--regions', 'us-east', '--base-port', String(port), '--data-dir', directory];
    const demo = new MeridianProcess(['demo', ...flags], { folder: directory });
    onTestFinished(async () => {
      await demo.stop();
      rmSync(directory, { recursive: true, force: true });
    });
    await demo.waitFor('ready', () => demo.stdout.includes('ready'));
    const read = (file: string) => readFileSync(join(directory, file), 'utf8').trim();
    const login = { ca: read('tls/ca.pem'), token: read('admin.token') };
    const examples = await new Examples(`https://127.0.0.1:${port}`, login).load();
    let response = '';
    for (const id of OF_ACCESS)
      response = await examples.send(id, id === 'revokeToken' ? { parameters: { id: JSON.parse(response).id } } : {});
  });
});

/** Writes the key of the example in two regions at once, and returns the id of the value that has lost. */
async function hiddenValue(demo: Demo, examples: Examples): Promise<string> {
  const parameters = { ns: 'example-prices' };
  await examples.send('putNamespace', { parameters, body: { mode: 'eventual', conflict: 'lww' } });
  const put = (client: ReturnType<Demo['client']>, price: number) =>
    client.put('example:price', price, { namespace: parameters.ns });
  await eventually(() => put(demo.client('eu-central'), 1), { what: 'the namespace in the other region' });
  await demo.isolate('eu-central');
  await put(demo.client('eu-central'), 2);
  await put(demo.client('us-east'), 3);
  await demo.heal();
  await demo.waitUntilConnected();
  return eventually(async () => JSON.parse(await examples.send('getLedger', { parameters })).items[0]?.id, {
    what: 'an entry of the ledger',
  });
}
