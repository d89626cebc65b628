// No test advances the timers, so a call that waits for one never completes.
const { MeridianClient } = require('meridian/client');

const newClient = () => new MeridianClient({ endpoint: process.env.ENDPOINT });
const TIMERS = [
  ['modern', {}],
  ['legacy', { legacyFakeTimers: true }],
];
afterEach(() => jest.useRealTimers());

async function expectCallsToComplete(client) {
  const keys = ['a', 'b', 'c'].map((name) => `${expect.getState().currentTestName}/${name}`);
  await client.put(keys[0], 0);
  await Promise.all(keys.map((key) => client.put(key, 1)));
  expect(await Promise.all(keys.map((key) => client.increment(key)))).toEqual([2, 2, 2]);
  const entries = await Promise.all(keys.map((key) => client.get(key)));
  expect(entries.map(({ value }) => value)).toEqual([2, 2, 2]);
}

describe.each(TIMERS)('with %s fake timers', (_name, settings) => {
  test('calls of a new client complete', async () => {
    jest.useFakeTimers(settings);
    await expectCallsToComplete(newClient());
  });

  test('calls of a client that was used before complete', async () => {
    const client = newClient();
    await client.get('absent');
    jest.useFakeTimers(settings);
    await expectCallsToComplete(client);
  });
});
