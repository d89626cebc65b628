import { describe, expect, it } from 'vitest';
import { allocateNodes } from './hosts.ts';

const NONE = { names: [], addresses: [] };

describe('the nodes of --host', () => {
  it('get free names and ports, and one zone for each machine that has several', () => {
    const taken = { names: ['us-1'], addresses: ['10.0.0.1:8001'] };
    expect(allocateNodes({ host: ['us=10.0.0.1', 'eu/a=[fd00::1]'], nodesPerHost: '2' }, taken)).toMatchObject([
      { name: 'us-2', port: 8002, zone: 'host-of-us-2' },
      { name: 'us-3', port: 8003, zone: 'host-of-us-2' },
      { name: 'eu-1', port: 8001, zone: 'a', host: 'fd00::1' },
      { name: 'eu-2', port: 8002, zone: 'a' },
    ]);
  });

  it.each([
    [['10.0.0.1'], 'expected REGION=HOST'],
    [['us=10.0.0.1:8001'], 'without a port'],
    [['us=10.0.1.256'], 'expected REGION=HOST'],
    [['us=a;reboot'], 'expected REGION=HOST'],
    [['US=10.0.0.1'], 'a-z'],
    [['us=0.0.0.0'], 'at which others reach'],
    [['us=localhost', 'eu=10.0.0.1'], 'cannot reach localhost'],
  ])('are rejected for %j', (host, cause) => {
    expect(() => allocateNodes({ host }, NONE)).toThrow(cause);
  });
});
