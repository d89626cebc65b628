import { type ContainerNode, h, render } from 'preact';
import { act } from 'preact/test-utils';
import { onTestFinished, vi } from 'vitest';

/** Runs a hook on fake timers, in a component that draws nothing and so needs no browser. */
export function mounted<Value>(useHook: () => Value) {
  if (!vi.isFakeTimers()) vi.useFakeTimers();
  const page = Object.assign(new EventTarget(), { hidden: false });
  vi.stubGlobal('document', page);
  const root = {} as ContainerNode;
  let value: Value;
  const Probe = (): null => {
    value = useHook();
    return null;
  };
  const draw = (): void => void act(() => render(h(Probe, null), root));
  const unmount = (): void => void act(() => render(null, root));
  onTestFinished(() => {
    unmount();
    vi.useRealTimers().unstubAllGlobals();
  });
  draw();
  return {
    draw,
    unmount,
    /** What the hook returns after this much time. */
    after: async (ms: number): Promise<Value> => {
      await act(async () => void (await vi.advanceTimersByTimeAsync(ms)));
      return value;
    },
    setHidden: (hidden: boolean): void =>
      void act(() => void Object.assign(page, { hidden }).dispatchEvent(new Event('visibilitychange'))),
  };
}
