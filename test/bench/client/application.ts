import type { ChildProcess } from 'node:child_process';
import { join } from 'node:path';
import { environment, type Session } from '../session.ts';
import type { ClientLoad } from './loads.ts';

/** A client library, and how it reaches its server. */
export interface Library {
  readonly kind: 'meridian' | 'redis' | 'etcd';
  /** The module that an application imports. */
  readonly url: string;
  /** For the client's constructor. */
  readonly options: object;
}

/** Since the start of the application. Only differences are meaningful. */
export interface Totals {
  readonly calls: number;
  /** The time during which calls were in flight. */
  readonly elapsedMicros: number;
  /** The CPU time of all threads. */
  readonly applicationMicros: number;
}

/** A process that makes one kind of call through one client. */
export interface Application extends AsyncDisposable {
  /** @throws Error if a call fails or returns a wrong value */
  run(limit: { readonly calls: number } | { readonly seconds: number }): Promise<Totals>;
  totals(): Promise<Totals>;
}

/** Resolves when the application has written the keys that its load needs. */
export async function startApplication(session: Session, library: Library, load: ClientLoad): Promise<Application> {
  const child = startChild(session, 'application-child.mjs', [library, load.call, load.inFlight]);
  await nextMessage(child);
  const run: Application['run'] = (limit) => nextMessage(child, limit);
  return { run, totals: () => run({ calls: 0 }), [Symbol.asyncDispose]: () => session.stop(child) };
}

/** The time from `import` to the result of the first read, in a new process. */
export function firstResultMs(session: Session, library: Library): Promise<number> {
  const child = startChild(session, 'first-result-child.mjs', library);
  return nextMessage<number>(child).finally(() => session.stop(child));
}

function startChild(session: Session, script: string, argument: object): ChildProcess {
  return session.start(process.execPath, [join(import.meta.dirname, script), JSON.stringify(argument)], {
    // Applications have no compile cache by default.
    env: { ...environment(), NODE_COMPILE_CACHE: undefined },
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
}

function nextMessage<Message>(child: ChildProcess, request?: object): Promise<Message> {
  return new Promise((resolve, reject) => {
    const fail = () => reject(new Error('The application has ended. Its error is printed above.'));
    child.once('disconnect', fail).once('message', (message) => {
      child.off('disconnect', fail);
      resolve(message as Message);
    });
    if (request) child.send(request, (error) => error && fail());
  });
}
