import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { promtool } from '../support/promtool.ts';
import { BOARD_FILE, board, GRAPHS } from './grafana-board.ts';

describe('the board for Grafana', () => {
  it('is committed as "npm run grafana-board" writes it', () => {
    expect(JSON.parse(readFileSync(BOARD_FILE, 'utf8'))).toEqual(board());
  });

  it('has queries that Prometheus accepts', () => {
    const rules = Object.values(GRAPHS)
      .flat()
      .map(({ query }, at) => ({ record: `graph_${at}`, expr: query.replaceAll('$__rate_interval', '1m') }));
    // promtool opens its input by name, which fails for the socket that Node passes.
    const { status, stdout, stderr } = spawnSync('sh', ['-c', 'cat | "$0" check rules /dev/stdin', promtool()], {
      input: JSON.stringify({ groups: [{ name: 'board', rules }] }),
      encoding: 'utf8',
    });
    expect([status, stdout], stderr).toEqual([0, expect.stringContaining(`${rules.length} rules found`)]);
  });
});
