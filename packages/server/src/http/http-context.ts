import type { FastifyInstance } from 'fastify';
import type { Pauses } from '../admission/pauses.ts';
import type { TlsHandshakes } from '../admission/tls-connections.ts';
import type { RequestLimits } from '../node/service/request-limits.ts';
import type { ServiceAccess } from '../node/service/service.ts';
import type { ClientCertificates } from '../ports/client-certificates.ts';
import type { Compressor } from '../ports/compressor.ts';
import type { HistorySource } from '../ports/history.ts';
import type { Log } from '../ports/log.ts';
import type { Machine } from '../ports/machine.ts';
import type { ArrivingBodies, UnsentResponses } from './connection/client-memory.ts';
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
  readonly split?: readonly (readonly [string, string])[];
  readonly oneWay?: boolean;
  readonly cut?: readonly (readonly [string, string])[];
  readonly heal?: true;
  /** At the other nodes too. */
  readonly everywhere?: boolean;
  /** Round-trip time in milliseconds, by `region|region`. */
  readonly rtt?: Readonly<Record<string, number>>;
  /** Bandwidth in Mbit/s, likewise. */
  readonly mbit?: Readonly<Record<string, number>>;
  /** Share of messages to lose, from 0 to 0.9. */
  readonly loss?: number;
}

export interface WanLab {
  status(): unknown;
  /** Makes the change. Returns an error message, one sentence, if it cannot. */
  apply(change: WanChange): string | undefined;
}

/** What all routes of a server share. */
export interface HttpContext {
  readonly access: ServiceAccess;
  /** `undefined` if clients may send as many requests as they like. */
  readonly requestLimits: RequestLimits | undefined;
  readonly addresses: ClientAddresses;
  readonly ids: RequestIds;
  /** `undefined` unless the node has a collector. */
  readonly spans: RequestSpans | undefined;
  readonly metrics: MetricsSource;
  readonly history: HistorySource;
  readonly machine: Machine;
  readonly wan: WanLab | undefined;
  /** Whether the node serves the console. */
  readonly hasConsole: boolean;
  readonly limits: HttpLimits;
  readonly unsent: UnsentResponses;
  readonly arriving: ArrivingBodies;
  readonly longRequests: LongRequests;
  readonly pauses: Pauses;
  readonly compressor: Compressor;
  readonly log: Log;
  /** The regions of the layout. They can change. */
  readonly regions: () => readonly string[];
  readonly corsOrigins: CorsOrigins;
  /** `undefined` if clients speak without TLS. */
  readonly tls: (TlsHandshakes & ClientCertificates) | undefined;
  /** How many requests were refused because the node had too many. */
  rejectedForLoad: number;
  /** Whether the node has lost the rest of its region. */
  readonly isCutOff?: (() => boolean) | undefined;
  /** New requests are refused. Set by `HttpServer.stop`. */
  isStopping: boolean;
  /** Answers close their connections, so that clients connect to another node. Set before the node stops. */
  closesConnections: boolean;
}

export type App = FastifyInstance;
