import { BoundedMap } from '../../core/src/base/bounded-map.ts';
import { hashedPartOf, type PartitionBy } from '../../core/src/base/hash-tag.ts';
import type { HttpAnswer, HttpConnection, HttpRequest } from './connection.ts';
import { partitionOf } from './partition.ts';
import { DEFAULT_NAMESPACE } from './paths.ts';
import { TextDecoder } from './platform.ts';

/** The endpoints are asked about a namespace at most once in this time. */
const REFRESH_INTERVAL_MS = 2_000;
/** A node that has not answered for so long may have stopped. The preferred node would know by now, so its keys go there. */
const TRUSTED_MS = 2_000;
const QUERY_TIMEOUT_MS = 2_000;
const NAMESPACES_MAX = 1_000;
const KEY_PATH = /^(?:\/namespaces\/([^/]+))?\/kv\/([^/]+)$/;

/** The answer of `GET /namespaces/{ns}/partitions`. */
interface Partitions {
  readonly id: string;
  readonly partitionBy: PartitionBy;
  readonly region: string;
  readonly held: string;
}

interface NamespaceRouting {
  readonly askedAtMs: number;
  readonly ofNodes: Map<HttpConnection, Partitions>;
}

/**
 * Knows which endpoints hold which keys, so that a request saves the hop from one node of a region to another. Any node takes any request,
 * so what is outdated here costs only that hop. The endpoints are asked only after one of them has said that it forwarded a request.
 */
export class Holders {
  readonly #namespaces = new BoundedMap<string, NamespaceRouting>(NAMESPACES_MAX);
  readonly #respondedAtMs = new Map<HttpConnection, number>();

  /** Moves a node that holds the request's key to the front, if there is one in the region of the first. */
  inOrder(nodes: readonly HttpConnection[], request: HttpRequest): readonly HttpConnection[] {
    const about = this.#namespaces.size > 0 ? keyOf(request) : undefined;
    const known = about && this.#namespaces.get(about.namespace)?.ofNodes;
    const first = known?.get(nodes[0] as HttpConnection);
    const partition =
      about && first && partitionOf(first.id, hashedPartOf(decodeURIComponent(about.key), first.partitionBy));
    if (!first || partition === undefined) return nodes;
    const trustedFromMs = performance.now() - TRUSTED_MS;
    const holder = nodes.find((node) => {
      const its = known?.get(node);
      if (its?.region !== first.region || its.held[partition] !== '1') return false;
      return node === nodes[0] || (this.#respondedAtMs.get(node) ?? 0) > trustedFromMs;
    });
    return holder && holder !== nodes[0] ? [holder, ...nodes.filter((node) => node !== holder)] : nodes;
  }

  onHeard(node: HttpConnection): void {
    this.#respondedAtMs.set(node, performance.now());
  }

  /** Asks the endpoints in the background, if this answer shows that it would help. */
  onAnswer(nodes: readonly HttpConnection[], request: HttpRequest, response: HttpAnswer): void {
    const namespace = response.headers.has('meridian-forwarded') ? keyOf(request)?.namespace : undefined;
    if (namespace === undefined) return;
    const before = this.#namespaces.get(namespace);
    const askedAtMs = performance.now();
    if (before && askedAtMs - before.askedAtMs < REFRESH_INTERVAL_MS) return;
    const ofNodes = before?.ofNodes ?? new Map<HttpConnection, Partitions>();
    this.#namespaces.set(namespace, { askedAtMs, ofNodes });
    const headers = { authorization: request.headers?.authorization };
    const asked = {
      method: 'GET',
      path: `/namespaces/${namespace}/partitions`,
      headers,
      timeoutMs: QUERY_TIMEOUT_MS,
      skipsQueue: true,
    } as const;
    for (const node of nodes)
      node
        .send(asked)
        .then(partitionsIn)
        .then(
          (partitions) => {
            ofNodes.set(node, partitions);
            this.onHeard(node);
          },
          () => ofNodes.delete(node),
        );
  }

  /** A node that has failed or was slow gets no requests for its keys until it has answered the next question. */
  forget(node: HttpConnection): void {
    for (const { ofNodes } of this.#namespaces.values()) ofNodes.delete(node);
  }
}

/** Both are encoded as in the path. */
function keyOf({
  method,
  path,
  keyPath,
  routedLike,
}: HttpRequest): { readonly namespace: string; readonly key: string } | undefined {
  const [, namespace = DEFAULT_NAMESPACE, key] =
    KEY_PATH.exec(keyPath ?? routedLike ?? (method === 'POST' ? '' : path)) ?? [];
  return key === undefined ? undefined : { namespace, key };
}

/** @throws for any other answer */
function partitionsIn({ bytes }: HttpAnswer): Partitions {
  const { id, partitionBy = 'key', region, held } = JSON.parse(new TextDecoder().decode(bytes)) as Partial<Partitions>;
  if (typeof id !== 'string' || typeof region !== 'string' || typeof held !== 'string')
    throw new TypeError('These are no partitions.');
  return { id, partitionBy, region, held };
}
