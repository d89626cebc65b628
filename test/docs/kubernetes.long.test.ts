// @module-tag release/operations

import { execFileSync } from 'node:child_process';
import { appendFileSync, cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseClusterFile } from '@meridian/server/config/cluster-file';
import { expect, it, onTestFinished } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { condaProgram } from '../support/system-packages.ts';
import {
  filesOf,
  hostOf,
  image,
  imageUser,
  isDatabase,
  isUnder,
  type Labels,
  MANIFESTS,
  type Manifest,
  NODE_FLAGS,
  nodesOf,
  portOf,
  read,
  root,
  STOP_DELAY_MS,
  STOP_MS_MAX,
  VARIABLES,
} from './deployment-files.ts';
import { lastOf } from './dockerfile.ts';

const REGIONS = ['us-east', 'eu-central', 'ap-northeast'];
/** The node that the manual adds. */
const ADDED_NODE = 'us-east-node-1';
const DATABASE = 'postgres://meridian@database.example/meridian?password_file=/run/secrets/database/password';

const fits = (selector: Labels, labels: Labels) =>
  Object.entries(selector).every(([name, value]) => labels[name] === value);

/** What the real `kustomize` makes of a directory. */
function build(directory: string) {
  const text = execFileSync(condaProgram('kustomize', 'kustomize'), ['build', directory], { encoding: 'utf8' });
  const manifests = parseAllDocuments(text).map((document) => document.toJS() as Manifest);
  const ofKind = (kind: string) => manifests.filter((manifest) => manifest.kind === kind);
  const file = parseClusterFile('/etc/meridian/cluster.yaml', ofKind('ConfigMap')[0]?.data?.['cluster.yaml'] ?? '');
  const pods = ofKind('StatefulSet').flatMap(({ metadata, spec }) =>
    Array.from({ length: spec.replicas ?? 1 }, (_none, at) => ({
      name: `${metadata.name}-${at}`,
      labels: spec.template.metadata.labels,
      set: spec,
    })),
  );
  return { ofKind, file, pods };
}

function expectRunnable({ ofKind, file, pods }: ReturnType<typeof build>, hasTls: boolean) {
  expect(file.access).toMatchObject({ mode: 'enforce', anonymous: [] });
  for (const { name, labels, set } of pods) {
    const node = nodesOf(file).find((one) => one.name === name);
    if (!node) throw new Error(`the cluster file has no node ${name}`);
    const { spec } = set.template;
    const [{ args, env = [], ports, volumeMounts = [], lifecycle, startupProbe, livenessProbe, readinessProbe }] =
      spec.containers;
    const variableOf = (variable: string) => env.find((one) => one.name === variable)?.value ?? '';

    for (const flag of args.filter((arg) => arg.startsWith('--'))) expect(NODE_FLAGS).toContain(flag);
    for (const variable of env) expect(VARIABLES).toContain(variable.name);
    expect(spec).toMatchObject({
      enableServiceLinks: false,
      securityContext: { runAsUser: imageUser, fsGroup: imageUser },
    });
    for (const port of ports)
      expect(portOf(variableOf(`MERIDIAN_${port.name.toUpperCase()}_LISTEN`))).toBe(port.containerPort);
    expect(ports.map(({ containerPort }) => containerPort)).toEqual([portOf(node.http), portOf(node.peer), 11_001]);
    for (const probe of [startupProbe, livenessProbe, readinessProbe])
      expect(probe?.httpGet?.scheme).toBe(hasTls ? 'HTTPS' : undefined);

    const pauseMs = (lifecycle?.preStop?.sleep?.seconds ?? 0) * 1_000;
    expect(pauseMs).toBeGreaterThanOrEqual(5_000);
    expect(spec.terminationGracePeriodSeconds * 1_000).toBeGreaterThan(pauseMs + STOP_MS_MAX);
    expect(Number(readinessProbe?.periodSeconds) * Number(readinessProbe?.failureThreshold) * 1_000).toBeLessThan(
      STOP_DELAY_MS,
    );
    expect(set.updateStrategy).toEqual({ type: 'OnDelete' });

    const claims = set.volumeClaimTemplates?.map(({ metadata }) => metadata.name) ?? [];
    const opened = [
      ...filesOf(file, node),
      ...file.backupTargets.flatMap(({ credentialsFile }) => credentialsFile ?? []),
      ...env.flatMap((one) => (one.name.endsWith('_FILE') ? (one.value ?? '') : [])),
      args[args.indexOf('--cluster') + 1] ?? '',
    ];
    const pathsOf = (mounts: typeof volumeMounts) => mounts.map(({ mountPath }) => mountPath);
    expect(opened.filter((path) => !isUnder(path, pathsOf(volumeMounts)))).toEqual([]);
    expect(isUnder(node.store, pathsOf(volumeMounts.filter((one) => claims.includes(one.name))))).toBe(
      !isDatabase(node),
    );
    const disks = [...claims, ...(spec.volumes ?? []).flatMap((volume) => (volume.ephemeral ? volume.name : []))];
    expect(pathsOf(volumeMounts.filter((mount) => disks.includes(mount.name)))).toEqual(
      expect.arrayContaining(['/tmp', spec.containers[0].workingDir ?? lastOf(image, 'WORKDIR')]),
    );
    const declared = [...(spec.volumes ?? []).map((volume) => volume.name), ...claims];
    expect(volumeMounts.map((mount) => mount.name).toSorted()).toEqual(declared.toSorted());
    expect(spec.volumes?.flatMap(({ configMap }) => configMap?.name ?? [])).toEqual([
      ofKind('ConfigMap')[0]?.metadata.name,
    ]);

    const services = ofKind('Service').filter((service) => fits(service.spec.selector, labels));
    const targetsOf = (wanted: string) =>
      services.find(({ metadata }) => metadata.name === wanted)?.spec.ports?.map(({ targetPort }) => targetPort);
    expect(targetsOf(`${node.region}-http`)).toEqual(expect.arrayContaining(['http', 'redis']));
    expect(readinessProbe?.httpGet).toMatchObject({ path: '/health/ready?data' });
    expect(targetsOf(`${node.region}-any`)).toEqual(targetsOf(`${node.region}-http`));
    expect(services.find(({ metadata }) => metadata.name.endsWith('-any'))?.spec).toMatchObject({
      publishNotReadyAddresses: true,
    });
    expect(targetsOf(set.serviceName ?? '')).toEqual(['http', 'peer']);
    expect(services.filter(({ metadata }) => metadata.name.endsWith('-http'))).toHaveLength(1);
  }
}

