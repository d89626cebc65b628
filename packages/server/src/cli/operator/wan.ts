// Implements the `meridian wan` commands. Nodes started with `--wan-lab` emulate the network links between regions,
// and these commands change the emulation at every node. `split` blocks all traffic between two regions, whereas `cut`
// removes only their direct link, so that a third region can relay.

import { resolve } from 'node:path';
import { MeridianRequestError } from '@meridian/client/api/errors';
import type { WanChange, WanStatus } from '@meridian/client/api/types';
import { didYouMeanSuffix } from '@meridian/core/base/nearest';
import { regionsOf } from '@meridian/core/cluster/placement/by-distance';
import { readClusterFile } from '../../config/cluster-file.ts';
import { SettingError } from '../../config/setting-error.ts';
import { type ClientFlags, clientAt, clientOf, endpointOf } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT, exitCodeOf } from '../exit-codes.ts';
import { errorLine } from '../failure-text.ts';
import { printLine, styles } from '../output/print.ts';
import { pad } from '../output/table.ts';
import { wanLines } from './wan-lines.ts';

interface WanFlags extends ClientFlags {
  readonly cluster?: string;
}

interface KnownNode {
  readonly name: string;
  readonly region: string;
  readonly http: string;
}

interface NodeReply {
  readonly node: KnownNode;
  readonly answer?: WanStatus;
  readonly error?: unknown;
}

export async function split(
  one: string,
  other: string | undefined,
  flags: WanFlags,
  dependencies: Dependencies,
): Promise<void> {
  const nodes = await listNodes(flags, dependencies);
  const regions = regionsOf(nodes);
  const links = (other === undefined ? regions.filter((name) => name !== one) : [other]).map(
    (end) => [one, end] as const,
  );
  checkLink(one, other, regions);
  if (links.length === 0)
    throw new CommandFailure(EXIT.usage, `A split needs two regions, and the cluster has only ${one}.`);
  const successText = links.map(([from, to]) => `${from} ╳ ${to}`).join(', ');
  await applyToAllNodes(nodes, { split: links }, successText, flags, dependencies);
}

export async function cut(one: string, other: string, flags: WanFlags, dependencies: Dependencies): Promise<void> {
  const nodes = await listNodes(flags, dependencies);
  checkLink(one, other, regionsOf(nodes));
  await applyToAllNodes(
    nodes,
    { cut: [[one, other]] },
    `no direct link between ${one} and ${other}`,
    flags,
    dependencies,
  );
}

/** An `mbit` of 0 removes the limit. */
export async function limit(
  one: string,
  other: string,
  mbit: number,
  flags: WanFlags,
  dependencies: Dependencies,
): Promise<void> {
  const nodes = await listNodes(flags, dependencies);
  checkLink(one, other, regionsOf(nodes));
  const successText = `${one} ↔ ${other} ${mbit === 0 ? 'has no bandwidth limit' : `${mbit} Mbit/s`}`;
  await applyToAllNodes(nodes, { mbit: { [`${one}|${other}`]: mbit } }, successText, flags, dependencies);
}

export async function heal(flags: WanFlags, dependencies: Dependencies): Promise<void> {
  await applyToAllNodes(
    await listNodes(flags, dependencies),
    { heal: true },
    'all split and cut links are restored',
    flags,
    dependencies,
  );
}

export async function rtt(
  one: string,
  other: string,
  ms: number,
  flags: WanFlags,
  dependencies: Dependencies,
): Promise<void> {
  const nodes = await listNodes(flags, dependencies);
  checkLink(one, other, regionsOf(nodes));
  await applyToAllNodes(nodes, { rtt: { [`${one}|${other}`]: ms } }, `${one} ↔ ${other} ${ms} ms`, flags, dependencies);
}

export async function loss(share: number, flags: WanFlags, dependencies: Dependencies): Promise<void> {
  await applyToAllNodes(
    await listNodes(flags, dependencies),
    { loss: share },
    `message loss ${share * 100}%`,
    flags,
    dependencies,
  );
}

export async function wanStatus(flags: WanFlags, dependencies: Dependencies): Promise<void> {
  const replies = await Promise.all(
    (await listNodes(flags, dependencies)).map((node) => requestWan(node, undefined, flags, dependencies)),
  );
  if (flags.json) await printLine(dependencies.stdout, JSON.stringify(replies.map(asJson)));
  else await printLinks(replies, dependencies);
  failIfAny(replies, 'answer');
}

