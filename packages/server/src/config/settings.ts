import { NAME_PATTERN } from '@meridian/core/base/ids';
import {
  bytes,
  choice,
  flag,
  hosts,
  httpUrl,
  integer,
  listenAddress,
  names,
  origins,
  type SettingParser,
  subnets,
  text,
  textMatching,
} from './setting-kinds.ts';

/** Who reads a setting: a server node, the client commands, or `meridian demo`. */
type Scope = 'node' | 'client' | 'demo';

export interface Setting<Value> {
  readonly kind: SettingParser<Value>;
  /** The default, in the syntax that a user would write. `undefined` if the setting has no default. */
  readonly defaultText?: string;
  readonly unit?: string;
  readonly description: string;
  readonly scope: Scope;
  /** The name of the value in the help text. */
  readonly placeholder: string;
}

const KIB = 1_024;
const MIB = 1_024 * KIB;
const name = textMatching(new RegExp(NAME_PATTERN), 'a name of 1 to 63 characters a-z, 0-9 and -');

/** No node can be configured to accept a larger value. */
export const LARGEST_VALUE_BYTES = 64 * MIB;

/**
 * All settings. The setting `valueBytesMax` has the flag `--value-bytes-max`, the variable `MERIDIAN_VALUE_BYTES_MAX`,
 * and the key `value-bytes-max` in meridian.yaml. A test compares `docs/reference/settings.md` with this table.
 */