/** The ports that the policies open to this kind of sender. */
function portsFor({ ofKind }: ReturnType<typeof build>, sender: string) {
  const rules = ofKind('NetworkPolicy').flatMap(({ spec }) => spec.ingress ?? []);
  return rules
    .filter(({ from }) => from.some((one) => sender in one))
    .flatMap(({ ports }) => ports.map(({ port }) => port));
}

it('the first example starts without anything outside, and a drain takes one node at a time', () => {
  const built = build(join(root, MANIFESTS));
  expectRunnable(built, false);
  const nodes = nodesOf(built.file);
  expect([nodes.filter(isDatabase), built.file.backupTargets]).toEqual([[], []]);
  const hosts = built.pods.map(({ name, set }) => `${name}.${set.serviceName}.meridian.svc.cluster.local`);
  for (const port of ['http', 'peer'] as const)
    expect(nodes.map((node) => hostOf(node[port])).toSorted()).toEqual(hosts.toSorted());
  const page = read('docs/operations/containers.md');
  expect(new Set(page.match(/[a-z][a-z-]+-node-\d(?<!region-node-0)/g))).toEqual(
    new Set([...nodes.map(({ name }) => name), ADDED_NODE]),
  );
  const [, made = ''] = /secret generic cluster (.+)/.exec(page) ?? [];
  const opened = filesOf(built.file, nodes[0] as (typeof nodes)[number]);
  expect(Array.from(made.matchAll(/--from-file=([\w-]+)/g), ([, key]) => `/run/secrets/cluster/${key}`)).toEqual(
    opened,
  );
  const budgets = built.ofKind('PodDisruptionBudget').map(({ spec }) => spec);
  expect(budgets).toMatchObject([{ maxUnavailable: 1 }]);
  expect(built.pods.every(({ labels }) => fits(budgets[0]?.selector.matchLabels ?? { none: '' }, labels))).toBe(true);
  expect([portsFor(built, 'podSelector'), portsFor(built, 'namespaceSelector')]).toEqual([
    ['peer', 'http'],
    ['http', 'redis'],
  ]);
});

it('each pod keeps away from the machines of all regions', () => {
  const { pods } = build(join(root, MANIFESTS));
  for (const { set } of pods) {
    const [rule] = set.template.spec.topologySpreadConstraints;
    const { matchLabels = {}, matchExpressions = [] } = rule?.labelSelector ?? {};
    const counted = pods.filter(
      ({ labels }) =>
        fits(matchLabels, labels) &&
        matchExpressions.every(({ key, operator, values }) => operator === 'In' && values.includes(labels[key] ?? '')),
    );
    expect([rule?.topologyKey, counted.length]).toEqual(['kubernetes.io/hostname', REGIONS.length]);
  }
});

it.each(REGIONS)('the overlay of %s has that region, and lets the other clusters in', (region) => {
  const built = build(join(root, MANIFESTS, 'separate', region));
  expectRunnable(built, true);
  expect(built.pods.map(({ labels }) => labels['meridian/region'])).toEqual([region]);
  expect(portsFor(built, 'ipBlock')).toEqual(['peer', 'http']);
  const outside = built.ofKind('Service').find(({ spec }) => spec.type === 'LoadBalancer');
  expect(outside?.spec).toMatchObject({ publishNotReadyAddresses: true, ports: [{ port: 8001 }, { port: 9001 }] });
});

it('the components work together, as the manual describes them', () => {
  const copy = mkdtempSync(join(tmpdir(), 'meridian-manifests-'));
  onTestFinished(() => rmSync(copy, { recursive: true }));
  cpSync(join(root, MANIFESTS), copy, { recursive: true });
  appendFileSync(join(copy, 'kustomization.yaml'), 'components: [tls, backup, postgres]\n');
  let databases = 0;
  const text = readFileSync(join(copy, 'cluster.yaml'), 'utf8')
    .replaceAll(/^# (?=backup:| {2})/gm, '')
    .replaceAll(/\/var\/lib\/meridian\/.+/g, () => DATABASE.replace('database.', `database-${++databases}.`));
  writeFileSync(join(copy, 'cluster.yaml'), text);
  const built = build(copy);
  expect([built.pods.length, built.file.backupTargets.length]).toEqual([3, 1]);
  expectRunnable(built, true);
});
