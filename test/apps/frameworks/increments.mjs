// Twenty callers increment one eventual key.

import { MeridianClient } from 'meridian/client';

const CALLERS = 20;
const { options, key, calls, replacesFetch } = JSON.parse(process.argv[2]);
const client = new MeridianClient(options);

let fetches = 0;
if (replacesFetch) {
  const original = globalThis.fetch;
  globalThis.fetch = (input, init) => {
    fetches += 1;
    return original(input, init);
  };
}

const [sums, errors] = [new Set(), new Set()];
async function call() {
  for (let left = calls / CALLERS; left > 0; left--)
    await client.increment(key).then(
      (sum) => sums.add(sum),
      (error) => errors.add(error.message),
    );
}
await Promise.all(Array.from({ length: CALLERS }, call));
console.log(JSON.stringify({ distinctSums: sums.size, errors: [...errors], fetches }));
