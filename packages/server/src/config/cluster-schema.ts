// The schema of the cluster file, the YAML file that describes a cluster's regions, nodes and cluster-wide settings.

import { NAME_PATTERN } from '@meridian/core/base/ids';
import { ACCESS_MODES, JWT_ALGORITHMS } from '@meridian/core/cluster/access/access-rules';
import { NAMESPACE_PATTERN, VERBS } from '@meridian/core/cluster/access/grants';
import Type, { type Static } from 'typebox';

export { NAME_PATTERN };
export const SHA256_PATTERN = '^[0-9a-f]{64}$';
export const SUBJECT_PATTERN = '^(?:CN=|DNS:|URI:)\\S';
export const CAPACITY_MAX = 1_000;
/** The maximum of a rate limit's requests per second and of its burst. Anything higher is effectively unlimited. */
export const RATE_MAX = 1_000_000;
/** Synchronized clocks differ by less than a second. A larger tolerance only helps somebody who has stolen a token. */
const CLOCK_TOLERANCE_SECONDS_MAX = 300;
/** The longest round trip that can be simulated. */
export const LINK_RTT_MS_MAX = 10_000;

const NO_OTHER_FIELDS = { additionalProperties: false };
const Name = Type.String({ pattern: NAME_PATTERN });
const Text = Type.String({ minLength: 1 });
/** A store's weight in the placement of its region's keys. */
const Capacity = Type.Number({ exclusiveMinimum: 0, maximum: CAPACITY_MAX });
/** The type of `joined` and `left`: the layout version in which a store was added to its region, or removed. */
const LayoutVersion = Type.Integer({ minimum: 1 });

const Node = Type.Object(
  {
    name: Name,
    http: Text,
    peer: Text,
    store: Text,
    cache: Type.Optional(Text),
    storeName: Type.Optional(Name),
    zone: Type.Optional(Name),
    capacity: Type.Optional(Capacity),
    joined: Type.Optional(LayoutVersion),
  },
  NO_OTHER_FIELDS,
);

const FormerStore = Type.Object(
  {
    name: Name,
    capacity: Type.Optional(Capacity),
    joined: Type.Optional(LayoutVersion),
    left: LayoutVersion,
  },
  NO_OTHER_FIELDS,
);

const Region = Type.Object(
  {
    name: Name,
    latitude: Type.Number({ minimum: -90, maximum: 90 }),
    longitude: Type.Number({ minimum: -180, maximum: 180 }),
    nodes: Type.Array(Node, { minItems: 1 }),
    formerStores: Type.Optional(Type.Array(FormerStore)),
  },
  NO_OTHER_FIELDS,
);

const oneOf = <const Values extends readonly string[]>(values: Values) =>
  Type.Unsafe<Values[number]>({ type: 'string', enum: [...values] });

const Grant = Type.Object(
  {
    verbs: Type.Array(oneOf(VERBS), { minItems: 1 }),
    namespace: Type.String({ pattern: NAMESPACE_PATTERN }),
    prefix: Type.Optional(Text),
  },
  NO_OTHER_FIELDS,
);

const Token = Type.Object(
  {
    name: Name,
    sha256: Type.Optional(Type.String({ pattern: SHA256_PATTERN })),
    tokenFile: Type.Optional(Text),
    roles: Type.Array(Name),
  },
  NO_OTHER_FIELDS,
);

const Certificate = Type.Object(
  { subject: Type.String({ pattern: SUBJECT_PATTERN }), roles: Type.Array(Name) },
  NO_OTHER_FIELDS,
);

/** An issuer of JWTs that clients may authenticate with. */
const Issuer = Type.Object(
  {
    issuer: Text,
    audience: Text,
    jwksUrl: Type.Optional(Text),
    jwksFile: Type.Optional(Text),
    algorithms: Type.Optional(Type.Array(oneOf(JWT_ALGORITHMS), { minItems: 1 })),
    rolesClaim: Type.Optional(Text),
    roles: Type.Record(Type.String(), Type.Array(Name)),
    clockToleranceSeconds: Type.Optional(Type.Number({ minimum: 0, maximum: CLOCK_TOLERANCE_SECONDS_MAX })),
  },
  NO_OTHER_FIELDS,
);

