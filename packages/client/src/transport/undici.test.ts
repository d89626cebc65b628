import { afterEach, expect, it, vi } from 'vitest';
import { setGlobalDispatchers } from './undici.testing.ts';
import { dispatcherForOtherVersion, hasUndici, isDispatcherUntouched, newAgent } from './undici.ts';

afterEach(() => void vi.unstubAllGlobals());

class Agent {
  readonly given: unknown;
  constructor(given?: unknown) {
    this.given = given;
  }
  dispatch(): void {}
}
class ProxyAgent extends Agent {}
class Dispatcher1Wrapper extends Agent {}
function defaultFactory(): void {}

/** An agent with the private fields of undici's default one, after these changes. */
function agent(changes: object = {}, Class = Agent): Agent {
  const fields = Object.entries({
    options: { connect: undefined, maxOrigins: Infinity },
    factory: defaultFactory,
    ...changes,
  });
  return Object.assign(new Class(), Object.fromEntries(fields.map(([name, value]) => [Symbol(name), value])));
}
const usual = agent();

/** The result of `ask` in a runtime with this `process`. */
function inRuntime<Result>(runtime: object, ask: () => Result): Result {
  vi.stubGlobal('process', runtime);
  const result = ask();
  vi.unstubAllGlobals();
  return result;
}

it.each([
  ['only the older one is set', usual, undefined, true],
  ['both are the default agent', usual, usual, true],
  ['the older one wraps the newer', new Dispatcher1Wrapper(), usual, true],
  ['the older one is a proxy', new ProxyAgent(), usual, false],
  ['the agent is of another class', undefined, agent({}, ProxyAgent), false],
])('whether the global dispatchers may be bypassed if %s', (_when, older, newer, expected) => {
  setGlobalDispatchers(older, newer);
  expect(isDispatcherUntouched()).toBe(expected);
});

it.each([
  ['an interceptor', Object.assign(agent(), { dispatch: () => {} })],
  ['an option', agent({ options: { connections: 1 } })],
  ['options that cannot be read', agent({ options: undefined })],
  ['a factory of its own', agent({ factory: () => {} })],
  ['redirections', agent({ maxRedirections: 3 })],
])('an agent with %s is not bypassed, even if it was set later', (_what, changed) => {
  setGlobalDispatchers(usual, undefined);
  expect(isDispatcherUntouched()).toBe(true);
  Reflect.set(globalThis, Symbol.for('undici.globalDispatcher.1'), changed);
  expect(isDispatcherUntouched()).toBe(false);
});

it('creates agents with their certificates, unless the global dispatcher is of another class', () => {
  setGlobalDispatchers(undefined, usual);
  expect(newAgent({}, { ca: 1 })).toEqual(new Agent({ connect: { secureContext: { ca: 1 } } }));
  Reflect.set(globalThis, Symbol.for('undici.globalDispatcher.2'), new ProxyAgent());
  expect(newAgent({}, undefined)).toBeUndefined();
});

it.each([
  ['6', 'onConnect', false],
  ['6', 'onRequestStart', true],
  ['7', 'onConnect', false],
  ['7', 'onRequestStart', false],
  ['8', 'onConnect', true],
  ['8', 'onRequestStart', false],
])('with the dispatcher of undici %s, a handler with %s bypasses the pool: %s', (version, method, isBypassed) => {
  class Dispatcher1Wrapper {}
  const older = version === '8' ? new Dispatcher1Wrapper() : usual;
  setGlobalDispatchers(older, version === '6' ? undefined : usual);
  expect(dispatcherForOtherVersion({ [method]: () => {} })).toBe(isBypassed ? older : undefined);
});

it.each([
  ['Bun', { versions: { ...process.versions, bun: '1.5.0' }, getBuiltinModule: () => {} }],
  ['an old Node', { versions: process.versions }],
])('undici is not used directly in %s', (_where, runtime) => expect(inRuntime(runtime, hasUndici)).toBe(false));
