import { expect, it, onTestFinished, vi } from 'vitest';
import type { Schema } from '../api/standard-schema.ts';
import { MeridianClient } from '../client.ts';

/** The client of a strong key with the value 1, whose writes are all rejected. */
function overtaken() {
  const withTurn: boolean[] = [];
  const fetch: typeof globalThis.fetch = async (_url, { method, headers } = {}) => {
    withTurn.push(new Headers(headers).has('meridian-turn'));
    if (method !== 'GET') return Response.json({ code: 'CONDITION_FAILED' }, { status: 412 });
    const head = { 'meridian-region': 'us', 'meridian-guess': '0', etag: '"v1.1"' };
    return Response.json({ value: 1, context: 'c' }, { headers: head });
  };
  return { client: new MeridianClient({ endpoint: 'http://a', fetch }), withTurn };
}

it('asks for a reservation from its second try on, and releases it when it gives up after 30 seconds', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const { client, withTurn } = overtaken();
  const onFailure = vi.fn();
  client.update('k', () => new Promise((resolve) => setTimeout(resolve, 20_000, 2))).catch(onFailure);
  await vi.advanceTimersByTimeAsync(61_000);
  expect(String(onFailure.mock.lastCall)).toContain('during each try');
  expect(withTurn).toEqual([false, false, true, true, true, true, true]);
});

it('gives its function no stored value that does not fit the schema', async () => {
  const schema: Schema<number> = { '~standard': { validate: () => ({ issues: [{ message: 'too small' }] }) } };
  await expect(overtaken().client.update('k', (): number => expect.unreachable(), { schema })).rejects.toThrow(
    'too small',
  );
});

it.each(['whole', 'create'])('does not take the text "false" for the option `%s`', async (name) => {
  const options: object = { [name]: 'false' };
  await expect(overtaken().client.update('k', (): number => expect.unreachable(), options)).rejects.toThrow(
    'true or false',
  );
});
