import { expect, it } from 'vitest';
import { type ComparedCopy, withReplicaStates } from './replica-states.ts';

const eventual = (clock: ComparedCopy['clock'], valueCount = 1) => ({ clock, version: null, valueCount });
const strong = (version: number, valueCount = 1) => ({ clock: {}, version, valueCount });

it.each([
  ['have the same writes', eventual({ us: 1 }), eventual({ us: 1 }), 'current current'],
  ['differ by a write', eventual({ us: 1 }), eventual({ us: 2 }), 'behind current'],
  ['each lack a write', eventual({ us: 1 }), eventual({ eu: 1 }), 'concurrent concurrent'],
  ['have different versions', strong(1), strong(2), 'behind current'],
  ['have no record and a value', eventual({}, 0), eventual({ us: 1 }), 'behind current'],
  ['have no record and a delete', eventual({}, 0), eventual({ us: 1 }, 0), 'current current'],
  ['have an older and a newer delete', eventual({ us: 1 }, 0), eventual({ us: 2 }, 0), 'behind current'],
  ['have an older and a newer delete of a strong key', strong(1, 0), strong(2, 0), 'behind current'],
  ['do not both respond', null, strong(1), 'unreachable current'],
])('the states of two replicas that %s', (_what, one, other, expected) => {
  expect(withReplicaStates([{ copy: one }, { copy: other }]).map(({ state }) => state)).toEqual(expected.split(' '));
});
