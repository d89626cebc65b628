import { readFileSync } from 'node:fs';

export interface ResidentMemory {
  readonly allMiB: number;
  /** Private memory, without the pages of mapped files such as the store. The system can reclaim those at any time. */
  readonly ownMiB: number;
}

/**
 * Reads the memory of a process from /proc.
 * @throws Error on other systems than Linux, and if the process has ended
 */
export function residentMemory(pid: number): ResidentMemory {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return { allMiB: mebibytes(status, 'VmRSS'), ownMiB: mebibytes(status, 'RssAnon') };
}

function mebibytes(status: string, field: string): number {
  const kibibytes = new RegExp(`^${field}:\\s*(\\d+) kB$`, 'm').exec(status)?.[1];
  if (kibibytes === undefined) throw new Error(`/proc has no ${field}`);
  return Number(kibibytes) / 1_024;
}

const SAMPLE_MS = 50;

/** The peak memory of a process while `work` runs. */
export async function peakMemory(pid: number, work: () => Promise<void>): Promise<ResidentMemory> {
  let peak = residentMemory(pid);
  const sample = (): void => {
    try {
      const { allMiB, ownMiB } = residentMemory(pid);
      peak = { allMiB: Math.max(peak.allMiB, allMiB), ownMiB: Math.max(peak.ownMiB, ownMiB) };
    } catch {
      // The process has ended, and `work` tells whether that is a fault.
    }
  };
  const timer = setInterval(sample, SAMPLE_MS);
  try {
    await work();
    sample();
  } finally {
    clearInterval(timer);
  }
  return peak;
}
