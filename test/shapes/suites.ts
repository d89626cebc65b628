// Which test files run again in which shape. A region takes six times as long to start as one node, and each test starts one.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { filesMatching, LONG_FILES, ROOT } from '../tiers/tiers.ts';
import type { Shape } from './shapes.ts';

const SERVER = 'packages/server/src';

/** A sample of each front end, which `make test` has time for. */
const SAMPLE = [
  `${SERVER}/http/routes/kv/{create,delete,get}.test.ts`,
  `${SERVER}/redis/commands/{counters,exec,strings}.test.ts`,
  `${SERVER}/cli/connection/client-transaction.test.ts`,
  'test/shapes/*.test.ts',
];

/** Each operation on keys, with transactions, watches and locks. */
const OPERATIONS = [
  ...SAMPLE,
  `${SERVER}/http/routes/kv/{batch,conditions,list,patch,put,waiting-get}.test.ts`,
  `${SERVER}/redis/commands/{hashes,keys,listings,scripts,ttls}.test.ts`,
  `${SERVER}/redis/transactions.test.ts`,
  `${SERVER}/cli/keys/{delete-prefix,edit-commands,transaction-command,watch}.test.ts`,
  'test/client/{several-keys,update}.test.ts',
  'test/integration/watch.test.ts',
];

const PROMISES = [
  ...OPERATIONS,
  `${SERVER}/http/routes/{kv/*,namespaces/*,ignored-conditions}.test.ts`,
  `${SERVER}/http/{request/fingerprint,response/value-form}.test.ts`,
  `${SERVER}/redis/{commands/!(script-deletes),channels/*,execution/command-order,execution/pipeline}.test.ts`,
  `${SERVER}/cli/{keys/!(undo-deletion),connection/client-*,backup/restore-keys}.test.ts`,
  `${SERVER}/cli/transfer/{transfer,transfer-meaning,whole-export}.test.ts`,
  'test/client/!(automatic-batching*|strong-batching).test.ts',
  'test/integration/redis-commands.test.ts',
];

/** The helpers that start a node in the shape. A file that uses none of them would only repeat itself. */
const STARTS_NODE = /\/(?:http|resp|transcript|served-node|simulated-node)\.testing|\/process-shape/;

/** The files of a shape in a tier. The tier `ci` selects tests by their tag, so it leaves the shapes to a run of their own. */
export function filesInShape(shape: Shape, tier?: string): readonly string[] {
  if (tier === 'ci') return [];
  const patterns = tier === 'quick' ? SAMPLE : shape === 'zone-down' ? OPERATIONS : PROMISES;
  const long = filesMatching(LONG_FILES);
  return filesMatching(patterns).filter(
    (file) => !long.includes(file) && STARTS_NODE.test(readFileSync(join(ROOT, file), 'utf8')),
  );
}
