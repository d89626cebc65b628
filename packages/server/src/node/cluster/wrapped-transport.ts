import type { NodeName } from '@meridian/core/base/ids';
import type { WireMessage } from '@meridian/core/protocol/wire';
import type { Lane, Transport, TransportHandler, TransportNode } from '../../ports/transport.ts';

/** The base class of a transport that wraps another transport and hides some of its connections. */
export abstract class WrappedTransport implements Transport {
  protected readonly inner: Transport;

  constructor(inner: Transport) {
    this.inner = inner;
  }

  abstract start(handler: TransportHandler): Promise<void>;
  abstract send(to: NodeName, message: WireMessage, lane?: Lane): boolean;
  abstract isUp(node: NodeName): boolean;

  isAwaitingPeers(): boolean {
    return this.inner.isAwaitingPeers?.() ?? false;
  }

  takeUnknownCallers(): readonly NodeName[] {
    return this.inner.takeUnknownCallers?.() ?? [];
  }

  isFailing(node: NodeName): boolean {
    return this.inner.isFailing?.(node) ?? false;
  }

  /** The third node through which messages to `node` are relayed, if any. */
  relayTo(node: NodeName): NodeName | undefined {
    return this.inner.relayTo(node);
  }

  get newestVersion(): number {
    return this.inner.newestVersion;
  }

  stop(): Promise<void> {
    return this.inner.stop();
  }

  /** Updates the set of nodes to connect to, after a layout change. */
  setNodes(nodes: readonly TransportNode[]): void {
    this.inner.setNodes(nodes);
  }

  requireVersion(version: number): void {
    this.inner.requireVersion(version);
  }

  oldestVersionOf(node: NodeName): number | undefined {
    return this.inner.oldestVersionOf(node);
  }

  askVersions(): ReturnType<Transport['askVersions']> {
    return this.inner.askVersions();
  }

  bufferedBytes(node: NodeName): number {
    return this.inner.bufferedBytes(node);
  }
}
