/** A metric that an adapter exposes for monitoring. Names omit the `meridian_` prefix. */
export interface AdapterMetric {
  /** The gauge's name. Counters have a gauge too, because older dashboards and alerts use it. */
  readonly gauge: string;
  /**
   * The counter's name, if the value only grows. It ends in `_total` and has a different stem from the
   * gauge, because OpenMetrics treats `x` and `x_total` as the same name.
   */
  readonly counter?: string;
  /** The counter's labels. Counters with the same name have the same labels with different values. */
  readonly labels?: Readonly<Record<string, string>>;
  readonly help: string;
  readonly read: () => number;
}

/** A labeled metric with one value per member of a changing set, such as certificates. */
export interface LabeledMetric {
  /** The metric is a counter if its name ends in `_total`, and a gauge otherwise. */
  readonly name: string;
  readonly help: string;
  readonly labels: readonly string[];
  readonly read: () => readonly { readonly labels: Readonly<Record<string, string>>; readonly value: number }[];
}
