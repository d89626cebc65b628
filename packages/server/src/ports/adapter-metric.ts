/** A figure of an adapter for monitoring. Names have no `meridian_` in front. */
export interface AdapterMetric {
  /** The name of its gauge. Counters have one too, because older dashboards and alerts use it. */
  readonly gauge: string;
  /**
   * The name of its counter, if it only grows. It ends in `_total` and begins differently from the gauge, because OpenMetrics
   * takes `x` and `x_total` for the same name.
   */
  readonly counter?: string;
  /** Labels of the counter. Counters of one name have the same labels with different values. */
  readonly labels?: Readonly<Record<string, string>>;
  readonly help: string;
  readonly read: () => number;
}

/** A figure with one value for each of several things that come and go, such as certificates. */
export interface LabeledMetric {
  /** It is a counter if this ends in `_total`, and a gauge otherwise. */
  readonly name: string;
  readonly help: string;
  readonly labels: readonly string[];
  readonly read: () => readonly { readonly labels: Readonly<Record<string, string>>; readonly value: number }[];
}