const Access = Type.Object(
  {
    mode: Type.Optional(oneOf(ACCESS_MODES)),
    tokens: Type.Optional(Type.Array(Token)),
    roles: Type.Optional(Type.Record(Type.String(), Type.Array(Grant))),
    anonymous: Type.Optional(Type.Array(Name)),
    certificates: Type.Optional(Type.Array(Certificate)),
    issuers: Type.Optional(Type.Array(Issuer)),
  },
  NO_OTHER_FIELDS,
);

const Rate = Type.Object(
  {
    perSecond: Type.Number({ exclusiveMinimum: 0, maximum: RATE_MAX }),
    burst: Type.Optional(Type.Integer({ minimum: 1, maximum: RATE_MAX })),
  },
  NO_OTHER_FIELDS,
);

const Limits = Type.Object(
  {
    perToken: Type.Optional(Rate),
    perAddress: Type.Optional(Rate),
    roles: Type.Optional(Type.Record(Type.String(), Rate)),
  },
  NO_OTHER_FIELDS,
);

export const PUBLIC_KEY_PATTERN = '^age1[0-9a-z]+$';
const BackupTarget = Type.Object(
  {
    name: Name,
    url: Text,
    endpoint: Type.Optional(Text),
    addressing: Type.Optional(Type.Enum(['path', 'host'])),
    region: Type.Optional(Name),
    publicKey: Type.Optional(Type.String({ pattern: PUBLIC_KEY_PATTERN })),
    credentials: Type.Optional(Type.Enum(['aws'])),
    credentialsFile: Type.Optional(Text),
    credentialsCommand: Type.Optional(Text),
    keep: Type.Optional(Type.String()),
    every: Type.Optional(Type.String()),
    bytesPerSecond: Type.Optional(Type.Integer({ minimum: 1_000 })),
  },
  NO_OTHER_FIELDS,
);

/** `targets` receive continuous backups. `places` are the locations under which clients may start other backups. */
const Backup = Type.Object(
  { targets: Type.Optional(Type.Array(BackupTarget, { minItems: 1 })), places: Type.Optional(Type.Array(Text)) },
  NO_OTHER_FIELDS,
);

const Alerts = Type.Object({ webhook: Type.Optional(Text), heartbeat: Type.Optional(Text) }, NO_OTHER_FIELDS);

/** The lowest cap on bulk traffic between regions, in Mbit/s. Below it, pings alone would take a noticeable share. */
const BULK_MBIT_MIN = 0.1;
const Links = Type.Object(
  {
    relayRegions: Type.Optional(Type.Array(Name)),
    bulkMbitMax: Type.Optional(Type.Number({ minimum: BULK_MBIT_MIN })),
  },
  NO_OTHER_FIELDS,
);

/** The cluster file as written. */
export const ClusterDocument = Type.Object(
  {
    cluster: Name,
    secretFile: Text,
    // The cluster files that 0.11.0 wrote have this setting. Every empty node now waits.
    emptyNodesWait: Type.Optional(Type.Unknown()),
    regions: Type.Array(Region, { minItems: 1 }),
    wan: Type.Optional(
      Type.Object(
        { rtt: Type.Optional(Type.Record(Type.String(), Type.Number({ minimum: 0, maximum: LINK_RTT_MS_MAX }))) },
        NO_OTHER_FIELDS,
      ),
    ),
    links: Type.Optional(Links),
    access: Type.Optional(Access),
    limits: Type.Optional(Limits),
    backup: Type.Optional(Backup),
    alerts: Type.Optional(Alerts),
  },
  NO_OTHER_FIELDS,
);

export type ClusterDocument = Static<typeof ClusterDocument>;
