import { expect, it } from 'vitest';
import { codeOf, optionsOf, valuesOf } from '../cluster.testing.ts';
import { SimulatedNode } from '../simulated-node.testing.ts';

const { service } = await SimulatedNode.start();
const OPTIONS = optionsOf();
const TEXT = { body: Uint8Array.of(97), contentType: 'text/plain' };
await service.namespaces.put('bank', { mode: 'strong' }, OPTIONS);

it('deletes nothing for a client whose read has found no value', async () => {
  await service.keyValues.put('default', 'new', TEXT, undefined, OPTIONS);
  expect(await codeOf(service.keyValues.delete('default', 'new', '', OPTIONS))).toBe('INVALID_CONTEXT');
  expect(valuesOf(await service.keyValues.get('default', 'new', OPTIONS))).toEqual(['a']);
});

it('keeps a strong value if the edit of an update does not fit it', async () => {
  await service.keyValues.put('bank', 'text', TEXT, undefined, OPTIONS);
  const decide = () => ({ result: 0, edits: [{ kind: 'increment', by: 1 } as const] });
  expect(await codeOf(service.keyValues.update('bank', 'text', { decide }, OPTIONS))).toBe('WRONG_TYPE');
  expect(valuesOf(await service.keyValues.get('bank', 'text', OPTIONS))).toEqual(['a']);
});

it('tells a client only what a write adds to the session that it has sent', async () => {
  const write = async () => (await service.keyValues.put('default', 'key', TEXT, undefined, OPTIONS)).head;
  const [first, second] = [await write(), await write()];
  expect(second.sessionDelta?.(first.session)).toBe(second.session);
  expect(second.sessionDelta?.(second.session).length).toBeLessThan(second.session.length);
});
