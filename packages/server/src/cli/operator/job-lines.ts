import type { Health } from '@meridian/client/api/types';
import { countText, durationText } from '@meridian/client/reports/figures';
import type { Style } from '../output/style.ts';
import { type Column, table } from '../output/table.ts';

type JobStatus = NonNullable<Health['jobs']>[number];

const COLUMNS: readonly Column[] = [
  { title: '  JOB' },
  { title: 'STATE' },
  { title: 'BACKLOG', align: 'right' },
  { title: 'LAST SUCCESS', align: 'right' },
  { title: 'LAST ERROR', align: 'right' },
];
/**
 * The minimum lag (how long a job's work has been due) at which the job is listed. Most work finishes quickly, and
 * listing it would only make the status flicker.
 */
const SHOWN_LAG_MS_MIN = 10_000;

/** Lists the node's background jobs for `meridian status`: all of them, or those busy or failing for a while. */
export function jobLines({ jobs, node }: Health, showsAll: boolean, style: Style): string[] {
  const shown = jobs.filter(({ lagMs, isBehind }) => showsAll || isBehind || lagMs >= SHOWN_LAG_MS_MIN);
  if (shown.length === 0)
    return [style('dim', `no background job of ${node} is behind; --jobs lists all ${jobs.length}`)];
  const rows = shown.map((job) => jobRow(job, style));
  const errors = shown.flatMap(({ name, lastError }) =>
    lastError === null ? [] : `  last error of ${name}: ${lastError}`,
  );
  return [...table(COLUMNS, rows, style), ...errors.map((line) => style('dim', line)), ''];
}

function jobRow(job: JobStatus, style: Style): string[] {
  const { name, state, lagMs, isBehind } = job;
  const ago = (ageMs: number | null): string => (ageMs === null ? style('dim', '–') : `${durationText(ageMs)} ago`);
  return [
    `${isBehind || state === 'failing' ? style('yellow', '◐') : style('green', '●')} ${name}`,
    lagMs >= SHOWN_LAG_MS_MIN ? `${state}, due ${durationText(lagMs)}` : state,
    countText(job.backlog),
    ago(job.lastSuccessAgeMs),
    ago(job.lastErrorAgeMs),
  ];
}
