import type { NodeName, RegionName } from '@meridian/core/base/ids';
import type { MeridianNode } from '../../node/node.ts';
import type { TokenExpiry } from '../../ports/machine.ts';
import { COUNTED_FROM_START } from '../operation-times.ts';

type NodeMetricsSnapshot = ReturnType<MeridianNode['metrics']>;

/** What alerts look at. Counters begin with the process. */
export interface AlertMetrics {
  readonly node: NodeMetricsSnapshot;
  /** Key operations, by their outcome. */
  readonly outcomes: ReadonlyMap<string, number>;
  /** Connections with a wrong secret. */
  readonly secretsRejected: number;
  /** Of the first certificate that expires. `Infinity` without one. */
  readonly certificateExpiresAtMs: number;
  /** The valid tokens that have an end. */
  readonly tokenEnds?: readonly TokenExpiry[];
}

type Counter = 'recordsCorrupt' | 'secretsRejected' | 'internalErrors';

export interface NodePlace {
  readonly node: NodeName;
  readonly region: RegionName;
}

/** The figures of a node now, and what follows from earlier ones. */
export interface ObservedMetrics extends AlertMetrics {
  readonly self: NodePlace;
  readonly wallMs: number;
  /** In the last minutes: the share of requests that failed because of the cluster, and how many were not answered with success. */
  readonly requests: { readonly failedShare: number; readonly rejectedPerSecond: number };
  readonly isDiskFullSoon: boolean;
  readonly hasRisen: (counter: Counter, withinMs: number) => boolean;
}

interface Sample {
  readonly atMs: number;
  readonly values: readonly number[];
}

const REQUESTS_MS = 5 * 60_000;
const DISK_MS = 6 * 3_600_000;
const DISK_SAMPLE_MS = 5 * 60_000;
const DISK_AHEAD_MS = 24 * 3_600_000;
/** After its start, a node writes for some minutes what it has missed. That says nothing about the next day. */
const DISK_TREND_MS_MIN = 3_600_000;

/** Remembers earlier figures for some minutes or hours, as the rules for Prometheus do. */
export class MetricSamples {
  readonly #self: NodePlace;
  readonly #rises = new Map<Counter, { readonly value: number; readonly roseAtMs: number }>();
  #requests: readonly Sample[] = [];
  #disk: readonly Sample[] = [];

  constructor(self: NodePlace) {
    this.#self = self;
  }

  async observe(metrics: AlertMetrics, nowMs: number, wallMs: number): Promise<ObservedMetrics> {
    const { outcomes, secretsRejected, node } = metrics;
    const count = (codes: Iterable<string>): number =>
      [...codes].reduce((sum, code) => sum + (outcomes.get(code) ?? 0), 0);
    this.#recordRise('recordsCorrupt', node.recordsCorrupt, nowMs);
    this.#recordRise('secretsRejected', secretsRejected, nowMs);
    this.#recordRise('internalErrors', count(['INTERNAL']), nowMs);
    const all = count(outcomes.keys());
    const values = [all, count(COUNTED_FROM_START), all - count(['ok'])];
    this.#requests = [...since(this.#requests, nowMs - REQUESTS_MS), { atMs: nowMs, values }];
    return {
      ...metrics,
      self: this.#self,
      wallMs,
      requests: ratesOf(this.#requests),
      isDiskFullSoon: await this.#isDiskFullSoon(node, nowMs),
      hasRisen: (counter, withinMs) => nowMs - (this.#rises.get(counter)?.roseAtMs ?? -Infinity) < withinMs,
    };
  }

  #recordRise(counter: Counter, value: number, nowMs: number): void {
    const { value: before, roseAtMs } = this.#rises.get(counter) ?? { value: 0, roseAtMs: Number.NEGATIVE_INFINITY };
    this.#rises.set(counter, { value, roseAtMs: value > before ? nowMs : roseAtMs });
  }

  async #isDiskFullSoon(node: NodeMetricsSnapshot, nowMs: number): Promise<boolean> {
    const store = await node.ofStore();
    if (store?.bytesFree === undefined) return false;
    const { bytesFree, bytesUsed } = store;
    if (nowMs - (this.#disk.at(-1)?.atMs ?? -Infinity) >= DISK_SAMPLE_MS)
      this.#disk = [...since(this.#disk, nowMs - DISK_MS), { atMs: nowMs, values: [bytesFree] }];
    const share = bytesFree / (bytesFree + bytesUsed);
    const hasTrend = nowMs - (this.#disk[0]?.atMs ?? nowMs) >= DISK_TREND_MS_MIN;
    return share < 0.05 || (share < 0.25 && hasTrend && predicted(this.#disk, nowMs + DISK_AHEAD_MS) < 0);
  }
}

function since(samples: readonly Sample[], fromMs: number): readonly Sample[] {
  return samples.filter(({ atMs }) => atMs >= fromMs);
}

function ratesOf(samples: readonly Sample[]): ObservedMetrics['requests'] {
  const [first, last] = [samples[0] as Sample, samples.at(-1) as Sample];
  const [all = 0, failed = 0, rejected = 0] = last.values.map((value, at) => value - (first.values[at] ?? 0));
  const seconds = (last.atMs - first.atMs) / 1_000;
  return { failedShare: all === 0 ? 0 : failed / all, rejectedPerSecond: seconds === 0 ? 0 : rejected / seconds };
}

/** Where the line through the samples is at this time (least squares, as `predict_linear` in Prometheus). */
function predicted(samples: readonly Sample[], atMs: number): number {
  const mean = (of: (sample: Sample) => number): number =>
    samples.reduce((sum, one) => sum + of(one), 0) / samples.length;
  const freeOf = ({ values: [value = 0] }: Sample): number => value;
  const [time, value] = [mean((one) => one.atMs), mean(freeOf)];
  const spread = mean((one) => (one.atMs - time) ** 2);
  if (spread === 0) return value;
  return value + (mean((one) => (one.atMs - time) * (freeOf(one) - value)) / spread) * (atMs - time);
}
