import type { JobStatus } from '../node/service/jobs.ts';
import type { LabeledMetric } from '../ports/adapter-metric.ts';

/** The metrics of the background jobs. Their label is `name`, because Prometheus uses `job` itself. */
export function jobMetrics(jobs: () => readonly JobStatus[]): readonly LabeledMetric[] {
  const metric = (name: string, help: string, read: (job: JobStatus) => number): LabeledMetric => ({
    name,
    help,
    labels: ['name'],
    read: () => jobs().map((job) => ({ labels: { name: job.name }, value: read(job) })),
  });
  return [
    metric('job_backlog', 'Items that wait for this background job', (job) => job.backlog),
    metric('job_lag_seconds', 'For how long the job has had work that is due', (job) => job.lagMs / 1_000),
    metric('job_behind', '1 if the job has failed or lagged for too long', (job) => Number(job.isBehind)),
    metric('job_failures_total', 'Failed attempts of the job', (job) => job.failures),
    metric('job_last_success_seconds', 'When the job last finished its work, in seconds since 1970, or 0', (job) =>
      unixSeconds(job.lastSuccessAgeMs),
    ),
    metric('job_last_error_seconds', 'When the job last failed, in seconds since 1970, or 0', (job) =>
      unixSeconds(job.lastErrorAgeMs),
    ),
  ];
}

function unixSeconds(ageMs: number | null): number {
  return ageMs === null ? 0 : Math.floor((Date.now() - ageMs) / 1_000);
}
