import { expect, it } from 'vitest';
import { add, put, Replicas } from '../write/replicas.testing.ts';

it('adds to a counter that release 0.3.0 has overwritten only what the writer had not seen', () => {
  const replicas = new Replicas();
  replicas.writesReleased = true;
  replicas.write(0, add(5));
  replicas.heal();
  replicas.write(1, put(50), put(100));
  replicas.write(0, add(2));
  replicas.heal();
  expect(replicas.values()).toEqual([102]);
});
