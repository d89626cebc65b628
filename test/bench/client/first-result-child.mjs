// Reports the milliseconds from the import of a client to the result of its first read.

import { openStore } from './stores.mjs';

const library = JSON.parse(process.argv[2]);
const startMs = performance.now();
const store = await openStore(library);
await store.get('absent');
const elapsedMs = performance.now() - startMs;
process.on('disconnect', () => process.exit());
process.send(elapsedMs);
