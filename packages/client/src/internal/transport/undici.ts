// Node's `fetch` is built on undici, which Node does not export. But the global dispatcher is an instance of its `Agent`, whose `dispatch`
// costs a fifth of a `fetch`. Whatever is not recognized here is left to `fetch`.

import { isNode } from '../connect-errors.ts';

export interface Dispatcher {
  dispatch(options: object, handler: object): unknown;
}

export interface Agent extends Dispatcher {
  /** Lets the running requests finish. */
  close(): Promise<unknown>;
}

/** undici before 8 has the first, whose handlers have `onConnect`. Those of the second have `onRequestStart`. */
const [OLDER_DISPATCHER, NEWER_DISPATCHER] = [1, 2].map((version) =>
  Symbol.for(`undici.globalDispatcher.${version}`),
) as [symbol, symbol];

type Globals = Pick<typeof globalThis, 'JSON'> & Record<symbol, Dispatcher | undefined>;

let nodeGlobals: Globals | undefined;
let checkedFetch: { readonly fetch: unknown; readonly isNodes: boolean } | undefined;
let checkedDispatchers: { readonly older: unknown; readonly newer: unknown; readonly areDefault: boolean } | undefined;

export function hasUndici(): boolean {
  return isNode() && typeof process.getBuiltinModule === 'function';
}

/** Jest runs a program in a sandbox with other globals than those of undici. */
function outermostGlobals(): unknown {
  return process.getBuiltinModule('node:vm').runInThisContext('globalThis');
}

/**
 * A connection keeps the async context of the request that opened it. In Jest, that of a test holds the whole sandbox, which is reported
 * as a leak. So requests start there in the context of this module. Elsewhere they keep their caller's, which tracing needs.
 */
const MODULE_CONTEXT =
  hasUndici() && outermostGlobals() !== globalThis
    ? new (process.getBuiltinModule('node:async_hooks').AsyncResource)('meridian')
    : undefined;

/** undici waits for timers before it reuses a connection, and shares them with the application, except in Jest. */
export function hasFakeTimers(): boolean {
  // The fakes of Vitest and Sinon have a `clock`. Frameworks and tracers wrap the function too, but their wrappers work.
  return !MODULE_CONTEXT && 'clock' in (globalThis.setImmediate ?? {});
}

export function dispatchTo(agent: Agent, options: object, handler: object): void {
  if (MODULE_CONTEXT) MODULE_CONTEXT.runInAsyncScope(() => agent.dispatch(options, handler));
  else agent.dispatch(options, handler);
}

function globals(): Globals {
  if (!nodeGlobals) {
    nodeGlobals = outermostGlobals() as Globals;
    // This loads undici, which installs its dispatcher.
    Reflect.get(nodeGlobals, 'Headers');
  }
  return nodeGlobals;
}

/** Whether neither a framework nor a mock has replaced the global `fetch`. */
export function isFetchUntouched(): boolean {
  const { fetch } = globalThis;
  if (!checkedFetch || checkedFetch.fetch !== fetch)
    checkedFetch = {
      fetch,
      isNodes: Function.prototype.toString.call(fetch ?? Object).includes('internal/deps/undici'),
    };
  return checkedFetch.isNodes;
}

/** Whether `fetch` connects directly, without a proxy, a mock, an interceptor or any option of the application. */
export function isDispatcherUntouched(): boolean {
  const { [OLDER_DISPATCHER]: older, [NEWER_DISPATCHER]: newer } = globals();
  if (!checkedDispatchers || checkedDispatchers.older !== older || checkedDispatchers.newer !== newer) {
    const followsNewer = !newer || older === newer || older?.constructor.name === 'Dispatcher1Wrapper';
    checkedDispatchers = { older, newer, areDefault: followsNewer && isDefaultAgent(newer ?? older) };
  }
  return checkedDispatchers.areDefault;
}

function isDefaultAgent(agent: Dispatcher | undefined): boolean {
  if (agent?.constructor.name !== 'Agent' || agent.dispatch !== Object.getPrototypeOf(agent).dispatch) return false;
  const own = (name: string) =>
    Reflect.get(agent, Object.getOwnPropertySymbols(agent).find(({ description }) => description === name) ?? '');
  const isUnset = (value: unknown): boolean => value === undefined || value === Number.POSITIVE_INFINITY;
  const options: object | undefined = own('options');
  return (
    options !== undefined &&
    Object.values(options).every(isUnset) &&
    own('factory')?.name === 'defaultFactory' &&
    !own('maxRedirections')
  );
}

/**
 * `undefined` if the global dispatcher is of another class. Idle connections keep the options alive, so these are created among Node's own
 * globals, or Jest would report a leak.
 */
export function newAgent(settings: object, secureContext: object | undefined): Agent | undefined {
  const { JSON: json, [OLDER_DISPATCHER]: older, [NEWER_DISPATCHER]: newer } = globals();
  const Class = (newer ?? older)?.constructor as (new (options: object) => Agent) | undefined;
  if (Class?.name !== 'Agent') return undefined;
  const options = json.parse(JSON.stringify({ ...settings, connect: {} }));
  if (secureContext) options.connect.secureContext = secureContext;
  return new Class(options);
}

/** An application's `fetch` may be of another major version of undici. Its handlers only fit the global dispatcher of that version. */
export function dispatcherForOtherVersion(handler: object): Dispatcher | undefined {
  const { [OLDER_DISPATCHER]: older, [NEWER_DISPATCHER]: newer } = globals();
  const major = Number.parseInt(process.versions.undici ?? '', 10);
  if ('onConnect' in handler) return major >= 8 ? older : undefined;
  return major <= 6 ? (newer ?? older) : undefined;
}
