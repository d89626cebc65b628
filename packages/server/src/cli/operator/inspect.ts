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
import type { KeyInspection } from '@meridian/client/types';
import { type ClientFlags, withClient } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { printLine, styles } from '../output/print.ts';
import { printable, shownKey } from '../output/printable.ts';
import type { Style } from '../output/style.ts';
import { table } from '../output/table.ts';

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
    `${style('bold', shownKey(key))} ${style('dim', `in namespace ${namespace} · partition ${partition}`)}`,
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

/** A replica takes one row per value or entry of its clock. */
function rowsOf({ region, store, state, problem, copy }: Replica, all: readonly Replica[], style: Style): string[][] {
  const head = [region, store, style(COLOURS[state], state)];
  if (!copy) return [[...head, '', '', style('dim', printable(problem ?? ''))]];
  const clock =
    copy.version === null
      ? clockEntries(copy, all).map(({ name, sequence }) => `${name}:${sequence}`)
      : [String(copy.version)];
  const values = valueCells(copy, style);
  return Array.from({ length: Math.max(clock.length, values.length) }, (_none, at) => [
    ...head.map((cell) => (at === 0 ? cell : '')),
    clock[at] ?? '',
    ...(values[at] ?? []),
  ]);
}

function valueCells(copy: Copy, style: Style): readonly (readonly string[])[] {
  const omitted = copy.valueCount - copy.values.length;
  const notes = [
    ...(copy.valueCount === 0 ? [absenceText(copy)] : []),
    ...(omitted > 0 ? [`and ${plural(omitted, 'more sibling')}`] : []),
    ...(copy.hasPendingWrite ? [PENDING_TEXT] : []),
  ];
  const values = copy.values.map(({ preview, encoding, bytes, expiresAt }) => {
    const characters = Array.from(encoding === 'base64' ? `base64:${preview}` : shownKey(preview));
    const rest = characters.length > VALUE_WIDTH ? style('dim', `… (${bytesText(bytes)})`) : '';
    return [ttlText(expiresAt, Date.now()), characters.slice(0, VALUE_WIDTH).join('') + rest];
  });
  return [...values, ...notes.map((note) => ['', style('dim', note)])];
}
