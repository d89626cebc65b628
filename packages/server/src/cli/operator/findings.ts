// The checks of `meridian doctor`. Each check derives findings from the data collected from the nodes.

import type { Health, LayoutInfo, MachineFigures, NamespaceInfo } from '@meridian/client/api/types';
import { type ClusterStatus, concernsOf, warningLines } from '@meridian/client/reports/attention';
import { bytesText, countText, durationText, namesText } from '@meridian/client/reports/figures';
import { adoptionCommand, unadoptedDatabases } from '@meridian/core/base/database-names';
import { mayColocateReplicas } from '@meridian/core/cluster/placement/machines';
import { isPlacedWithin } from '@meridian/core/cluster/placement/residency';
import type { FileDigests } from '../../config/file-digests.ts';
import { assessCluster, assessFaultTolerance, assessResident, missingZoneWarnings } from '../layout/fault-tolerance.ts';
import { estimateLatency, type LatencyEstimate, latencyText, placementAdviceLines } from '../layout/latency.ts';
import { extractRoundTrips } from '../layout/round-trips.ts';
import { retiredVoterAdvice } from '../layout/voter-lines.ts';
import { adviceOnIdleCores } from './idle-cores.ts';

/** One node's responses, or the reason why it did not respond. */
export interface ExaminedNode {
  readonly name: string;
  readonly failure?: string;
  readonly health?: Health;
  readonly machine?: MachineFigures;
  /** The lower and upper bound on how far the node's clock is ahead of this machine's. */
  readonly aheadMs?: readonly [min: number, max: number];
}

export interface Examination extends ClusterStatus {
  readonly nodes: readonly ExaminedNode[];
  /** The agreed layout and namespaces, or the reason why they cannot be read. */
  readonly agreed: { readonly layout: LayoutInfo; readonly namespaces: readonly NamespaceInfo[] } | string;
  /**
   * The digests of the cluster file and secret in the working directory, if they belong to this cluster. `isApplied`
   * says whether the cluster has the layout of that file.
   */
  readonly folder: (FileDigests & { readonly secret: string | undefined; readonly isApplied: boolean }) | undefined;
  /** Whether clients reach the nodes without TLS from other machines. */
  readonly isClientTrafficPlain: boolean;
  readonly nowMs: number;
}

export interface Finding {
  readonly check: string;
  /** `wrong`: the cluster is failing, or is about to. `advice`: it works, but is not ready for production. */
  readonly verdict: 'ok' | 'advice' | 'wrong';
  readonly text: string;
  readonly remedy?: string;
  /** The estimates behind a finding of the `latency` check. */
  readonly latency?: LatencyEstimate;
}

type CheckResult = Omit<Finding, 'check'>;

const DAY_MS = 86_400_000;
/**
 * The clock skew between two nodes at which each verdict begins. A node uses its own clock only while it is within one
 * second of the cluster clock.
 */
const CLOCK_SKEW_MS = { advice: 250, wrong: 1_000 };
/** A slower disk sync is reported, because every write waits for one. */
const SYNC_MS_MAX = 10;
const OPEN_FILES_MIN = 32_768;
const OPEN_FILES_SHARE_MAX = 0.8;
const FREE_BYTES_MIN = 1024 ** 3;
const CERTIFICATE_DAYS = { advice: 30, wrong: 14 };
const NAMES_MAX = 5;

const ok = (text: string): CheckResult => ({ verdict: 'ok', text });
const advice = (text: string, remedy: string): CheckResult => ({ verdict: 'advice', text, remedy });
const wrong = (text: string, remedy: string): CheckResult => ({ verdict: 'wrong', text, remedy });
const problemsOrOk = (found: readonly CheckResult[], okText: string): readonly CheckResult[] =>
  found.length > 0 ? found : [ok(okText)];
const namesOf = (all: readonly { readonly name: string }[]): string =>
  namesText(
    all.map(({ name }) => name),
    NAMES_MAX,
  );

/** Reads one metric from each node, and skips the nodes that lack it. */
function metricByNode(nodes: readonly ExaminedNode[], read: (node: ExaminedNode) => unknown) {
  return nodes.flatMap((node) => {
    const value = read(node);
    return typeof value === 'number' ? { name: node.name, value } : [];
  });
}

