import { type NamespaceId, type NodeName, namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import type { Placement } from '@meridian/core/cluster/placement/layout';
import type { Call } from '@meridian/core/protocol/calls';
import type { Message } from '@meridian/core/protocol/messages';
import { decoded } from '@meridian/core/protocol/messages.testing';
import { messageCodec } from '@meridian/server/adapters/tcp/message-codec';
import { BulkReceiver } from '@meridian/server/node/links/bulk-receiver';
import { InvariantBroken } from './invariant-broken.ts';
import type { SimulatedCluster } from './simulated-cluster.ts';
import type { SimulatedNamespace } from './targets.ts';

type Placed = Pick<SimulatedNamespace, 'name' | 'placement'>;

/**
 * Checks each message from now on: the values of a namespace go to no region outside its placement, except to respond to a client there. So
 * nobody sends such a region rows or writes, and it makes no call by which replicas get values from each other.
 *
 * A region that a namespace has moved away from stays allowed, because messages from before the move may still wait for their link.
 */
export function checkResidency(
  cluster: SimulatedCluster,
  namespaces: readonly Placed[],
  fail: (error: InvariantBroken) => void,
): void {
  const confined = namespaces
    .filter(({ placement }) => placement !== 'all')
    .map(({ name, placement }) => ({ name, placement, placements: new Set([placement]) }));
  if (confined.length === 0) return;
  const whole = reassembler(cluster);

  function check(receiver: NodeName, ids: readonly NamespaceId[], message: Message): void {
    for (const id of ids) {
      const namespace = confined.find(({ name }) => id.startsWith(`${name}.`));
      const member = namespace && cluster.members.find(({ name }) => name === receiver);
      if (!member || [...namespace.placements].some((placement) => includes(placement, member.region))) continue;
      const how = message.kind === 'request' ? `the call ${message.call.kind}` : `the message ${message.kind}`;
      fail(new InvariantBroken(12, `${how} takes values of "${namespace.name}" to ${receiver}, outside its placement`));
    }
  }

  const { inspect } = cluster.network;
  cluster.network.inspect = (from, to, sent) => {
    inspect(from, to, sent);
    for (const { placement, placements } of confined)
      for (const later of cluster.moved.get(placement) ?? []) placements.add(later);
    const message = sent.kind === 'fragment' ? whole(from, to, sent) : sent;
    if (message) check(to, carriedBy(message), message);
    if (message?.kind === 'request') check(from, keysFetchedBy(message.call).map(namespaceIdOf), message);
  };
}

function includes(placement: Placement, region: string): boolean {
  return placement === 'all' || (placement[region] ?? 0) > 0;
}

/** The function returns a large message once it has been given all of its fragments. */
function reassembler({ network }: SimulatedCluster) {
  const receivers = new WeakMap<object, BulkReceiver>();
  return (from: NodeName, to: NodeName, fragment: Message<'fragment'>): Message | undefined => {
    const link = network.link(from, to);
    const receiver = receivers.get(link) ?? new BulkReceiver();
    receivers.set(link, receiver);
    const bytes = receiver.onFragment(fragment);
    return bytes && decoded(messageCodec.unpack(bytes));
  };
}

/** The namespaces whose values a message brings to its receiver. Replies are judged by their calls. */
function carriedBy(message: Message): readonly NamespaceId[] {
  switch (message.kind) {
    case 'replicationBatch':
      return message.rows.map(([key]) => namespaceIdOf(key));
    case 'published':
      return message.runs.map(({ namespace }) => namespace);
    case 'request':
      return message.call.kind === 'transact'
        ? [message.call.namespace]
        : keysWrittenBy(message.call).map(namespaceIdOf);
    default:
      return [];
  }
}

function keysWrittenBy(call: Call): readonly RecordKey[] {
  switch (call.kind) {
    case 'write':
      return [call.write.key];
    case 'change':
      return [call.key];
    case 'writeMany':
      return call.writes.flatMap((member) => (member ? [member.write.key] : []));
    case 'writeStep':
      return call.accesses.map(({ write }) => write.key);
    case 'merge':
      return call.rows.map(([key]) => key);
    case 'register':
      return call.keys;
    default:
      return [];
  }
}

/** The keys whose values the reply brings to the caller, although no client has asked for them. */
function keysFetchedBy(call: Call): readonly RecordKey[] {
  if (call.kind === 'inspect') return [call.key];
  return call.kind === 'fetch' || call.kind === 'register' ? call.keys : [];
}