async function printLinks(replies: readonly NodeReply[], dependencies: Dependencies): Promise<void> {
  const reports = replies.flatMap(({ node, answer }) => (answer ? [{ node: node.name, links: answer }] : []));
  const { out } = styles(dependencies);
  if (reports.length > 0) await printLine(dependencies.stdout, wanLines(reports, replies.length, out).join('\n'));
  await printReplies(
    replies.filter(({ error }) => error !== undefined),
    '',
    dependencies,
  );
}

async function applyToAllNodes(
  nodes: readonly KnownNode[],
  change: WanChange,
  successText: string,
  flags: WanFlags,
  dependencies: Dependencies,
): Promise<void> {
  const replies = await Promise.all(nodes.map((node) => requestWan(node, change, flags, dependencies)));
  if (flags.json) await printLine(dependencies.stdout, JSON.stringify(replies.map(asJson)));
  else await printReplies(replies, successText, dependencies);
  failIfAny(replies);
}

async function printReplies(
  replies: readonly NodeReply[],
  successText: string,
  dependencies: Dependencies,
): Promise<void> {
  const { out } = styles(dependencies);
  const width = Math.max(...replies.map(({ node }) => node.name.length));
  for (const { node, error } of replies) {
    const mark = error === undefined ? out('green', '●') : out('red', '○');
    await printLine(
      dependencies.stdout,
      `${mark} ${pad(node.name, width)}  ${error === undefined ? successText : errorLine(error)}`,
    );
  }
}

async function requestWan(
  node: KnownNode,
  change: WanChange | undefined,
  flags: WanFlags,
  dependencies: Dependencies,
): Promise<NodeReply> {
  try {
    const { protocol } = new URL(endpointOf(flags, dependencies));
    return { node, answer: await clientAt(`${protocol}//${node.http}`, flags, dependencies).wan(change) };
  } catch (error) {
    return { node, error };
  }
}

function asJson({ node, answer, error }: NodeReply): object {
  return {
    node: node.name,
    region: node.region,
    ...(error === undefined ? { ok: true, answer } : { ok: false, error: errorLine(error) }),
  };
}

/**
 * The exit code is `unreachable` only if no node could be reached. If some nodes applied the change and others did not,
 * the command failed.
 */
function failIfAny(replies: readonly NodeReply[], what = 'apply the change'): void {
  const failed = replies.filter(({ error }) => error !== undefined);
  if (failed.length === 0) return;
  const [first, ...others] = new Set(failed.map(({ error }) => exitCodeOf(error)));
  const code = failed.length === replies.length && others.length === 0 ? (first as number) : EXIT.failed;
  throw new CommandFailure(
    code,
    `${failed.length} of ${replies.length} nodes did not ${what}${commonReasonText(failed)}`,
  );
}

/** The reason for the failures, if it is the same for all nodes. */
function commonReasonText(failed: readonly NodeReply[]): string {
  const isWithoutLab = ({ error }: NodeReply) => error instanceof MeridianRequestError && error.code === 'NO_SUCH_PATH';
  if (failed.every(isWithoutLab))
    return ', because they do not emulate links. Start them with --wan-lab, and the demo without --no-wan.';
  const [reason = '', ...others] = new Set(failed.map(({ error }) => errorLine(error)));
  return others.length === 0 ? `: ${reason}` : '.';
}

async function listNodes(flags: WanFlags, dependencies: Dependencies): Promise<readonly KnownNode[]> {
  const regions =
    flags.cluster === undefined
      ? await clientOf(flags, dependencies).regions()
      : readClusterFile(resolve(dependencies.workingDirectory, flags.cluster)).regions;
  return regions.flatMap((region) => region.nodes.map(({ name, http }) => ({ name, region: region.name, http })));
}

function checkLink(one: string, other: string | undefined, known: readonly string[]): void {
  const region = [one, other].find((end) => end !== undefined && !known.includes(end));
  if (region !== undefined)
    throw new SettingError(
      region,
      `unknown region${didYouMeanSuffix(region, known) || `; the regions are ${known.join(', ')}`}`,
    );
  if (one === other) throw new CommandFailure(EXIT.usage, 'The two regions must be different.');
}