function nodeFindings(examination: Examination): readonly CheckResult[] {
  const { nodes, health, nowMs } = examination;
  const unresponsive = nodes.filter(({ failure }) => failure !== undefined);
  // Expiring tokens and databases have checks of their own.
  const status = { ...examination, health: { ...health, endingTokens: [] } };
  const databaseWarnings = warningLines(examination.regions);
  const concerns = concernsOf(status, nowMs).filter(({ text }) => !databaseWarnings.includes(text));
  const concernFindings = concerns.map(({ severity, text }) =>
    (severity === 'failure' ? wrong : advice)(text, 'See "meridian status --nodes", and the logs of the nodes.'),
  );
  return problemsOrOk(
    [
      ...unresponsive.map(({ name, failure }) =>
        wrong(
          `${name} was not checked: ${failure}`,
          'Start it, or run this command where its HTTP port can be reached.',
        ),
      ),
      ...concernFindings,
    ],
    nodes.length === 1 ? 'the node responds' : `all ${nodes.length} respond`,
  );
}

function linkFindings({ nodes }: Examination): readonly CheckResult[] {
  const responding = new Set(nodes.filter(({ health }) => health).map(({ name }) => name));
  const broken = nodes.flatMap(({ name, health }) => {
    const unreachablePeers = health?.peers.filter(({ node, reachable }) => !reachable && responding.has(node)) ?? [];
    const names = namesText(
      unreachablePeers.map(({ node }) => node),
      NAMES_MAX,
    );
    return unreachablePeers.length === 0
      ? []
      : wrong(
          `${name} cannot reach ${names}`,
          'Open the peer ports between their machines, and check that the nodes have the same cluster secret.',
        );
  });
  const slowestMs = Math.max(0, ...nodes.flatMap(({ health }) => health?.peers.map(({ rttMs }) => rttMs ?? 0) ?? []));
  const okText =
    nodes.length === 1
      ? 'a single node has no peer links'
      : `${responding.size === nodes.length ? 'all peer links' : 'the links between the responding nodes'} are up, the longest round trip is ${durationText(Math.round(slowestMs))}`;
  return problemsOrOk(broken, okText);
}

function clockFindings({ nodes }: Examination): readonly CheckResult[] {
  const [fast] = metricByNode(nodes, ({ aheadMs }) => aheadMs?.[0]).sort((one, other) => other.value - one.value);
  const [slow] = metricByNode(nodes, ({ aheadMs }) => aheadMs?.[1]).sort((one, other) => one.value - other.value);
  if (!fast || !slow) return [];
  const skewMs = Math.round(fast.value - slow.value);
  if (skewMs < CLOCK_SKEW_MS.advice) return [ok('the clocks of the nodes agree')];
  const text = `the clock of ${fast.name} is at least ${durationText(skewMs)} ahead of ${slow.name}`;
  return [(skewMs < CLOCK_SKEW_MS.wrong ? advice : wrong)(text, 'Turn on NTP: timedatectl set-ntp true')];
}

function diskFindings({ nodes }: Examination): readonly CheckResult[] {
  const syncs = metricByNode(nodes, ({ machine }) => machine?.syncMs);
  if (syncs.length === 0) return [];
  const slow = syncs.filter(({ value }) => value > SYNC_MS_MAX);
  const full = metricByNode(nodes, ({ health }) => health?.store.bytesFree).filter(
    ({ value }) => value < FREE_BYTES_MIN,
  );
  return problemsOrOk(
    [
      ...slow.map(({ name, value }) =>
        advice(
          `a disk sync takes ${durationText(value)} at ${name}`,
          'Every write waits for a disk sync. Put the store on an SSD of its own.',
        ),
      ),
      ...full.map(({ name, value }) =>
        wrong(`${name} has ${bytesText(value)} of free disk space`, 'Free some disk space, or add a store.'),
      ),
    ],
    `a disk sync takes up to ${durationText(Math.max(...syncs.map(({ value }) => value)))}`,
  );
}

function databaseFindings({ regions }: Examination): readonly CheckResult[] {
  return warningLines(regions).map((text) => advice(text, 'See docs/operations/postgres.md.'));
}

function cpuFindings({ nodes, agreed }: Examination): readonly CheckResult[] {
  const shares = metricByNode(nodes, ({ machine }) => machine?.cpu?.busyShare).map(({ value }) => value);
  if (shares.length === 0 || typeof agreed === 'string') return [];
  return problemsOrOk(
    adviceOnIdleCores(agreed.layout.regions, nodes).map(({ text, remedy }) => advice(text, remedy)),
    `the busiest node was busy for ${Math.round(100 * Math.max(...shares))}% of the last minute`,
  );
}

