// With `--detectLeaks`, Jest fails if anything outside of this file's context still refers to it after the tests.
const { MeridianClient } = require('meridian/client');

const { options, closes } = JSON.parse(process.env.SETUP);
const client = new MeridianClient(options);
if (closes) afterAll(() => client.close());

test('single and concurrent calls succeed', async () => {
  const keys = ['a', 'b', 'c'];
  await client.put('single', 1);
  await Promise.all(keys.map((key) => client.put(key, key)));
  const entries = await Promise.all(keys.map((key) => client.get(key)));
  expect(entries.map(({ value }) => value)).toEqual(keys);
});
