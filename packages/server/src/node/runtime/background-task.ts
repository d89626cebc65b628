/** The lifecycle hooks of a node component that works in the background. */
export interface BackgroundTask {
  start?(): void;
  /** Called every `PING_MS`. */
  onTick?(): void;
  stop?(): void | Promise<void>;
}
