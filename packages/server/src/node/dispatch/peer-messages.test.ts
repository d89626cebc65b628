import type { NodeName } from '@meridian/core/base/ids';
import { FOLLOW, GREETING, REPLICATION_BATCH } from '@meridian/core/protocol/messages';
import { expect, it } from 'vitest';
import { PeerMessages } from './peer-messages.ts';

const USUAL = { isInLayout: true, isShutOut: false, placesOtherwise: false, fit: 'fits' };

/** Sends three kinds of messages, and returns what the parts of the node were asked to do. */
function handledWith(changes: Partial<typeof USUAL>): readonly string[] {
  const facts = { ...USUAL, ...changes };
  const handled: string[] = [];
  const part = new Proxy(
    { fitOf: () => facts.fit, onReturn() {} },
    { get: (own, name: string) => Reflect.get(own, name) ?? (async () => handled.push(name)) },
  );
  const context = { log: part, peers: { onMessage: () => facts.isInLayout && facts } };
  const handlers = {
    [GREETING]: () => handled.push('onGreeting'),
    [FOLLOW]: () => handled.push('onFollow'),
    [REPLICATION_BATCH]: () => handled.push('onChanges'),
  };
  const messages = new PeerMessages(context as never, { layoutNews: part, notices: part } as never, handlers as never);
  for (const kind of [GREETING, FOLLOW, REPLICATION_BATCH]) messages.onMessage('eu-1' as NodeName, [kind] as never);
  return handled;
}

it.each([
  ['replicates with a peer', {}, ['onGreeting', 'onFollow', 'onChanges']],
  ['ignores a node outside the layout', { isInLayout: false }, []],
  ['takes only heartbeats from a disk whose loss was accepted', { isShutOut: true }, ['onGreeting']],
  ['exchanges no data with a node whose cluster file differs', { placesOtherwise: true }, ['onGreeting']],
  ['sends the layout, and no stream, to a node that is behind', { fit: 'behind' }, ['onGreeting', 'tell', 'onChanges']],
  ['first learns the layout of a node that is ahead', { fit: 'ahead' }, ['onGreeting', 'learnFrom', 'onChanges']],
])('%s', (_title, changes, handled) => {
  expect(handledWith(changes)).toEqual(handled);
});