function openFileFindings({ nodes }: Examination): readonly CheckResult[] {
  const limits = metricByNode(nodes, ({ machine }) => machine?.openFilesMax);
  if (limits.length === 0) return [];
  const remedy =
    'Raise the limit on open files: set LimitNOFILE=65536 in the systemd unit of the node, or use ulimit -n.';
  const full = limits.flatMap(({ name, value }) => {
    const open = nodes.find((node) => node.name === name)?.machine?.openFiles ?? 0;
    return open > OPEN_FILES_SHARE_MAX * value
      ? wrong(`${name} has ${countText(open)} files open, and its limit is ${countText(value)}`, remedy)
      : [];
  });
  const low = [...Map.groupBy(limits, ({ value }) => value)].flatMap(([value, some]) =>
    value < OPEN_FILES_MIN ? advice(`${namesOf(some)} may open only ${countText(value)} files`, remedy) : [],
  );
  return problemsOrOk(
    [...full, ...low],
    `each node may open ${countText(Math.min(...limits.map(({ value }) => value)))} or more files`,
  );
}

function certificateFindings({ nodes, nowMs, isClientTrafficPlain }: Examination): readonly CheckResult[] {
  const days = metricByNode(nodes, ({ machine }) => machine?.certificateExpiresAtMs).map(({ name, value }) => ({
    name,
    value: Math.floor((value - nowMs) / DAY_MS),
  }));
  const expiryFindings = days
    .filter(({ value }) => value < CERTIFICATE_DAYS.advice)
    .map(({ name, value }) =>
      (value < CERTIFICATE_DAYS.wrong ? wrong : advice)(
        `a certificate of ${name} expires in ${value} days`,
        'Run "meridian render" and install the node\'s directory, or overwrite the certificate file with a renewed one. The node needs no restart.',
      ),
    );
  const plain = isClientTrafficPlain
    ? [advice('clients connect without TLS', 'Give each node --tls-certificate-file and --tls-key-file.')]
    : [];
  return problemsOrOk(
    [...plain, ...expiryFindings],
    days.length === 0
      ? 'no certificates are in use'
      : `all certificates are valid for another ${Math.min(...days.map(({ value }) => value))} days or more`,
  );
}

function accessFindings({
  health: { access, anonymousRoles = [], endingTokens },
  nowMs,
}: Examination): readonly CheckResult[] {
  if (access === 'open')
    return [
      advice(
        'anyone who can reach a node has full access',
        'Run "meridian secret --token", and add what it prints to the cluster file.',
      ),
    ];
  if (anonymousRoles.includes('admin'))
    return [
      advice(
        'anyone who can reach a node has full access',
        'Remove "admin" from access.anonymous in the cluster file.',
      ),
    ];
  if (access === 'log')
    return [advice('access control only logs what it would reject', 'Remove "mode: log" from the cluster file.')];
  const expiryFindings = endingTokens.map(({ name, expiresAtMs }) =>
    advice(
      `the token ${name} expires in ${durationText(Math.max(0, expiresAtMs - nowMs))}`,
      'Create a new token for the application that uses it: meridian token create',
    ),
  );
  return problemsOrOk(
    expiryFindings,
    anonymousRoles.length === 0
      ? 'every request needs a token'
      : `requests without a token have the roles ${anonymousRoles.join(', ')}`,
  );
}

function backupFindings({ nodes }: Examination): readonly CheckResult[] {
  const copies = nodes.flatMap(({ name, health }) => health?.backups.map((copy) => ({ name, ...copy })) ?? []);
  if (copies.length === 0) return [advice('there is no continuous backup', 'Add backup.targets to the cluster file.')];
  const found = copies.flatMap(({ name, target, problem, ageSeconds }) => {
    if (problem !== null)
      return wrong(
        `${name} cannot back up to ${target}: ${problem}`,
        'Check the address and the credentials of the target.',
      );
    return ageSeconds === null
      ? advice(`${name} has no complete backup in ${target} yet`, 'Check again when the first backup has finished.')
      : [];
  });
  return problemsOrOk(
    found,
    `the least recently backed-up store was backed up ${durationText(1_000 * Math.max(...copies.map(({ ageSeconds }) => ageSeconds ?? 0)))} ago`,
  );
}

