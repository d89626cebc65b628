import { type NamespaceId, type NodeName, namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import type { Placement } from '@meridian/core/cluster/placement/layout';
import * as asked from '@meridian/core/protocol/calls';
import { KIND } from '@meridian/core/protocol/message-fields';
import * as wire from '@meridian/core/protocol/messages';
import { carries } from '@meridian/core/protocol/messages.testing';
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

  function check(receiver: NodeName, ids: readonly NamespaceId[], message: wire.Message): void {
    for (const id of ids) {
      const namespace = confined.find(({ name }) => id.startsWith(`${name}.`));
      const member = namespace && cluster.members.find(({ name }) => name === receiver);
      if (!member || [...namespace.placements].some((placement) => includes(placement, member.region))) continue;
      const how =
        message[KIND] === wire.REQUEST
          ? `a call of kind ${message[wire.REQUEST_FIELD.call][KIND]}`
          : `a message of kind ${message[KIND]}`;
      fail(new InvariantBroken(12, `${how} takes values of "${namespace.name}" to ${receiver}, outside its placement`));
    }
  }

  const { inspect } = cluster.network;
  cluster.network.inspect = (from, to, sent) => {
    inspect(from, to, sent);
    for (const { placement, placements } of confined)
      for (const later of cluster.moved.get(placement) ?? []) placements.add(later);
    const message = sent[KIND] === wire.FRAGMENT ? whole(from, to, sent) : sent;
    if (message) check(to, carriedBy(message), message);
    if (message?.[KIND] === wire.REQUEST)
      check(from, keysFetchedBy(message[wire.REQUEST_FIELD.call]).map(namespaceIdOf), message);
  };
}

function includes(placement: Placement, region: string): boolean {
  return placement === 'all' || (placement[region] ?? 0) > 0;
}

/** The function returns a large message once it has been given all of its fragments. */
function reassembler({ network }: SimulatedCluster) {
  const receivers = new WeakMap<object, BulkReceiver>();
  return (from: NodeName, to: NodeName, fragment: wire.Fragment): wire.Message | undefined => {
    const link = network.link(from, to);
    const receiver = receivers.get(link) ?? new BulkReceiver();
    receivers.set(link, receiver);
    const bytes = receiver.onFragment(fragment);
    return bytes && messageCodec.unpack(bytes);
  };
}

/** The namespaces whose values a message brings to its receiver. Replies are judged by their calls. */
function carriedBy(message: wire.Message): readonly NamespaceId[] {
  switch (message[KIND]) {
    case wire.REPLICATION_BATCH:
      return wire.rowsOf(message).map(([key]) => namespaceIdOf(key));
    case wire.PUBLISHED:
      return message[wire.PUBLISHED_FIELD.runs].map(([namespace]) => namespace);
    case wire.REQUEST:
      return carries(message, asked.TRANSACT)
        ? [message[wire.REQUEST_FIELD.call][asked.TRANSACT_FIELD.namespace]]
        : keysWrittenBy(message[wire.REQUEST_FIELD.call]).map(namespaceIdOf);
    default:
      return [];
  }
}

function keysWrittenBy(call: asked.Call): readonly RecordKey[] {
  switch (call[KIND]) {
    case asked.WRITE:
    case asked.CHANGE: {
      const [, key] = call;
      return [key];
    }
    case asked.WRITE_MANY:
    case asked.WRITE_STEP: {
      const [, writes] = call;
      return writes.map(([write]) => write[asked.WRITE_FIELD.key]);
    }
    case asked.MERGE:
      return call[asked.MERGE_FIELD.rows].map(([key]) => key);
    case asked.REGISTER:
      return call[asked.REGISTER_FIELD.keys];
    default:
      return [];
  }
}

/** The keys whose values the reply brings to the caller, although no client has asked for them. */
function keysFetchedBy(call: asked.Call): readonly RecordKey[] {
  if (call[KIND] === asked.INSPECT) return [call[asked.INSPECT_FIELD.key]];
  if (call[KIND] === asked.FETCH) return call[asked.FETCH_FIELD.keys];
  return call[KIND] === asked.REGISTER ? call[asked.REGISTER_FIELD.keys] : [];
}
