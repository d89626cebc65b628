import type { NodeName, RegionName } from '@meridian/core/base/ids';
import type { MeridianNode } from '../../node/node.ts';
import type { TokenExpiry } from '../../ports/machine.ts';
import { CLUSTER_ERROR_CODES } from '../operation-times.ts';

type NodeMetricsSnapshot = ReturnType<MeridianNode['metrics']>;

/** The metrics that alert rules evaluate. Counters start at process start. */
export interface AlertMetrics {
  readonly node: NodeMetricsSnapshot;
  /** Key operation counts, by outcome. */
  readonly outcomes: ReadonlyMap<string, number>;
  /** The number of connections rejected for a wrong secret. */
  readonly secretsRejected: number;
  /** The earliest certificate expiry. `Infinity` without certificates. */
  readonly certificateExpiresAtMs: number;
  /** The valid tokens that have an expiry time. */
  readonly tokenExpiries?: readonly TokenExpiry[];
}

type Counter = 'recordsCorrupt' | 'secretsRejected' | 'internalErrors';

/** A node's name and region. */
export interface NodeAndRegion {
  readonly node: NodeName;
  readonly region: RegionName;
}

/** A node's current metrics, plus values derived from earlier samples. */
export interface ObservedMetrics extends AlertMetrics {
  readonly self: NodeAndRegion;
  readonly wallMs: number;
  /** Over the last five minutes: the fraction that failed because of the cluster, and the rate of all failures. */
  readonly requests: { readonly failedShare: number; readonly rejectedPerSecond: number };
  readonly isDiskFullSoon: boolean;
  /** Whether the counter has increased within the last `withinMs`. */
  readonly hasRisen: (counter: Counter, withinMs: number) => boolean;
}

interface Sample {
  readonly atMs: number;
  readonly values: readonly number[];
}

/** The window over which request rates are computed. */
const REQUESTS_MS = 5 * 60_000;
/** Free disk space is kept for `DISK_MS`, sampled every `DISK_SAMPLE_MS`, and extrapolated by `DISK_AHEAD_MS`. */
const DISK_MS = 6 * 3_600_000;
const DISK_SAMPLE_MS = 5 * 60_000;
const DISK_AHEAD_MS = 24 * 3_600_000;
/**
 * The shortest span of samples that is extrapolated. For some minutes after startup, a node writes the data that it
 * missed, and that rate does not predict the next day.
 */
const DISK_TREND_MS_MIN = 3_600_000;

/** Keeps earlier metric samples, from which it derives the rates and trends that the alert rules need. */
export class MetricSamples {
  readonly #self: NodeAndRegion;
  readonly #rises = new Map<Counter, { readonly value: number; readonly roseAtMs: number }>();
  #requests: readonly Sample[] = [];
  #disk: readonly Sample[] = [];

  constructor(self: NodeAndRegion) {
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
    // All requests, those that failed because of the cluster, and those that did not succeed for any reason.
    const values = [all, count(CLUSTER_ERROR_CODES), all - count(['ok'])];
    this.#requests = [...samplesSince(this.#requests, nowMs - REQUESTS_MS), { atMs: nowMs, values }];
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
    const { value: previousValue, roseAtMs } = this.#rises.get(counter) ?? {
      value: 0,
      roseAtMs: Number.NEGATIVE_INFINITY,
    };
    this.#rises.set(counter, { value, roseAtMs: value > previousValue ? nowMs : roseAtMs });
  }

  async #isDiskFullSoon(node: NodeMetricsSnapshot, nowMs: number): Promise<boolean> {
    const store = await node.ofStore();
    if (store?.bytesFree === undefined) return false;
    const { bytesFree, bytesUsed } = store;
    if (nowMs - (this.#disk.at(-1)?.atMs ?? -Infinity) >= DISK_SAMPLE_MS)
      this.#disk = [...samplesSince(this.#disk, nowMs - DISK_MS), { atMs: nowMs, values: [bytesFree] }];
    const freeFraction = bytesFree / (bytesFree + bytesUsed);
    const hasTrend = nowMs - (this.#disk[0]?.atMs ?? nowMs) >= DISK_TREND_MS_MIN;
    return (
      freeFraction < 0.05 ||
      (freeFraction < 0.25 && hasTrend && predictedFreeBytes(this.#disk, nowMs + DISK_AHEAD_MS) < 0)
    );
  }
}

function samplesSince(samples: readonly Sample[], fromMs: number): readonly Sample[] {
  return samples.filter(({ atMs }) => atMs >= fromMs);
}

function ratesOf(samples: readonly Sample[]): ObservedMetrics['requests'] {
  const [first, last] = [samples[0] as Sample, samples.at(-1) as Sample];
  const [all = 0, failed = 0, rejected = 0] = last.values.map((value, at) => value - (first.values[at] ?? 0));
  const seconds = (last.atMs - first.atMs) / 1_000;
  return { failedShare: all === 0 ? 0 : failed / all, rejectedPerSecond: seconds === 0 ? 0 : rejected / seconds };
}

/** Extrapolates the samples to `atMs` by least squares, like `predict_linear` in Prometheus. */
function predictedFreeBytes(samples: readonly Sample[], atMs: number): number {
  const mean = (of: (sample: Sample) => number): number =>
    samples.reduce((sum, one) => sum + of(one), 0) / samples.length;
  const freeOf = ({ values: [value = 0] }: Sample): number => value;
  const [time, value] = [mean((one) => one.atMs), mean(freeOf)];
  const timeVariance = mean((one) => (one.atMs - time) ** 2);
  if (timeVariance === 0) return value;
  return value + (mean((one) => (one.atMs - time) * (freeOf(one) - value)) / timeVariance) * (atMs - time);
}
