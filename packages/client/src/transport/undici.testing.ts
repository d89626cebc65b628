import { onTestFinished } from 'vitest';

/** Replaces undici's two global dispatchers until the test ends. */
export function setGlobalDispatchers(older: object | undefined, newer: object | undefined): void {
  // Loads undici, which would otherwise install its own dispatcher later.
  Reflect.get(globalThis, 'Headers');
  for (const [at, dispatcher] of [older, newer].entries()) {
    const name = Symbol.for(`undici.globalDispatcher.${at + 1}`);
    const usual: unknown = Reflect.get(globalThis, name);
    Reflect.set(globalThis, name, dispatcher);
    onTestFinished(() => void Reflect.set(globalThis, name, usual));
  }
}

/** Makes undici's agents record their requests instead of connecting. Returns the agents that are created from now on. */
export function fakeAgents() {
  const agents: Agent[] = [];
  class Agent {
    readonly requests: object[] = [];
    isClosed = false;

    constructor() {
      agents.push(this);
    }

    dispatch(options: object): void {
      this.requests.push(options);
    }

    async close(): Promise<void> {
      this.isClosed = true;
    }
  }
  const defaults = { [Symbol('options')]: {}, [Symbol('factory')]: { name: 'defaultFactory' } };
  const usual = Object.assign(new Agent(), defaults);
  setGlobalDispatchers(usual, usual);
  agents.length = 0;
  return agents;
}
