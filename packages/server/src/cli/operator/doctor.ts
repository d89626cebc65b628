import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import type { MeridianClient } from '@meridian/client/client';
import { plural } from '@meridian/client/reports/figures';
import { type ClusterFile, findNode } from '../../config/cluster-file.ts';
import { layoutFromClusterFile } from '../../config/cluster-layout.ts';
import { digestOfSecrets } from '../../config/file-digests.ts';
import { isLoopbackAddress } from '../../config/loopback.ts';
import { writePrivateFile } from '../../config/private-file.ts';
import { readSecret } from '../../config/secret-file.ts';
import { type ClientFlags, clientOf } from '../connection/client.ts';
import { findLocalClusterFile } from '../connection/local-cluster-file.ts';
import { clientsOfNodes } from '../connection/node-clients.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { errorLine } from '../failure-text.ts';
import { isSameLayout } from '../layout/apply-layout.ts';
import { printLine, printNotice, styles } from '../output/print.ts';
import type { Style } from '../output/style.ts';
import { type Examination, type ExaminedNode, type Finding, runChecks } from './findings.ts';

interface DoctorFlags extends ClientFlags {
  readonly testAlert?: boolean;
  readonly report?: string;
}

const VERDICT_STYLES = { ok: ['green', '●'], advice: ['yellow', '◐'], wrong: ['red', '○'] } as const;
const CHECK_WIDTH = 14;

/**
 * Implements `meridian doctor`: queries every node, and reports problems and suggestions. Only
 * problems (verdict `wrong`) make the command fail.
 */
export async function doctor(flags: DoctorFlags, dependencies: Dependencies): Promise<void> {
  const { stdout, stderr, workingDirectory: directory, version } = dependencies;
  const file = findLocalClusterFile(flags, dependencies);
  const client = clientOf(flags, dependencies);
  const examination = await examine(client, typeof file === 'string' ? undefined : file, flags, dependencies);
  const findings = runChecks(examination).filter(({ check }) => !(flags.testAlert && check === 'alerts'));
  // A string is the reason why the cluster file cannot be read.
  if (typeof file === 'string')
    findings.push({
      check: 'files',
      verdict: 'wrong',
      text: file,
      remedy: 'Correct this file, so that the running nodes can be compared with it.',
    });
  if (flags.testAlert) findings.push(await testAlert(client));
  const lines = flags.json
    ? findings.map((finding) => JSON.stringify(finding))
    : formatFindings(findings, styles(dependencies).out);
  await printLine(stdout, lines.join('\n'));
  if (flags.report !== undefined) {
    writePrivateFile(
      resolve(directory, flags.report),
      JSON.stringify({ version, findings, ...examination }, undefined, 2),
    );
    await printNotice(
      stderr,
      `Wrote ${flags.report}. It has names and addresses, but no keys, values or secrets.`,
      flags,
    );
  }
  if (findings.some(({ verdict }) => verdict === 'wrong')) throw new CommandFailure(EXIT.failed);
}

/**
 * Collects the input of the checks. In the result, `agreed` is the cluster's agreed layout and namespaces, or an error
 * message, and `folder` has the digests of the local cluster file and secret, for comparison with those of the nodes.
 */
async function examine(
  client: MeridianClient,
  file: ClusterFile | undefined,
  flags: DoctorFlags,
  dependencies: Dependencies,
): Promise<Examination> {
  const [regions, health, agreed] = await Promise.all([
    client.regions(),
    client.health(),
    // This fails without a majority, and the other findings then explain why.
    Promise.all([client.layout(), client.namespaces()]).then(
      ([layout, namespaces]) => ({ layout, namespaces }),
      errorLine,
    ),
  ]);
  const { protocol } = new URL(client.endpoint);
  // If a node has moved, the cluster file has its newer address.
  const listedNodes = regions
    .flatMap(({ nodes }) => nodes)
    .map((node) => (file && findNode(file, node.name)?.node) ?? node);
  const clients = await clientsOfNodes(listedNodes, health.node, flags, dependencies);
  const nodes = await Promise.all(clients.map((node) => examineNode(node.name, node.client)));
  const isRemote = listedNodes.some(({ http }) => !isLoopbackAddress(http));
  return {
    health,
    regions,
    agreed,
    folder: file && {
      ...file.digests,
      secret: secretDigest(file),
      isApplied: typeof agreed === 'string' || isSameLayout(layoutFromClusterFile(file).regions, agreed.layout),
    },
    nodes,
    isClientTrafficPlain: protocol === 'http:' && isRemote,
    nowMs: Date.now(),
  };
}

function secretDigest({ secretFile }: ClusterFile): string | undefined {
  const secret = existsSync(secretFile) ? readSecret(secretFile) : undefined;
  return secret && digestOfSecrets([secret.bytes, ...secret.otherAcceptedSecrets]);
}

async function examineNode(name: string, client: MeridianClient): Promise<ExaminedNode> {
  try {
    // This request also opens the connection. The next one reads the node's clock, and then takes only one round trip,
    // which keeps the bounds on the clock offset (`aheadMs`) tight.
    const health = await client.health();
    const askedAtMs = Date.now();
    const machine = await client.machine();
    return { name, health, machine, aheadMs: [machine.clockMs - Date.now(), machine.clockMs - askedAtMs] };
  } catch (error) {
    return { name, failure: errorLine(error) };
  }
}

async function testAlert(client: MeridianClient): Promise<Finding> {
  const problem = await client.sendTestAlert();
  if (problem === undefined)
    return {
      check: 'alerts',
      verdict: 'ok',
      text: 'the webhook received the test alert MeridianTest and its resolution',
    };
  return {
    check: 'alerts',
    verdict: 'wrong',
    text: `the test alert was not delivered: ${problem}`,
    remedy: 'Check alerts.webhook in the cluster file.',
  };
}

function formatFindings(findings: readonly Finding[], style: Style): readonly string[] {
  const count = (wanted: Finding['verdict']): number => findings.filter(({ verdict }) => verdict === wanted).length;
  const lines = findings.flatMap(({ check, verdict, text, remedy }) => [
    `${style(VERDICT_STYLES[verdict][0], VERDICT_STYLES[verdict][1])} ${check.padEnd(CHECK_WIDTH)}${text}`,
    ...(remedy?.split('\n') ?? []).map((line) => `${' '.repeat(CHECK_WIDTH + 2)}${style('dim', line)}`),
  ]);
  const summary =
    count('ok') === findings.length
      ? 'All is well.'
      : `${plural(count('wrong'), 'problem')}, ${plural(count('advice'), 'suggestion')}.`;
  return [...lines, '', summary];
}
