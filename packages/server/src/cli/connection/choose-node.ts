import { MeridianUnreachableError } from '@meridian/client/api/errors';
import type { Command } from 'commander';
import type { ClusterFile, ClusterNode } from '../../config/cluster-file.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { errorLine } from '../failure-text.ts';
import { printNotice } from '../output/print.ts';
import { type ClientFlags, clientAt, endpointOf, settingsFor } from './client.ts';
import { findLocalClusterFile } from './local-cluster-file.ts';

/** The timeout of the readiness check. It can be short, because the node has just responded. */
const READY_MS_MAX = 1_000;

/**
 * Redirects a command to another node from the working directory's cluster file, if the default node does not respond. The choice
 * is made once, before the command sends anything, because failing over after a failed request could apply a write twice.
 * @throws CommandFailure for `status` and `doctor`, if no node responds. Other commands continue, because some work without a cluster.
 */
export async function chooseNode(command: Command, dependencies: Dependencies): Promise<void> {
  const flags = command.opts<ClientFlags>();
  // These two commands report which nodes are down, so they need no notice about being redirected.
  const isDiagnostic = ['meridian status', 'meridian doctor'].includes(nameOf(command));
  if (!canUseAnyNode(command) || flags.endpoint !== undefined || dependencies.env.MERIDIAN_ENDPOINT) return;
  if (!isDiagnostic && hasSettingsOfOneNode(dependencies)) return;
  const file = findLocalClusterFile(flags, dependencies);
  // There is no cluster file for this endpoint, or the file cannot be read.
  if (typeof file !== 'object') return;
  const [defaultNode, ...others] = nodesByPreference(file, endpointOf(flags, dependencies));
  if (!defaultNode || others.length === 0) return;
  const first = await probe(defaultNode, flags, dependencies);
  if (first.unreachableReason === undefined) return;
  const probed = await Promise.all(others.map((node) => probe(node, flags, dependencies)));
  const responding = probed.filter(({ unreachableReason }) => unreachableReason === undefined);
  const areReady = await Promise.all(responding.map(({ client }) => client.isReady(READY_MS_MAX)));
  const chosen = responding[areReady.indexOf(true)] ?? responding[0];
  if (chosen) {
    command.setOptionValue('endpoint', chosen.client.endpoint);
    const note = `${defaultNode.name} does not respond, so this command goes to ${chosen.name}.`;
    if (!isDiagnostic) await printNotice(dependencies.stderr, note, flags);
  } else if (isDiagnostic) {
    const reasons = [first, ...probed].map(({ name, unreachableReason }) => `${name}: ${unreachableReason}`);
    throw new CommandFailure(EXIT.unreachable, `No node responds. ${reasons.join('; ')}`);
  }
}

function nameOf(command: Command): string {
  return command.parent ? `${nameOf(command.parent)} ${command.name()}` : command.name();
}

/** Whether the command uses the endpoint, and behaves the same at every node. */
function canUseAnyNode(command: Command): boolean {
  const { jobs, compare, cluster } = command.opts();
  if (command.parent?.name() === 'wan') return cluster === undefined;
  switch (nameOf(command)) {
    // The results of `bench` depend on the node, and `start-alone` acts on the node that receives it.
    case 'meridian bench':
    case 'meridian layout start-alone':
      return false;
    case 'meridian status':
      return !jobs;
    case 'meridian backup drill':
      return compare === true;
    case 'meridian import':
      // An import from a server can resume only at the node where it started. At another node, it would start over.
      return !command.args[0]?.includes('://');
    default:
      return true;
  }
}

/**
 * Whether the environment or the settings file belongs to one specific node. Reads and writes are then not
 * redirected, because a script that uses them to test that node must fail if the node is down.
 */
function hasSettingsOfOneNode(dependencies: Dependencies): boolean {
  return Boolean(dependencies.env.MERIDIAN_CONFIG) || settingsFor(['node'], {}, dependencies).node !== undefined;
}

/**
 * The nodes in order of preference: the node at `endpoint`, then the other nodes of its region, which receive its
 * writes first, and then the rest.
 */
function nodesByPreference({ regions }: ClusterFile, endpoint: string): ClusterNode[] {
  const isDefaultNode = ({ http }: ClusterNode): boolean => http === endpoint.split('/')[2];
  const sameRegionNodes = regions.find(({ nodes }) => nodes.some(isDefaultNode))?.nodes ?? [];
  return [
    ...new Set([
      ...sameRegionNodes.filter(isDefaultNode),
      ...sameRegionNodes,
      ...regions.flatMap(({ nodes }) => nodes),
    ]),
  ];
}

/** Checks whether a node responds. If it does not, `unreachableReason` holds the reason. A rejection counts as a response. */
async function probe({ name, http }: ClusterNode, flags: ClientFlags, dependencies: Dependencies) {
  const { protocol } = new URL(endpointOf(flags, dependencies));
  const client = clientAt(`${protocol}//${http}`, flags, dependencies);
  const unreachableReason = await client.health().then(
    () => undefined,
    (error: unknown) => (error instanceof MeridianUnreachableError ? errorLine(error) : undefined),
  );
  return { name, client, unreachableReason };
}
