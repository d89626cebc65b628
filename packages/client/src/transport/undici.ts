// Access to undici, the HTTP client behind Node's `fetch`. Node does not export it, but the global dispatcher is an instance of
// its `Agent`, whose `dispatch` costs a fifth as much as a `fetch`. Any setup that is not recognized here falls back to `fetch`.

import { isNode } from './connect-errors.ts';

export interface Dispatcher {
  dispatch(options: object, handler: object): unknown;
}

export interface Agent extends Dispatcher {
  /** Lets in-flight requests finish. */
  close(): Promise<unknown>;
}

/**
 * The symbols under which undici stores its global dispatcher, the object that sends the requests of `fetch`. Versions
 * before 8 use the older symbol. A request's callbacks (its *handler*) start with `onConnect` for the older dispatcher,
 * and with `onRequestStart` for the newer.
 */
const [OLDER_DISPATCHER, NEWER_DISPATCHER] = [1, 2].map((version) =>
  Symbol.for(`undici.globalDispatcher.${version}`),
) as [symbol, symbol];

/** The class with which undici 8 makes its dispatcher accept the older handlers. */
const ADAPTER_CLASS = 'Dispatcher1Wrapper';

type Globals = Pick<typeof globalThis, 'JSON'> & Record<symbol, Dispatcher | undefined>;

let nodeGlobals: Globals | undefined;
let checkedDispatchers: { readonly older: unknown; readonly newer: unknown; readonly areDefault: boolean } | undefined;

export function hasUndici(): boolean {
  return isNode() && typeof process.getBuiltinModule === 'function';
}

/** Jest runs a program in a sandbox whose globals differ from undici's. */
function globalsOutsideSandbox(): unknown {
  return process.getBuiltinModule('node:vm').runInThisContext('globalThis');
}

/**
 * A connection retains the async context of the request that opened it. In Jest, a test's context holds
 * the whole sandbox, which is reported as a leak. So in Jest, requests start in this module's context.
 * Elsewhere this constant is `undefined`, and requests keep the caller's context, which tracing needs.
 */
const MODULE_CONTEXT =
  hasUndici() && globalsOutsideSandbox() !== globalThis
    ? new (process.getBuiltinModule('node:async_hooks').AsyncResource)('meridian')
    : undefined;

/**
 * Whether a test has faked the timers that undici uses. A request on a reused connection would then hang, because
 * undici first waits for a timer. Always `false` in Jest, whose fake timers exist only inside its sandbox.
 */
export function hasFakeTimers(): boolean {
  // The fake timers of Vitest and Sinon have a `clock` property. Frameworks and tracers wrap the
  // function too, but their wrappers still fire.
  return !MODULE_CONTEXT && 'clock' in (globalThis.setImmediate ?? {});
}

export function dispatchTo(agent: Agent, options: object, handler: object): void {
  if (MODULE_CONTEXT) MODULE_CONTEXT.runInAsyncScope(() => agent.dispatch(options, handler));
  else agent.dispatch(options, handler);
}

function globals(): Globals {
  if (!nodeGlobals) {
    nodeGlobals = globalsOutsideSandbox() as Globals;
    // This loads undici, which installs its dispatcher.
    Reflect.get(nodeGlobals, 'Headers');
  }
  return nodeGlobals;
}

/** Whether `fetch` connects directly, without a proxy, a mock, an interceptor or any option set by the application. */
export function isDispatcherUntouched(): boolean {
  const { [OLDER_DISPATCHER]: older, [NEWER_DISPATCHER]: newer } = globals();
  if (!checkedDispatchers || checkedDispatchers.older !== older || checkedDispatchers.newer !== newer) {
    // The older dispatcher must be the only one, or the same as the newer, or undici's own adapter around the newer.
    const isSingleDispatcher = !newer || older === newer || older?.constructor.name === ADAPTER_CLASS;
    checkedDispatchers = { older, newer, areDefault: isSingleDispatcher && isDefaultAgent(newer ?? older) };
  }
  return checkedDispatchers.areDefault;
}

/** Whether the agent has undici's default configuration, judging by its private, symbol-keyed fields. */
function isDefaultAgent(agent: Dispatcher | undefined): boolean {
  if (agent?.constructor.name !== 'Agent' || agent.dispatch !== Object.getPrototypeOf(agent).dispatch) return false;
  const privateField = (name: string) =>
    Reflect.get(agent, Object.getOwnPropertySymbols(agent).find(({ description }) => description === name) ?? '');
  const isUnset = (value: unknown): boolean => value === undefined || value === Number.POSITIVE_INFINITY;
  const options: object | undefined = privateField('options');
  return (
    options !== undefined &&
    Object.values(options).every(isUnset) &&
    privateField('factory')?.name === 'defaultFactory' &&
    !privateField('maxRedirections')
  );
}

export function globalDispatcherClass(): (new (options: object) => Agent) | undefined {
  const { [OLDER_DISPATCHER]: older, [NEWER_DISPATCHER]: newer } = globals();
  return (newer ?? older)?.constructor as (new (options: object) => Agent) | undefined;
}

/**
 * Creates an undici `Agent`. Returns `undefined` if the global dispatcher is of another class. Idle connections keep the
 * options alive, so the options are created with Node's own globals, or Jest would report a leak.
 */
export function newAgent(settings: object, secureContext: object | undefined): Agent | undefined {
  const Class = globalDispatcherClass();
  if (Class?.name !== 'Agent') return undefined;
  const options = globals().JSON.parse(JSON.stringify({ ...settings, connect: {} }));
  if (secureContext) options.connect.secureContext = secureContext;
  return new Class(options);
}

/**
 * Returns the global dispatcher that accepts `handler`, or `undefined` if the agents of `newAgent` accept it. The handler
 * and the `Agent` class may each come from Node's undici or from any other version, because importing undici can install
 * its dispatcher. undici 8 rejects the older kind of handler (`onConnect`), and installs an adapter for it.
 */
export function dispatcherForOtherVersion(handler: object): Dispatcher | undefined {
  const { [OLDER_DISPATCHER]: older, [NEWER_DISPATCHER]: newer } = globals();
  if ('onConnect' in handler) return older?.constructor.name === ADAPTER_CLASS ? older : undefined;
  return newer ? undefined : older;
}
