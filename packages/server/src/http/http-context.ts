import type { FastifyInstance } from 'fastify';
import type { PauseDetector } from '../admission/pauses.ts';
import type { TlsHandshakes } from '../admission/tls-connections.ts';
import type { RequestLimits } from '../node/service/request-limits.ts';
import type { ServiceAccess } from '../node/service/service.ts';
import type { ClientCertificates } from '../ports/client-certificates.ts';
import type { Compressor } from '../ports/compressor.ts';
import type { HistorySource } from '../ports/history.ts';
import type { Log } from '../ports/log.ts';
import type { Machine } from '../ports/machine.ts';
import type { AdmittedBatches } from './admitted-batches.ts';
import type { RequestBodyBudget, UnsentResponseBudget } from './connection/client-memory.ts';
import type { HttpLimits } from './limits.ts';
import type { LongRequests } from './long-requests.ts';
import type { ClientAddresses, RequestIds } from './request/client.ts';
import type { RequestSpans } from './request-spans.ts';
import type { CorsOrigins } from './response/cors.ts';

export interface MetricsSource {
  /** In the Prometheus format. */
  text(): Promise<string>;
  readonly contentType: string;
  json(format: 'series' | 'summary'): Promise<unknown>;
}

/** A change to the emulated links of this node. */
export interface WanChange {
  /** Pairs of regions to partition from each other. */
  readonly split?: readonly (readonly [string, string])[];
  /** Cuts only the direction from the first region of a pair to the second. */
  readonly oneWay?: boolean;
  /** Pairs of regions whose direct link to cut. Unlike with `split`, a third region may relay their traffic. */
  readonly cut?: readonly (readonly [string, string])[];
  /** Restores the links that were partitioned or cut. */
  readonly heal?: true;
  /** Whether to apply the change at the other nodes too. */
  readonly everywhere?: boolean;
  /** Round-trip time in milliseconds, keyed by `region|region`. */
  readonly rtt?: Readonly<Record<string, number>>;
  /** Bandwidth in Mbit/s, keyed by `region|region`. */
  readonly mbit?: Readonly<Record<string, number>>;
  /** The fraction of messages to lose, from 0 to 0.9. */
  readonly loss?: number;
}

/** Controls the emulated latency and failures of links between regions (`--wan-lab`). */
export interface WanLab {
  status(): unknown;
  /** Applies the change. Returns a one-sentence error message if it cannot. */
  apply(change: WanChange): string | undefined;
}

/** The dependencies and state that all routes of a server share. */
export interface HttpContext {
  readonly access: ServiceAccess;
  /** `undefined` if there are no rate limits. */
  readonly requestLimits: RequestLimits | undefined;
  readonly admittedBatches: AdmittedBatches;
  readonly clientAddresses: ClientAddresses;
  readonly requestIds: RequestIds;
  /** `undefined` unless a trace collector is configured. */
  readonly spans: RequestSpans | undefined;
  readonly metrics: MetricsSource;
  readonly history: HistorySource;
  readonly machine: Machine;
  readonly wan: WanLab | undefined;
  /** Whether the node serves the console. */
  readonly hasConsole: boolean;
  readonly limits: HttpLimits;
  /** The memory budget for large responses that clients have not received yet. */
  readonly responseBudget: UnsentResponseBudget;
  /** The memory budget for request bodies. */
  readonly bodyBudget: RequestBodyBudget;
  /** The open watches and long polls. */
  readonly longRequests: LongRequests;
  /** Detects pauses of this process, during which clients may have timed out and retried at another node. */
  readonly pauses: PauseDetector;
  readonly compressor: Compressor;
  readonly log: Log;
  /** The regions of the layout. They can change. */
  readonly regions: () => readonly string[];
  readonly corsOrigins: CorsOrigins;
  /** `undefined` if clients connect without TLS. */
  readonly tls: (TlsHandshakes & ClientCertificates) | undefined;
  /** How many requests were rejected because the node was overloaded. */
  rejectedForLoad: number;
  /** Whether the node is cut off from the rest of its region. */
  readonly isCutOff?: (() => boolean) | undefined;
  /** Whether the node is about to stop, or to leave the cluster. Responses then tell clients to prefer another node. */
  readonly isDraining?: (() => boolean) | undefined;
  /** Whether the node closes connections while it keeps listening, so that clients behind a TCP balancer move. */
  readonly shedsConnections?: (() => boolean) | undefined;
  /** Whether new requests are rejected. Set by `HttpServer.stop`. */
  isStopping: boolean;
  /** Whether each response closes its connection, so that clients reconnect to another node. Set before the node stops. */
  closesConnections: boolean;
}

export type App = FastifyInstance;
