import { describe, expect, it } from 'vitest';
import { parseClusterFile } from './cluster-file.ts';

const OPEN = `
cluster: shop
secretFile: ./cluster.secret
regions:
  - name: us-east
    latitude: 38.9
    longitude: -77.4
    nodes:
      - { name: us-1, http: 127.0.0.1:8001, peer: 127.0.0.1:9001, store: ./data/us-1 }
`;
const parse = (text: string) => parseClusterFile('/etc/shop/cluster.yaml', `${OPEN}${text}`);

describe('the section "limits" of a cluster file', () => {
  it('has rates, whose burst is one second by default', () => {
    const { limits } = parse(`
access: {}
limits:
  perToken: { perSecond: 100, burst: 500 }
  perAddress: { perSecond: 2.5 }
  roles:
    importer: { perSecond: 5000 }
`);
    expect(limits).toEqual({
      perToken: { perSecond: 100, burst: 500 },
      perAddress: { perSecond: 2.5, burst: 3 },
      byRole: new Map([['importer', { perSecond: 5000, burst: 5000 }]]),
    });
  });

  it('is optional', () => {
    expect(parse('').limits).toBeUndefined();
    expect(parse('limits: { perAddress: { perSecond: 5 } }').limits?.perAddress).toEqual({ perSecond: 5, burst: 5 });
  });

  it.each([
    [
      'limits: { perToken: { perSecond: 5 } }',
      'limits.perToken: limits per token need an access section in the cluster file',
    ],
    [
      'limits: { roles: { a: { perSecond: 5 } } }',
      'limits.roles: limits per role need an access section in the cluster file',
    ],
    ['limits: { perAddress: { perSecond: 0 } }', 'limits.perAddress.perSecond'],
    ['limits: { perAddress: { burst: 5 } }', 'limits.perAddress'],
    ['limits: { perAddress: { perSecond: 5, burst: 0 } }', 'limits.perAddress.burst'],
    ['limits: { perAdress: { perSecond: 5 } }', 'perAddress'],
    ['access: {}\nlimits: { roles: { a: { perSeconds: 5 } } }', 'perSecond'],
  ])('is rejected if it is wrong: %s', (text, problem) => {
    expect(() => parse(text)).toThrow(problem);
  });
});