function clusterFileFindings({ nodes, folder: directory }: Examination): readonly CheckResult[] {
  const digestsByNode = nodes.flatMap(({ name, machine }) => (machine?.files ? { name, ...machine.files } : []));
  if (!directory || digestsByNode.length === 0) return [];
  const install = 'Run "meridian render", copy the node directories to their machines, and run install.sh';
  const compareDigests = (
    part: 'settings' | 'secret' | 'layout',
    find: (names: string) => CheckResult,
  ): readonly CheckResult[] => {
    const some = digestsByNode.filter((node) => directory[part] !== undefined && node[part] !== directory[part]);
    return some.length === 0 ? [] : [find(namesOf(some))];
  };
  const notApplied = advice(
    "the cluster's layout differs from cluster.yaml",
    'Run "meridian layout apply cluster.yaml".',
  );
  return problemsOrOk(
    [
      ...compareDigests('settings', (names) =>
        wrong(`the settings in use at ${names} differ from cluster.yaml`, `${install} --restart.`),
      ),
      ...compareDigests('secret', (names) =>
        wrong(
          `the cluster secret in use at ${names} differs from the secret file in this directory`,
          `${install} --restart --replace-secrets.`,
        ),
      ),
      ...compareDigests('layout', (names) =>
        advice(`the regions in the cluster file at ${names} differ from cluster.yaml`, `${install}.`),
      ),
      ...(directory.isApplied ? [] : [notApplied]),
    ],
    `${digestsByNode.length === nodes.length ? 'all nodes' : namesOf(digestsByNode)} agree with the configuration in this directory`,
  );
}

function zoneFindings({ agreed }: Examination): readonly CheckResult[] {
  if (typeof agreed === 'string') return [];
  const { regions } = agreed.layout;
  const remedy =
    'Give each node a "zone", spread the nodes over three zones, and run "meridian layout apply cluster.yaml".';
  const regionsWithoutZones = regions.filter(
    ({ name, stores }) =>
      stores.every(({ zone }) => zone === undefined) &&
      agreed.namespaces.some(({ placement = 'all' }) => placement !== 'all' && (placement[name] ?? 0) > 1),
  );
  const texts = [
    ...missingZoneWarnings(regions),
    ...regionsWithoutZones.map(
      ({ name }) => `the stores of ${name} have no "zone" set, so replicas of a key may share an availability zone`,
    ),
  ];
  const colocatedRegions = regions.filter((region) =>
    agreed.namespaces.some(
      ({ placement = 'all' }) => placement !== 'all' && mayColocateReplicas(region, placement[region.name] ?? 0),
    ),
  );
  return [
    ...texts.map((text) => advice(text, remedy)),
    ...colocatedRegions.map(({ name }) =>
      advice(
        `two replicas of a key may be on one machine of ${name}`,
        'Give each machine a zone of its own, and run "meridian layout apply cluster.yaml".',
      ),
    ),
  ];
}

function survivalFindings({ agreed, nodes }: Examination): readonly CheckResult[] {
  if (typeof agreed === 'string')
    return [
      wrong(
        `the layout cannot be read: ${agreed}`,
        'Fix the nodes and links, until more than half of the voting stores can reach each other.',
      ),
    ];
  const { regions, voters } = agreed.layout;
  const general =
    regions.length >= 3
      ? 'Place the namespace in three regions, each with fewer than half of its replicas: meridian namespace create NAME --update --placement …'
      : 'Use three regions, or three zones in one region and namespaces with --placement REGION=3. Each region or zone should have less than half of the stores.';
  const ofVoters = missingVoterFinding(agreed.layout, nodes);
  const byResidency = Map.groupBy(agreed.namespaces, ({ residency }) => residency?.toSorted().join(',') ?? '');
  const free = byResidency.get('') ?? [];
  byResidency.delete('');
  const risks = [
    ...(ofVoters ? assessFaultTolerance(regions, free) : assessCluster(regions, free, voters)),
    ...[...byResidency].flatMap(([residency, namespaces]) => assessResident(regions, namespaces, residency.split(','))),
  ];
  return [
    ...(ofVoters ? [ofVoters] : []),
    ...risks.map(({ line, hasAvoidableRisk, remedy = general }) =>
      hasAvoidableRisk ? advice(line, remedy) : ok(line),
    ),
  ];
}

