/** Which folders may import which (ARCHITECTURE.md, "Where things are"). `test/imports` tests each rule with a forbidden import. */
const S = '^packages/server/src';
const only = (name, from, { folders, libraries = false }, comment) => ({
  name,
  severity: 'error',
  comment,
  from: { path: from, pathNot: ['\\.test\\.ts$', '\\.testing\\.ts$'] },
  to: {
    pathNot: folders,
    ...(libraries ? { dependencyTypesNot: ['core', 'npm', 'npm-dev', 'npm-no-pkg', 'npm-optional'] } : {}),
  },
});
const never = (name, from, to, comment) => ({
  name,
  severity: 'error',
  comment,
  from: { path: from, pathNot: ['\\.test\\.ts$', '\\.testing\\.ts$'] },
  to: { path: to },
});
const CORE = '^packages/core/src';
const CLIENT = '^packages/client/src';
const CONSOLE = '^packages/console/src';
/** Functions from bytes to bytes: there is nothing to choose. */
const CODINGS = `${S}/adapters/compression/codings`;
/** A restore sorts its rows in a LevelDB too. */
const LEVEL_HANDLE = `${S}/adapters/leveldb/level-handle`;
/** A restore places keys as the nodes did. */
const HASHES = `${S}/adapters/system/xxh3-hashes`;
/** An import connects to Redis as the cache does. */
const REDIS_LOGIN = `${S}/adapters/(redis/redis-connection|system/tls-files)`;
const TAR = 'node_modules/nanotar/';
/** Each folder imports only those before it, so that folders form no cycle. */
const LAYERS = {
  core: [CORE, ['base', 'cluster', 'record', 'consensus', 'replication', 'protocol']],
  record: [
    `${CORE}/record`,
    ['values', 'causality', 'entries', 'legacy', 'merge', 'objects', 'view', 'codec', 'edits', 'write'],
  ],
  node: [
    `${S}/node`,
    [
      ...['service', 'runtime', 'rate-limits', 'links', 'cluster', 'store', 'routing', 'eventual', 'strong'],
      ...['namespaces', 'access', 'replication', 'backup', 'repair', 'gc', 'layout'],
      ...['kv', 'admin', 'watch', 'pubsub', 'heartbeat', 'dispatch', 'wiring'],
    ],
  ],
  client: [
    CLIENT,
    [
      ...['runtime', 'json', 'api', 'arguments', 'http', 'transport', 'sending', 'requests'],
      ...['watch', 'calls', 'transaction', 'reports'],
    ],
  ],
  strong: [`${S}/node/strong`, ['contention', 'registers', 'transactions']],
  restore: [`${S}/restore`, ['contract', 'points', 'merge', 'losses', 'read', 'compare', 'plan', 'write', 'manage']],
};
const inLayers = ([name, [root, folders]]) => [
  ...folders
    .slice(0, -1)
    .map((folder, at) =>
      never(
        `${name}-${folder}-is-below`,
        `${root}/${folder}/`,
        `${root}/(${folders.slice(at + 1).join('|')})/`,
        'folders build on each other, in the order of LAYERS',
      ),
    ),
  {
    name: `${name}-has-only-layers`,
    severity: 'error',
    comment: 'a new folder needs a place in LAYERS, and a file beside the folders could tie them into a cycle',
    from: { path: `${root}/(${folders.join('|')})/`, pathNot: ['\\.test\\.ts$', '\\.testing\\.ts$'] },
    to: { path: `${root}/(?!(${folders.join('|')})/)` },
  },
];
/** The subsystems of the node that show only one file to the rest. Tests and `*.testing.ts` may look inside, to try single parts. */
const ENTRIES = {
  strong: 'strong',
  backup: 'backups',
  repair: 'repair',
  gc: 'gc',
  layout: 'layout',
  watch: 'watches',
  heartbeat: 'heartbeat',
};
/** These read a backup without a node, so they share the files of its format. `restore-reads-backups` lists those. */
const READS_BACKUPS = [`${S}/restore/`, `${S}/serve/open-backup-target`];
const behindEntry = ([folder, entry]) => ({
  name: `node-${folder}-has-one-entry`,
  severity: 'error',
  comment: `${folder}/${entry}.ts builds the parts of its folder, and says what they need and offer`,
  from: {
    path: '^packages/',
    pathNot: [
      `${S}/node/${folder}/`,
      '\\.test\\.ts$',
      '\\.testing\\.ts$',
      ...(folder === 'backup' ? READS_BACKUPS : []),
    ],
  },
  to: { path: `${S}/node/${folder}/(?!${entry}\\.ts$)` },
});
module.exports = {
  forbidden: [
    only('core-imports-nothing', CORE, { folders: [CORE] }, 'core/ uses no libraries, no Node modules and no I/O'),
    only('ports-import-core', `${S}/ports`, { folders: [CORE, `${S}/ports`] }, 'ports only define interfaces'),
    only(
      'adapters-import-ports-and-core',
      `${S}/adapters`,
      { folders: [CORE, `${S}/(ports|adapters)`], libraries: true },
      'adapters do not depend on the code that uses them',
    ),
    only(
      'node-imports-ports-and-core',
      `${S}/node`,
      { folders: [CORE, `${S}/(ports|node)`, TAR] },
      'the simulator runs this code, so it uses no Node modules, and no libraries that could reach outside',
    ),
    ...Object.entries(LAYERS).flatMap(inLayers),
    ...Object.entries(ENTRIES).map(behindEntry),
    never(
      'node-consensus-knows-no-eventual',
      `${S}/node/strong/`,
      `${S}/node/eventual/`,
      'what both modes need, such as forwarding and hedged reads, is in routing/',
    ),
    only(
      'admission-imports-core',
      `${S}/admission`,
      { folders: [CORE, `${S}/admission/`], libraries: true },
      'admission/ has what HTTP and the Redis protocol share, so it knows neither',
    ),
    only(
      'http-imports-service',
      `${S}/http`,
      { folders: [CORE, `${S}/(ports|admission|http)/`, `${S}/node/service/`], libraries: true },
      'http/ translates requests to calls of the service, and results to responses',
    ),
    only(
      'http-json-imports-nothing',
      `${S}/http/json`,
      { folders: [`${CORE}/base/json/`, `${S}/http/json`], libraries: true },
      'reads and writes JSON, independently of HTTP and of Meridian',
    ),
    only(
      'http-connection-knows-no-request',
      `${S}/http/connection`,
      { folders: [`${CORE}/base/errors`, `${S}/http/(connection|limits)`], libraries: true },
      'reads and writes bytes, and does not interpret requests',
    ),
    never(
      'http-request-writes-no-response',
      `${S}/http/request/`,
      `${S}/http/response/`,
      'request/ throws errors, and response/ writes them',
    ),
    never(
      'http-routes-are-on-top',
      `${S}/http/(?!routes/|server\\.ts)`,
      `${S}/http/routes/`,
      'only server.ts imports routes, so a new route changes nothing else',
    ),
    only(
      'redis-imports-service',
      `${S}/redis`,
      { folders: [CORE, `${S}/(ports|admission|redis)/`, `${S}/node/service/`], libraries: true },
      'redis/ translates commands of Redis to calls of the service, and results to replies',
    ),
    only(
      'config-imports-core',
      `${S}/config`,
      { folders: [CORE, `${S}/config`], libraries: true },
      'settings do not depend on the code that uses them',
    ),
    only(
      'observability-imports-node',
      `${S}/observability`,
      { folders: [CORE, `${S}/(ports|node|observability)`], libraries: true },
      'metrics and logs only read the state of a node',
    ),
    only(
      'bulk-imports-client-errors',
      `${S}/bulk`,
      { folders: [`${CLIENT}/api/errors`, `${CORE}/base/backoff`, `${S}/bulk/`] },
      'import and restore share this code, so it knows neither, and its caller supplies the pauses',
    ),
    only(
      'restore-reads-backups',
      `${S}/restore`,
      {
        folders: [
          CORE,
          `${CLIENT}/api/types`,
          `${S}/(ports|restore|bulk)/`,
          `${S}/node/backup/(segment|listing|pack-file|concurrent-requests|copy-sidecars|writer-log|cluster-directories)`,
          CODINGS,
          HASHES,
          LEVEL_HANDLE,
          // The names of some stored rows contain the hash of a key.
          `${S}/adapters/system/xxh3-hashes`,
        ],
        libraries: true,
      },
      'restore/ reads a target without a node, and reaches a cluster only through the interfaces that its caller fills',
    ),
    only(
      'cli-imports-client',
      `${S}/cli`,
      {
        folders: [
          CLIENT,
          `${CORE}/base/`,
          `${S}/(cli|config|bulk|restore)/`,
          `${S}/ports/backup-target`,
          `${S}/redis/commands/(table|unsupported)`,
          // An import says ahead which keys and values a node would refuse.
          `${S}/admission/check-key`,
          `${CORE}/record/(values/collection-text|edits/edit-rejections)`,
          // A plan says what a layout would survive, and what it would cost.
          `${CORE}/cluster/placement/`,
          REDIS_LOGIN,
          '^packages/server/package.json$',
        ],
        libraries: true,
      },
      'commands use a node only through the client package',
    ),
    only(
      'client-imports-base',
      CLIENT,
      { folders: [CLIENT, `${CORE}/base/`], libraries: true },
      'the client must run in browsers, too',
    ),
    only(
      'console-imports-client',
      CONSOLE,
      {
        folders: [
          CONSOLE,
          CLIENT,
          `${CORE}/cluster/access/(grants|permissions)`,
          `${CORE}/base/(bearer-token|glob|replica-states)`,
          '^node_modules/preact/',
        ],
      },
      'the console runs in browsers, and uses a node only through the client package',
    ),
    {
      name: 'everything-resolves',
      severity: 'error',
      comment: 'the checker cannot check imports that it cannot resolve',
      from: {},
      to: { couldNotResolve: true, path: '^[@.a-z]' },
    },
    {
      name: 'no-cycles',
      severity: 'error',
      comment: 'with a cycle, none of its files can be understood or changed alone',
      from: {},
      to: { circular: true, viaOnly: { dependencyTypesNot: ['type-only'] } },
    },
    {
      name: 'client-has-no-type-cycles',
      severity: 'error',
      comment: 'a cycle of types ties the files together as well',
      from: { path: CLIENT },
      to: { circular: true },
    },
    {
      name: 'adapters-are-chosen-in-serve',
      severity: 'error',
      comment: 'only serve/ and main.ts choose the adapters',
      from: { path: '^packages/', pathNot: [`${S}/(adapters|serve|main)`, '\\.test\\.ts$', '\\.testing\\.ts$'] },
      to: { path: `${S}/adapters`, pathNot: [CODINGS, HASHES, LEVEL_HANDLE, REDIS_LOGIN] },
    },
    never(
      'one-module-calls-leveldb',
      `(?!${LEVEL_HANDLE})^packages/`,
      'node_modules/classic-level/',
      'LevelDB returns old values unless its caller keeps the rule of level-handle.ts',
    ),
    {
      name: 'only-main-imports-serve',
      severity: 'error',
      comment: 'main.ts passes the start function to the commands, so that client commands load no server code',
      from: { path: '^packages/', pathNot: [`${S}/(serve|main)`, '\\.testing\\.ts$'] },
      to: { path: `${S}/serve` },
    },
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '^packages/[a-z]+/dist/|^test/apps/(redis-clients|generated-client|frameworks)/' },
    tsPreCompilationDeps: true,
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'node', 'default'],
      extensions: ['.ts', '.tsx', '.js', '.json'],
    },
  },
};
