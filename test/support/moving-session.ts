import { setTimeout as sleep } from 'node:timers/promises';
import { type Demo, REGIONS } from './demo.ts';
import { ask } from './http.ts';

export interface SessionReads {
  /** Reads that got a response. */
  reads: number;
  /** Those of them that went to another region than the write before. */
  readsElsewhere: number;
  /** Requests that failed, because no reachable replica has seen the writes of the session. */
  unserved: number;
  readonly faults: string[];
}

const PAUSE_MS = 60;

/** A client that takes its session from region to region, and checks that it always reads its last write. */
export async function moveSession(
  demo: Demo,
  name: string,
  sessionReads: SessionReads,
  isOver: () => boolean,
): Promise<void> {
  let session: string | undefined;
  let round = 0;
  for (let count = 1; !isOver(); count++) {
    const key = `session:${name}:${round}`;
    const writer = REGIONS[(count * 7 + round) % REGIONS.length];
    const reader = REGIONS[(count * 5 + 1) % REGIONS.length];
    if (!writer || !reader) throw new Error('no region');
    const send = (region: typeof writer, body?: object) =>
      ask(`${demo.urls[region]}/kv/${key}?consistency=session`, {
        method: body ? 'PUT' : 'GET',
        headers: { 'meridian-session': session, 'meridian-timeout': '1500' },
        ...(body ? { body } : {}),
      }).catch(() => undefined);
    const written = await send(writer, { value: count });
    if (!written || written.status >= 400) {
      sessionReads.unserved++;
      // The write may have been applied, so the expected value of this key is unknown. Go on with a new key.
      round++;
      await sleep(PAUSE_MS);
      continue;
    }
    session = written.headers.get('meridian-session') ?? session;
    const read = await send(reader);
    if (!read || read.status >= 500) sessionReads.unserved++;
    else {
      sessionReads.reads++;
      if (reader !== writer) sessionReads.readsElsewhere++;
      if (read.status !== 200 || read.body?.value !== count || read.body.conflict !== false)
        sessionReads.faults.push(
          `${key}: ${count} written at ${writer}, ${JSON.stringify(read.body)} read at ${reader}`,
        );
      session = read.headers.get('meridian-session') ?? session;
    }
    await sleep(PAUSE_MS);
  }
}
