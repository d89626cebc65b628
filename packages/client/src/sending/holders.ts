// Lets a client with several endpoints send a request straight to a *holder*: a node whose store has the key and, in an
// eventual namespace, decides it.

import { BoundedMap } from '../../../core/src/base/bounded-map.ts';
import { hashedPartOf, type PartitionBy } from '../../../core/src/base/hash-tag.ts';
import { DEFAULT_NAMESPACE } from '../arguments/paths.ts';
import { isDraining } from '../http/endings.ts';
import type { HttpRequest, HttpResponse } from '../http/messages.ts';
import { TextDecoder } from '../runtime/platform.ts';
import type { HttpConnection } from './connection.ts';
import { partitionOf } from './partition.ts';

/** The endpoints are queried about a namespace at most once per this interval. */
const REFRESH_INTERVAL_MS = 2_000;
/**
 * A holder that has not responded for this long may have stopped, so requests for its keys go to the client's preferred
 * (fastest) node. By then the preferred node knows whether the holder is down, and forwards them to a working replica.
 */
const SILENCE_MS_MAX = 2_000;
const QUERY_TIMEOUT_MS = 2_000;
const NAMESPACES_MAX = 1_000;
const KEY_PATH = /^(?:\/namespaces\/([^/]+))?\/kv\/([^/]+)$/;

/** The response of `GET /namespaces/{ns}/partitions`. */
interface Partitions {
  /** The namespace's id, which is hashed together with each key. */
  readonly id: string;
  /** Which part of a key is hashed to find its partition. */
  readonly partitionBy: PartitionBy;
  readonly region: string;
  /** One character per partition: `1` if the node's store holds that partition. */
  readonly held: string;
  /** Derived from `held`. */
  readonly holdsAll: boolean;
}

interface NamespaceRouting {
  /** When the nodes were last queried for their partitions. */
  readonly askedAtMs: number;
  /** Each node's latest response to that query. */
  readonly ofNodes: Map<HttpConnection, Partitions>;
}

/**
 * Caches which endpoints hold which keys, so that a request avoids the hop between two nodes of a
 * region. Any node accepts any request, so a stale entry costs only that hop. The endpoints are
 * queried only after one of them reports that it forwarded a request.
 */
export class Holders {
  readonly #namespaces = new BoundedMap<string, NamespaceRouting>(NAMESPACES_MAX);
  readonly #respondedAtMs = new Map<HttpConnection, number>();

  /**
   * `nodes` starts with the preferred node. If its region has a holder of the request's key, moves that to the front.
   * Returns the same array if the order is unchanged.
   */
  inOrder(nodes: readonly HttpConnection[], request: HttpRequest): readonly HttpConnection[] {
    const target = this.#namespaces.size > 0 ? parseNamespaceAndKey(request) : undefined;
    const partitionsByNode = target && this.#namespaces.get(target.namespace)?.ofNodes;
    const firstNodePartitions = partitionsByNode?.get(nodes[0] as HttpConnection);
    if (!target || !firstNodePartitions || firstNodePartitions.holdsAll) return nodes;
    const { id, partitionBy, region } = firstNodePartitions;
    // Hashing is costly, and needless if one node decides the whole namespace.
    const isWholeElsewhere = nodes.some((node) => {
      const nodePartitions = partitionsByNode?.get(node);
      return nodePartitions?.region === region && nodePartitions.holdsAll;
    });
    const partition = isWholeElsewhere ? 0 : partitionOf(id, hashedPartOf(decodeURIComponent(target.key), partitionBy));
    if (partition === undefined) return nodes;
    const silenceCutoffMs = performance.now() - SILENCE_MS_MAX;
    const holder = nodes.find((node) => {
      const nodePartitions = partitionsByNode?.get(node);
      if (nodePartitions?.region !== region || nodePartitions.held[partition] !== '1') return false;
      return node === nodes[0] || (this.#respondedAtMs.get(node) ?? 0) > silenceCutoffMs;
    });
    return holder && holder !== nodes[0] ? [holder, ...nodes.filter((node) => node !== holder)] : nodes;
  }

  /** Whether the requests of this request's namespace are routed by key. */
  routes(request: HttpRequest): boolean {
    const target = this.#namespaces.size > 0 ? parseNamespaceAndKey(request) : undefined;
    return target !== undefined && this.#namespaces.get(target.namespace) !== undefined;
  }

  /** Records that the node has just responded. */
  onHeard(node: HttpConnection): void {
    this.#respondedAtMs.set(node, performance.now());
  }

  /** Queries the endpoints' partitions in the background, if this response shows that the request was forwarded. */
  onAnswer(nodes: readonly HttpConnection[], request: HttpRequest, response: HttpResponse): void {
    const namespace = response.headers.has('meridian-forwarded') ? parseNamespaceAndKey(request)?.namespace : undefined;
    if (namespace === undefined) return;
    const cachedRouting = this.#namespaces.get(namespace);
    const askedAtMs = performance.now();
    if (cachedRouting && askedAtMs - cachedRouting.askedAtMs < REFRESH_INTERVAL_MS) return;
    const ofNodes = cachedRouting?.ofNodes ?? new Map<HttpConnection, Partitions>();
    this.#namespaces.set(namespace, { askedAtMs, ofNodes });
    const headers = { authorization: request.headers?.authorization };
    const partitionsRequest = {
      method: 'GET',
      path: `/namespaces/${namespace}/partitions`,
      headers,
      timeoutMs: QUERY_TIMEOUT_MS,
      skipsQueue: true,
    } as const;
    for (const node of nodes)
      node
        .send(partitionsRequest)
        .then((answer) => {
          if (isDraining(answer)) ofNodes.delete(node);
          else ofNodes.set(node, parsePartitions(answer));
          this.onHeard(node);
        })
        .catch(() => ofNodes.delete(node));
  }

  /** Stops routing keys to a failed or slow node until it responds to the next partition query. */
  forget(node: HttpConnection): void {
    for (const { ofNodes } of this.#namespaces.values()) ofNodes.delete(node);
  }
}

/**
 * The request's namespace and key, both URL-encoded as in the path. A POST has its key in the body, so
 * `keyPath` supplies the key's path. For a batch formed from concurrent calls, `routedLike` is the path of one key.
 */
function parseNamespaceAndKey({
  method,
  path,
  keyPath,
  routedLike,
}: HttpRequest): { readonly namespace: string; readonly key: string } | undefined {
  const [, namespace = DEFAULT_NAMESPACE, key] =
    KEY_PATH.exec(keyPath ?? routedLike ?? (method === 'POST' ? '' : path)) ?? [];
  return key === undefined ? undefined : { namespace, key };
}

/** @throws if the response is not a partition list */
function parsePartitions({ bytes }: HttpResponse): Partitions {
  const { id, partitionBy = 'key', region, held } = JSON.parse(new TextDecoder().decode(bytes)) as Partial<Partitions>;
  if (typeof id !== 'string' || typeof region !== 'string' || typeof held !== 'string')
    throw new TypeError(
      "A node's response to the request for its partition list is malformed. Check that the endpoint is a Meridian node.",
    );
  return { id, partitionBy, region, held, holdsAll: /^1+$/.test(held) };
}
