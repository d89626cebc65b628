// @module-tag ci

import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { GRAPHS } from '../docs/grafana-board.ts';
import { requireSystemPackage } from '../support/system-packages.ts';

const RULES = join(import.meta.dirname, '../../deploy/monitoring/rules.yaml');

beforeAll(() => requireSystemPackage('promtool'));

describe('the alerts', () => {
  it('are raised for the right reasons, and for no others', () => {
    for (const args of [
      ['check', 'rules', RULES],
      ['test', 'rules', join(import.meta.dirname, '../docs/alerts.test.yaml')],
    ]) {
      const { status, stdout, stderr } = spawnSync('promtool', args, { encoding: 'utf8' });
      expect(status, stdout + stderr).toBe(0);
    }
  });
});

describe('the board for Grafana', () => {
  it('has queries that Prometheus accepts', () => {
    const rules = Object.values(GRAPHS)
      .flat()
      .map(({ query }, at) => ({ record: `graph_${at}`, expr: query.replaceAll('$__rate_interval', '1m') }));
    // promtool opens its input by name, which fails for the socket that Node passes.
    const { status, stdout, stderr } = spawnSync('sh', ['-c', 'cat | promtool check rules /dev/stdin'], {
      input: JSON.stringify({ groups: [{ name: 'board', rules }] }),
      encoding: 'utf8',
    });
    expect([status, stdout], stderr).toEqual([0, expect.stringContaining(`${rules.length} rules found`)]);
  });
});