/** A namespace that is kept out of some regions may be meant to stay there, which only a residency ensures. */
function residencyFindings({ agreed }: Examination): readonly CheckResult[] {
  if (typeof agreed === 'string') return [];
  const { namespaces, layout } = agreed;
  const namesWhere = (isWanted: (namespace: NamespaceInfo) => unknown): string =>
    namesText(
      namespaces.filter(isWanted).map(({ name }) => name),
      NAMES_MAX,
    );
  const outside = namesWhere(({ placement = 'all', residency }) => !isPlacedWithin(placement, residency));
  const resident = namesWhere(({ residency }) => residency);
  const undeclared = namesWhere(
    ({ placement = 'all', residency }) =>
      !residency && placement !== 'all' && layout.regions.some(({ name }) => !placement[name]),
  );
  const findings: CheckResult[] = [];
  if (outside)
    findings.push(
      wrong(
        `${outside}: placed outside the residency`,
        'A change was interrupted. Repeat it, with both --placement and --residency.',
      ),
    );
  else if (resident) findings.push(ok(`${resident}: placed within the residency`));
  if (undeclared)
    findings.push(
      advice(
        `${undeclared}: placed in only some regions, but backups and moves may take the data elsewhere`,
        'If it must stay there, say so: meridian namespace create NAME --update --residency REGIONS',
      ),
    );
  return findings;
}

/** What the metadata would survive is beside the point while voters are missing. */
function missingVoterFinding(layout: LayoutInfo, nodes: readonly ExaminedNode[]): CheckResult | undefined {
  const { regions, voters } = layout;
  // This machine may not reach a node that the others do reach.
  const isUp = (node: string): boolean =>
    nodes.some(
      ({ name, health }) =>
        health && (name === node || health.peers.some((peer) => peer.node === node && peer.reachable)),
    );
  const upStores = regions.flatMap((region) => region.nodes.filter(({ name }) => isUp(name)).map(({ store }) => store));
  const down = voters.filter((store) => !upStores.includes(store));
  if (2 * down.length >= voters.length)
    return wrong(
      `tokens, namespaces and the layout cannot be changed, because ${down.length} of the ${voters.length} voters are down: ${down.join(', ')}`,
      'Start them, with an empty store if the data is lost.',
    );
  const ofRetired = retiredVoterAdvice(layout);
  return ofRetired && advice(...ofRetired);
}

/**
 * Reports the estimated latency of placements. `quickest` is a faster placement in three regions, if there is one. It
 * counts as `advice` only if it survives the loss of as many regions: more fault tolerance may be worth the latency.
 */
function latencyFindings({ nodes, health, agreed }: Examination): readonly CheckResult[] {
  if (typeof agreed === 'string') return [];
  const rttMs = extractRoundTrips([health, ...nodes.map((node) => node.health)]);
  return estimateLatency(agreed.layout.regions, agreed.namespaces, rttMs).map((latency) => {
    const { quickest, lossesSurvived } = latency;
    const verdict = quickest && quickest.lossesSurvived >= lossesSurvived ? 'advice' : 'ok';
    const remedy = placementAdviceLines(latency).join('\n');
    return { verdict, text: latencyText(latency), ...(remedy && { remedy }), latency };
  });
}

function redisFindings({ agreed }: Examination): readonly CheckResult[] {
  if (typeof agreed === 'string') return [];
  return unadoptedDatabases(agreed.namespaces).map((name) =>
    advice(
      `${name} is named like a numbered Redis database, but is not adopted`,
      `If it is one: ${adoptionCommand(name)}\nOtherwise: meridian namespace create ${name} --update --no-database-of`,
    ),
  );
}

function alertFindings({ nodes }: Examination): readonly CheckResult[] {
  if (nodes.some(({ machine }) => machine?.hasAlertWebhook))
    return [ok('alerts are sent to a webhook; test it with --test-alert')];
  return [
    advice(
      'no webhook is configured',
      'Add alerts.webhook to the cluster file, unless Prometheus watches the cluster.',
    ),
  ];
}

const CHECKS = {
  nodes: nodeFindings,
  links: linkFindings,
  files: clusterFileFindings,
  clocks: clockFindings,
  cpu: cpuFindings,
  disks: diskFindings,
  databases: databaseFindings,
  'open files': openFileFindings,
  certificates: certificateFindings,
  access: accessFindings,
  backups: backupFindings,
  zones: zoneFindings,
  survival: survivalFindings,
  residency: residencyFindings,
  redis: redisFindings,
  latency: latencyFindings,
  alerts: alertFindings,
};

export function runChecks(examination: Examination): readonly Finding[] {
  return Object.entries(CHECKS).flatMap(([check, find]) => find(examination).map((found) => ({ check, ...found })));
}
