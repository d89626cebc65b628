/** The lifecycle hooks of a part (a component of the node) that works in the background. */
export interface BackgroundTask {
  start?(): void;
  /** Called every `PING_MS`. */
  onTick?(): void;
  stop?(): void | Promise<void>;
}
