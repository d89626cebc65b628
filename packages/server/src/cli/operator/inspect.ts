// Implements `meridian inspect`: shows a key's state at each replica.

import type { KeyInspection } from '@meridian/client/api/types';
import { bytesText, plural } from '@meridian/client/reports/figures';
import {
  absenceText,
  type Copy,
  clockEntries,
  PENDING_TEXT,
  type Replica,
  ttlText,
  verdictOf,
} from '@meridian/client/reports/inspection';
import { type ClientFlags, withClient } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { printLine, styles } from '../output/print.ts';
import { formatKey, printable } from '../output/printable.ts';
import type { Style } from '../output/style.ts';
import { table } from '../output/table.ts';

type Value = Copy['values'][number];

const COLOURS = { current: 'green', behind: 'yellow', concurrent: 'yellow', unreachable: 'red' } as const;
const VALUE_WIDTH = 40;

export async function inspect(key: string, flags: ClientFlags, dependencies: Dependencies): Promise<void> {
  await withClient(flags, dependencies, async (client) => {
    const found = await client.inspectKey(key);
    await printLine(
      dependencies.stdout,
      flags.json ? JSON.stringify(found) : linesOf(found, styles(dependencies).out).join('\n'),
    );
  });
}

function linesOf({ key, namespace, mode, partition, replicas }: KeyInspection, style: Style): readonly string[] {
  const titles = ['REGION', 'STORE', 'STATE', mode === 'strong' ? 'VERSION' : 'VECTOR CLOCK', 'TTL', 'VALUE'];
  const isPartial = replicas.some(({ copy }) => !copy);
  return [
    `${style('bold', formatKey(key))} ${style('dim', `in namespace ${namespace} · partition ${partition}`)}`,
    '',
    ...table(
      titles.map((title) => ({ title })),
      replicas.flatMap((replica) => rowsOf(replica, replicas, style)),
      style,
    ),
    '',
    verdictOf(replicas),
    ...(isPartial
      ? [style('dim', 'To see the other side of a network partition, ask a node there with --endpoint.')]
      : []),
  ];
}

/** A replica takes one row per value. */
function rowsOf({ region, store, state, problem, copy }: Replica, all: readonly Replica[], style: Style): string[][] {
  const clock = copy && clockEntries(copy, all).map(({ name, sequence }) => `${name}:${sequence}`);
  const head = [region, store, style(COLOURS[state], state), String(copy?.version ?? clock?.join(' ') ?? '')];
  const texts = all.flatMap((replica) => replica.copy?.values.map(charactersOf) ?? []);
  const values =
    copy?.values.map((value) => [ttlText(value.expiresAt, Date.now()), excerptOf(value, texts, style)]) ?? [];
  const remarks = (copy ? remarksOf(copy) : [printable(problem ?? '')]).map((remark) => ['', style('dim', remark)]);
  return [...values, ...remarks].map((cells, at) => [...head.map((cell) => (at === 0 ? cell : '')), ...cells]);
}

function remarksOf(copy: Copy): readonly string[] {
  const omitted = copy.valueCount - copy.values.length;
  return [
    ...(copy.valueCount === 0 ? [absenceText(copy)] : []),
    ...(omitted > 0 ? [`and ${plural(omitted, 'more sibling')}`] : []),
    ...(copy.hasPendingWrite ? [PENDING_TEXT] : []),
  ];
}

function charactersOf({ preview, encoding }: Value): readonly string[] {
  return Array.from(encoding === 'base64' ? `base64:${preview}` : formatKey(preview));
}

/** For a long value, shows the part where it first differs from another value. */
function excerptOf(value: Value, all: readonly (readonly string[])[], style: Style): string {
  const text = charactersOf(value);
  const differsAt = text.findIndex((character, at) => all.some((other) => other[at] !== character));
  const from = Math.max(0, Math.min(differsAt - VALUE_WIDTH / 2, text.length - VALUE_WIDTH));
  const to = from + VALUE_WIDTH;
  const excerpt = `${from > 0 ? '…' : ''}${text.slice(from, to).join('')}${to < text.length || value.isTruncated ? '…' : ''}`;
  return `${excerpt} ${style('dim', `(${bytesText(value.bytes)}${value.region === null ? '' : `, from ${value.region}`})`)}`;
}
