import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { ClusterFile, ClusterNode } from '@meridian/server/config/cluster-file';
import { parsePostgresUrl } from '@meridian/server/config/postgres-url';
import { NON_SETTING_VARIABLES } from '@meridian/server/config/read-settings';
import {
  envVariableName,
  SETTING_NAMES,
  SETTINGS,
  settingFlagName,
  settingsOfScope,
} from '@meridian/server/config/settings';
import { parse } from 'yaml';
import { lastOf, parseDockerfile } from './dockerfile.ts';

/** The repository. */
export const root = resolve(import.meta.dirname, '../..');
export const read = (path: string): string => readFileSync(join(root, path), 'utf8');

export const stages = parseDockerfile(read('Dockerfile'));
const finalStage = stages.at(-1);
if (!finalStage) throw new Error('The Dockerfile has no stage.');
export const image = finalStage;

export interface Service {
  readonly image: string;
  readonly build?: string;
  readonly pull_policy?: string;
  readonly command?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly extra_hosts?: readonly string[];
  readonly networks?: readonly string[];
  readonly ports?: readonly string[];
  readonly entrypoint?: readonly string[];
  readonly configs?: readonly { readonly source: string; readonly target: string }[];
  readonly volumes?: readonly string[];
  readonly depends_on?: Readonly<Record<string, { readonly condition: string }>>;
  readonly healthcheck: { readonly test: readonly string[] };
  readonly stop_grace_period?: string;
}
interface Compose {
  readonly services: Readonly<Record<string, Service>>;
  readonly networks: Readonly<Record<string, unknown>>;
  readonly volumes: Readonly<Record<string, unknown>>;
  readonly configs: Readonly<Record<string, { readonly file: string }>>;
}

export const compose = parse(read('compose.yaml'), { merge: true }) as Compose;
export const services = Object.entries(compose.services);

/** Those that run Meridian. */
export const nodeServices = services.filter(([, one]) => one.image === 'meridian' && !one.entrypoint);

export function mountsOf(service: string): readonly { readonly source: string; readonly target: string }[] {
  return (compose.services[service]?.volumes ?? []).map((volume) => {
    const [source = '', target = ''] = volume.split(':');
    return { source, target };
  });
}

interface Probe {
  readonly httpGet?: { readonly path: string; readonly port: string; readonly scheme?: string };
  readonly periodSeconds: number;
  readonly failureThreshold: number;
}
interface Container {
  readonly name: string;
  readonly image: string;
  readonly workingDir?: string;
  readonly args: readonly string[];
  readonly env?: readonly { readonly name: string; readonly value?: string; readonly valueFrom?: unknown }[];
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
  readonly startupProbe?: Probe;
  readonly livenessProbe?: Probe;
  readonly readinessProbe?: Probe;
  readonly lifecycle?: { readonly preStop?: { readonly sleep?: { readonly seconds: number } } };
  readonly volumeMounts?: readonly { readonly name: string; readonly mountPath: string }[];
}
interface PodSpec {
  readonly enableServiceLinks: boolean;
  readonly terminationGracePeriodSeconds: number;
  readonly securityContext: { readonly runAsUser: number; readonly fsGroup: number };
  readonly topologySpreadConstraints: readonly {
    readonly topologyKey: string;
    readonly labelSelector: {
      readonly matchLabels?: Labels;
      readonly matchExpressions?: readonly {
        readonly key: string;
        readonly operator: string;
        readonly values: readonly string[];
      }[];
    };
  }[];
  readonly containers: readonly [Container];
  readonly volumes?: readonly {
    readonly name: string;
    readonly ephemeral?: object;
    readonly configMap?: { readonly name: string };
    readonly secret?: { readonly secretName: string };
  }[];
}
export type Labels = Readonly<Record<string, string>>;
export interface Manifest {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly data?: Labels;
  readonly spec: {
    readonly type?: string;
    readonly replicas?: number;
    readonly serviceName?: string;
    readonly clusterIP?: string;
    readonly publishNotReadyAddresses?: boolean;
    readonly updateStrategy?: { readonly type: string };
    readonly ports?: readonly { readonly name: string; readonly port: number; readonly targetPort: string }[];
    readonly selector: Labels & { readonly matchLabels?: Labels };
    readonly podSelector?: { readonly matchLabels: Labels };
    readonly template: { readonly metadata: { readonly labels: Labels }; readonly spec: PodSpec };
    readonly volumeClaimTemplates?: readonly { readonly metadata: { readonly name: string } }[];
    readonly ingress?: readonly {
      readonly from: readonly object[];
      readonly ports: readonly { readonly port: string }[];
    }[];
  };
}

export const MANIFESTS = 'deploy/kubernetes';

/** Every path that the probes of the manifests ask for. */
export function probedPaths(): readonly string[] {
  const probes = read(`${MANIFESTS}/region/nodes.yaml`).matchAll(/httpGet: \{ path: ([^,]+)/g);
  return Array.from(probes, ([, path = '']) => path);
}

export const VARIABLES: readonly string[] = [...SETTING_NAMES.map(envVariableName), ...NON_SETTING_VARIABLES];
export const NODE_FLAGS = settingsOfScope('node').map(settingFlagName);
export const STOP_DELAY_MS = Number(SETTINGS.stopDelayMs.defaultText);
/** How long a node may take to close its store (`CLOSE_MS_MAX` in serve/assemble-node.ts). */
const CLOSE_MS_MAX = 10_000;
export const STOP_MS_MAX = STOP_DELAY_MS + Number(SETTINGS.stopTimeoutMs.defaultText) + CLOSE_MS_MAX;

export const imageUser = Number(lastOf(image, 'USER').split(':')[0]);
export const exposed = lastOf(image, 'EXPOSE').split(' ').map(Number);

export const meridianVariables = (names: readonly string[]): readonly string[] =>
  names.filter((name) => name.startsWith('MERIDIAN_'));
export const portOf = (address: string): number => Number(address.split(':').at(-1));
export const hostOf = (address: string): string => address.replace(/:\d+$/, '');
export const nodesOf = (file: ClusterFile): readonly (ClusterNode & { readonly region: string })[] =>
  file.regions.flatMap((region) => region.nodes.map((node) => ({ ...node, region: region.name })));
export const isDatabase = (node: ClusterNode): boolean => node.store.startsWith('postgres://');
export const isUnder = (path: string, directories: readonly string[]): boolean =>
  directories.some((directory) => path === directory || path.startsWith(`${directory}/`));

/** The files that a node opens by what the cluster file says: they have to be mounted. */
export function filesOf(file: ClusterFile, node: ClusterNode): readonly string[] {
  const ofCluster = [file.secretFile, ...file.tokenFiles.map(({ path }) => path)];
  if (!isDatabase(node)) return ofCluster;
  const { passwordFile, tls } = parsePostgresUrl(node.store);
  return [...ofCluster, passwordFile, tls.rootCertificate, tls.certificate, tls.key].filter(
    (path) => path !== undefined,
  );
}
