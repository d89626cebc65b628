/** The status of one background job at this node, since the node started. */
export interface JobStatus {
  readonly name: string;
  /** A job is `waiting` if its last pass could not finish all the work that was due. */
  readonly state: 'idle' | 'running' | 'waiting' | 'failing';
  /** The number of pending items. What counts as an item depends on the job. */
  readonly backlog: number;
  /** How long the job has had unfinished work that is due. */
  readonly lagMs: number;
  /** Whether the job has been failing or lagging for so long that an operator should investigate. */
  readonly isBehind: boolean;
  readonly failures: number;
  readonly lastSuccessAgeMs: number | null;
  /** Not cleared by a later success. */
  readonly lastError: string | null;
  readonly lastErrorAgeMs: number | null;
}
