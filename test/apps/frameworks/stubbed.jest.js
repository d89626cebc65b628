// The stub is installed before the client is loaded, as a setup file of Jest would do.
const stub = jest.fn(async () => Response.json({ key: 'a', value: 'mock' }, { headers: { 'meridian-region': 'us' } }));
globalThis.fetch = stub;
const { MeridianClient } = require('meridian/client');

test('a stub of fetch gets the request', async () => {
  expect((await new MeridianClient({ endpoint: process.env.ENDPOINT }).get('a')).value).toBe('mock');
  expect(stub).toHaveBeenCalledTimes(1);
});
