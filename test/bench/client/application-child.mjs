// The process that application.ts starts. It is JavaScript, so that no type stripping adds to its CPU time.

import { openStore } from './stores.mjs';

const KEYS = 2_000;
const FILL_IN_FLIGHT = 32;
const VALUE = { name: 'x'.repeat(200), version: 1 };
const [PAGE_KEYS, PREFIX_KEYS] = [50, 500];
const USERS = 5_000;
const DOCUMENTS = 8;
/** About 100 kB as JSON. */
const DOCUMENT = {
  state: 'new',
  items: Array.from({ length: 1_000 }, (_none, at) => ({
    id: 100_000 + at,
    sku: (Math.imul(at + 1, 0x9e3779b1) >>> 0).toString(16).padStart(12, '0'),
    title: `Green tea number ${at}`,
    price: (at * 37) / 100,
    tags: ['new', 'sale'],
  })),
};

const [library, call, inFlight] = JSON.parse(process.argv[2]);
const store = await openStore(library);
/** Calls that are in flight together have different keys. */
const keyOf = (index) => `key-${(index * 7_919) % KEYS}`;
const documentOf = (index) => `document-${index % DOCUMENTS}`;

const CALLS = {
  async get(index) {
    if ((await store.get(keyOf(index)))?.version !== VALUE.version) throw new Error('A read returned a wrong value.');
  },
  put: (index) => store.put(keyOf(index), VALUE),
  update: (index) => store.update(documentOf(index), (document) => ({ ...document, state: `state-${index}` })),
  smallUpdate: (index) => store.update(keyOf(index), (value) => ({ ...value, views: index })),
  userPut: (index) => store.putAs(index % USERS, keyOf(index), VALUE),
  async list(index) {
    const [first] = await store.list('key-', keyOf(index), PAGE_KEYS);
    if (first?.key !== keyOf(index) || first.value.version !== VALUE.version)
      throw new Error('A listing returned a wrong key or value.');
  },
  watch: (index) => store.watch(`watched-${index}/`),
  fill: (index) =>
    store.putAll(
      Array.from({ length: PREFIX_KEYS }, (_none, at) => `prefix-${index}/${at}`),
      VALUE,
    ),
  deletePrefix: (index) => CALLS.fill(index).then(() => store.deletePrefix(`prefix-${index}/`)),
  transfer: (index) => store.transfer(`account-${keyOf(2 * index)}`, `account-${keyOf(2 * index + 1)}`),
};

/** Repeats `work` in `width` loops until one of the limits is reached. Returns the number of calls. */
async function repeat(work, width, { calls = Number.POSITIVE_INFINITY, seconds = Number.POSITIVE_INFINITY }, from = 0) {
  const endMs = performance.now() + 1_000 * seconds;
  let started = 0;
  const loop = async () => {
    while (started < calls && performance.now() < endMs) await work(from + started++);
  };
  await Promise.all(Array.from({ length: width }, loop));
  return started;
}

function fill() {
  if (call === 'update') return repeat((index) => store.put(documentOf(index), DOCUMENT), 1, { calls: DOCUMENTS });
  return repeat(CALLS.put, FILL_IN_FLIGHT, { calls: KEYS });
}

const totals = { calls: 0, elapsedMicros: 0 };

function report() {
  const { user, system } = process.cpuUsage();
  process.send({ ...totals, applicationMicros: user + system });
}

async function run(limits) {
  const startMs = performance.now();
  totals.calls += await repeat(CALLS[call], inFlight, limits, totals.calls);
  totals.elapsedMicros += 1_000 * (performance.now() - startMs);
  report();
}

process.on('disconnect', () => process.exit());
// A call that fails ends the process, as an unhandled rejection.
process.on('message', (limits) => void run(limits));
await fill();
report();