export const SETTINGS = {
  cluster: {
    scope: 'node',
    kind: text('the path of a cluster file'),
    placeholder: 'FILE',
    defaultText: 'cluster.yaml',
    description: 'The cluster file with its regions, nodes and stores',
  },
  node: {
    scope: 'node',
    kind: name,
    placeholder: 'NAME',
    description: 'The name of this node in the cluster file. Not needed if the file has only one',
  },
  adoptStore: {
    scope: 'node',
    kind: name,
    placeholder: 'OLD-NAME',
    description: 'Lets the node take over a store of the cluster with this name, after a rename or to read a copy',
  },
  wanLab: {
    scope: 'node',
    kind: flag(),
    placeholder: 'BOOLEAN',
    defaultText: 'false',
    description:
      'Simulates the round trips between regions, and enables /admin/wan, which can cut links. Never use it in production',
  },
  valueBytesMax: {
    scope: 'node',
    kind: bytes(KIB, LARGEST_VALUE_BYTES),
    placeholder: 'BYTES',
    defaultText: '8MiB',
    unit: 'bytes',
    description:
      'Maximum value size, which should be equal on all nodes. Larger bodies are rejected before they are read',
  },
  requestTimeoutMs: {
    scope: 'node',
    kind: integer(10, 30_000),
    placeholder: 'MS',
    defaultText: '5000',
    unit: 'ms',
    description: 'Timeout of requests without a Meridian-Timeout header',
  },
  connectionsMax: {
    scope: 'node',
    kind: integer(1, 100_000),
    placeholder: 'COUNT',
    defaultText: '4096',
    unit: 'connections',
    description:
      'Maximum client connections, for HTTP and Redis separately. At the limit, a new connection replaces the longest idle one, or is closed if none is idle',
  },
  connectionsPerAddressMax: {
    scope: 'node',
    kind: integer(1, 100_000),
    placeholder: 'COUNT',
    defaultText: '2048',
    unit: 'connections',
    description: 'Maximum connections per client address. Raise it behind a proxy',
  },
  watchersMax: {
    scope: 'node',
    kind: integer(0, 1_000_000),
    placeholder: 'COUNT',
    defaultText: '10000',
    unit: 'connections',
    description: 'Maximum watchers and long polls. They do not count towards the connection limits',
  },
  queueMsMax: {
    scope: 'node',
    kind: integer(0, 10_000),
    placeholder: 'MS',
    defaultText: '20',
    unit: 'ms',
    description: 'Queueing delay at which the node sheds load to keep latency low. 0 disables load shedding',
  },
  idleTimeoutMs: {
    scope: 'node',
    kind: integer(1_000, 86_400_000),
    placeholder: 'MS',
    defaultText: '3620000',
    unit: 'ms',
    description: 'HTTP keep-alive timeout. It must exceed the idle timeout of any load balancer',
  },
  trustedProxies: {
    scope: 'node',
    kind: subnets(),
    placeholder: 'SUBNETS',
    description: 'Proxies whose X-Forwarded-For header is trusted. By default, the address of the connection is used',
  },
  corsOrigins: {
    scope: 'node',
    kind: origins(),
    placeholder: 'ORIGINS',
    description: 'Origins allowed to call the API from a browser (CORS), or * for all. By default, none',
  },
  allowedHosts: {
    scope: 'node',
    kind: hosts(),
    placeholder: 'HOSTS',
    description:
      'Accepted HTTP host names, besides the IP address of the node, to prevent DNS rebinding. By default only loopback names if the node listens on loopback and needs no token, else any',
  },
  queryOverrides: {
    scope: 'node',
    kind: choice('on', 'off'),
    placeholder: 'MODE',
    defaultText: 'on',
    description:
      'Whether a request may name its method or key in the query (?method=, ?key=). Turn it off if a gateway controls access by method or path',
  },
  console: {
    scope: 'node',
    kind: choice('on', 'off'),
    placeholder: 'MODE',
    defaultText: 'on',
    description: 'Whether the node serves the web console at /console/',
  },
  httpListen: {
    scope: 'node',
    kind: listenAddress(false),
    placeholder: 'HOST:PORT',
    description: 'HTTP listen address, if it differs from the cluster file, as behind NAT or in a container',
  },
  peerListen: {
    scope: 'node',
    kind: listenAddress(false),
    placeholder: 'HOST:PORT',
    description: 'Peer listen address, if it differs from the cluster file',
  },
  redisListen: {
    scope: 'node',
    kind: listenAddress(),
    placeholder: 'HOST:PORT',
    description:
      'Listen address for Redis clients, or off (the default). In the demo, it applies to the first region, and defaults to the HTTP port plus 3000',
  },
  tlsCertificateFile: {
    scope: 'node',
    kind: text('the path of a PEM file'),
    placeholder: 'FILE',
    description:
      "The node's TLS certificate, followed by any intermediates. Changed files are reloaded without a restart",
  },
  tlsKeyFile: {
    scope: 'node',
    kind: text('the path of a PEM file'),
    placeholder: 'FILE',
    description: 'The private key of that certificate, without a passphrase',
  },
  tlsCaFile: {
    scope: 'node',
    kind: text('the path of a PEM file'),
    placeholder: 'FILE',
    description: 'CA certificates that verify peers and clients. During rotation, include the old and the new CA',
  },
  httpTls: {
    scope: 'node',
    kind: choice('off', 'accept', 'require'),
    placeholder: 'MODE',
    description:
      'TLS for HTTP and Redis clients: off, accept (optional), or require. By default, require if a certificate is set, else off',
  },
  peerTls: {
    scope: 'node',
    kind: choice('off', 'accept', 'require'),
    placeholder: 'MODE',
    defaultText: 'off',
    description:
      'Certificates between nodes, whose TLS otherwise uses the cluster secret: off, accept (with peers that have one, during a migration), or require',
  },
  diskReserveBytes: {
    scope: 'node',
    kind: bytes(0, 1_024 * 1_024 * MIB),
    placeholder: 'BYTES',
    defaultText: '64MiB',
    unit: 'bytes',
    description: 'Free disk space below which a store rejects writes (507 STORE_FULL). Reads still work',
  },
  dropRetentionSeconds: {
    scope: 'node',
    kind: integer(0, 366 * 24 * 3_600),
    placeholder: 'SECONDS',
    defaultText: '86400',
    unit: 'seconds',
    description:
      'How long a namespace that was dropped through this node can be restored. Its data stays on disk until then; 0 removes it at once',
  },
  stopDelayMs: {
    scope: 'node',
    kind: integer(0, 600_000),
    placeholder: 'MS',
    defaultText: '5000',
    unit: 'ms',
    description:
      'How long a node keeps serving after SIGTERM, while /health/ready returns 503 so that load balancers drain it. Ctrl-C skips this',
  },
  stopTimeoutMs: {
    scope: 'node',
    kind: integer(0, 60_000),
    placeholder: 'MS',
    defaultText: '8000',
    unit: 'ms',
    description: 'How long a stopping node waits for requests in progress',
  },
  logLevel: {
    scope: 'node',
    kind: choice('fatal', 'error', 'warn', 'info', 'debug', 'trace', 'silent'),
    placeholder: 'LEVEL',
    defaultText: 'info',
    description: 'Minimum severity to log. Only silent turns off the audit log',
  },
  logFormat: {
    scope: 'node',
    kind: choice('json', 'pretty'),
    placeholder: 'FORMAT',
    defaultText: 'json',
    description: 'One JSON object per line, or human-readable text',
  },
  endpoint: {
    scope: 'client',
    kind: httpUrl(),
    placeholder: 'URL',
    defaultText: 'http://127.0.0.1:8001',
    description: 'The node that client commands connect to',
  },
  tokenFile: {
    scope: 'client',
    kind: text('the path of a file'),
    placeholder: 'FILE',
    description:
      'The file with your token, for a cluster with access control. The variable MERIDIAN_TOKEN can hold the token instead',
  },
  caFile: {
    scope: 'client',
    kind: text('the path of a PEM file'),
    placeholder: 'FILE',
    description: 'CA certificates that verify the nodes. Defaults to the CAs that Node.js trusts',
  },
  certificateFile: {
    scope: 'client',
    kind: text('the path of a PEM file'),
    placeholder: 'FILE',
    description: 'Your client certificate, for mTLS',
  },
  certificateKeyFile: {
    scope: 'client',
    kind: text('the path of a PEM file'),
    placeholder: 'FILE',
    description: 'The private key of your certificate. Not needed if the certificate file contains it',
  },
  namespace: {
    scope: 'client',
    kind: text('the name of a namespace'),
    placeholder: 'NAME',
    defaultText: 'default',
    description: 'The namespace that client commands use',
  },
  consistency: {
    scope: 'client',
    kind: choice('eventual', 'session', 'quorum', 'strong'),
    placeholder: 'LEVEL',
    description: 'The consistency level of client commands. Defaults to the mode of the namespace',
  },
  timeoutMs: {
    scope: 'client',
    kind: integer(1, 30_000),
    placeholder: 'MS',
    defaultText: '10000',
    unit: 'ms',
    description: 'Timeout of each request of a client command',
  },
  regions: {
    scope: 'demo',
    kind: names('different names of regions, separated by commas'),
    placeholder: 'NAMES',
    defaultText: 'us-east,eu-central,ap-northeast',
    description: 'The regions of the demo. They use consecutive ports, starting at the base port',
  },
  basePort: {
    scope: 'demo',
    kind: integer(1, 63_000),
    placeholder: 'PORT',
    defaultText: '8001',
    description: 'HTTP port of the first demo region. Peer ports are 1000 higher, and database ports 2000 higher',
  },
  dataDir: {
    scope: 'demo',
    kind: text('the path of a directory'),
    placeholder: 'FOLDER',
    defaultText: '.meridian/demo',
    description: 'The directory for the data, cluster file and logs of the demo',
  },
} as const satisfies Record<string, Setting<unknown>>;

