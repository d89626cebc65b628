import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RegionName } from '@meridian/core/base/ids';
import { temporaryDirectory } from '@meridian/server/adapters/temporary-directory.testing';
import { WanNetwork } from '@meridian/server/adapters/wan/wan-network';
import { type ControlChannelInfo, readControlFile } from '@meridian/server/cli/demo/control';
import { formatImportRow, parseRow } from '@meridian/server/cli/transfer/row';
import { CheckpointFile, type ImportCheckpoint } from '@meridian/server/cli/transfer/servers/checkpoint-file';
import { expect, it } from 'vitest';
import { complete, expectText, textOf } from './fixtures.ts';

it('an import keeps every field of an exported row', () => {
  function imported(text: string): string {
    const row = parseRow(text, '');
    return 'problem' in row ? JSON.stringify(row) : formatImportRow(row);
  }
  expectText(imported(textOf('export-row')), 'export-row');
  expectText(imported(textOf('export-row-without-expiry')), 'export-row-without-expiry');
});

it('the bookmark of an import is read and written', () => {
  const reached = complete<ImportCheckpoint>({ place: '17', written: 40 });
  const directory = temporaryDirectory();
  const bookmark = new CheckpointFile(directory, ['source']);
  writeFileSync(join(directory, bookmark.name), textOf('import-bookmark'));
  expect(bookmark.read()).toEqual(reached);
  bookmark.remove();
  bookmark.write(reached);
  expectText(readFileSync(join(directory, bookmark.name)), 'import-bookmark');
});

it('the control file of a demo is read', () => {
  const directory = temporaryDirectory();
  writeFileSync(join(directory, 'demo.control'), textOf('demo-control'));
  expect(readControlFile(directory)).toEqual(complete<ControlChannelInfo>({ port: 7099, token: 't1', basePort: 7000 }));
});

it('a change of the simulated links that a peer forwards is applied', () => {
  const [eu, us, ap] = ['eu', 'us', 'ap'] as [RegionName, RegionName, RegionName];
  const network = new WanNetwork(eu, [eu, us, ap], {});
  expect(network.apply(JSON.parse(textOf('wan-change')))).toBeUndefined();
  expect([network.isPartitionedFrom(us), network.isCutOneWay(eu, us), network.isLinkCut(ap)]).toEqual([
    false,
    true,
    true,
  ]);
  expect([network.rttMs(us), network.mbit(us), network.loss]).toEqual([120, 10, 0.5]);
});
