import { afterAll, beforeEach, expect, it } from 'vitest';
import { openHttp } from '../../http.testing.ts';

const opened = await openHttp();
beforeEach(() => opened.reset());
afterAll(() => opened.http.stop(0));

async function createShop(): Promise<void> {
  await opened.put('/namespaces/shop', {});
  await opened.put('/namespaces/shop/kv/order', { value: 'lamp' });
}

const drop = (query: string) => opened.call('DELETE', `/namespaces/shop${query}`);
const readOrder = async () => (await opened.call('GET', '/namespaces/shop/kv/order')).json();

// Some HTTP clients shorten `/namespaces/shop/kv/..` to the path without a query.
it.each(['', '?purge=true', '?confirm=', '?confirm=true', '?confirm=default'])(
  'drops no namespace with the query "%s"',
  async (query) => {
    await createShop();
    const problem = (await drop(query)).json();
    expect(problem).toMatchObject({ status: 400, code: 'INVALID_PARAMETER', needs: 'confirm' });
    // The client of 0.12.0 would take that for the rejection of an older node, and repeat the call without `confirm`.
    expect(problem.parameter).not.toBe('confirm');
    expect(await readOrder()).toMatchObject({ value: 'lamp' });
  },
);

it('drops a namespace whose name is confirmed', async () => {
  await createShop();
  expect((await drop('?confirm=shop')).statusCode).toBe(204);
  expect(await readOrder()).toMatchObject({ code: 'NAMESPACE_NOT_FOUND' });
});