export type SettingName = keyof typeof SETTINGS;
type ValueOf<S> =
  S extends Setting<infer Value> ? Value | (S extends { defaultText: string } ? never : undefined) : never;

/** The values by setting. Only settings without a default can be `undefined`. */
export type Settings<Name extends SettingName = SettingName> = { readonly [N in Name]: ValueOf<(typeof SETTINGS)[N]> };

export const SETTING_NAMES = Object.keys(SETTINGS) as readonly SettingName[];

type NodeSettingName = {
  [Name in SettingName]: (typeof SETTINGS)[Name]['scope'] extends 'node' ? Name : never;
}[SettingName];
export type NodeSettings = Settings<Exclude<NodeSettingName, 'cluster' | 'node'>>;

/** `valueBytesMax` -> `value-bytes-max`, as in flags and in meridian.yaml. */
export function toKebabCase(setting: string): string {
  return setting.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

export function envVariableName(setting: string): string {
  return `MERIDIAN_${toKebabCase(setting).replaceAll('-', '_').toUpperCase()}`;
}

export function settingFlagName(setting: string): string {
  return `--${toKebabCase(setting)}`;
}

export function settingsOfScope(scope: Scope): readonly SettingName[] {
  return SETTING_NAMES.filter((candidate) => SETTINGS[candidate].scope === scope);
}

/** The settings of a node, besides its entry in the cluster file. */
export const NODE_SETTINGS = settingsOfScope('node').filter(
  (name): name is keyof NodeSettings => name !== 'cluster' && name !== 'node',
);
