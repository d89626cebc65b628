// Decides whether a history is strictly serializable. It knows only what clients sent and got, and searches for one order in which a plain
// map gives the same results, with each call between its begin and its end. No number is written twice, so a number stands for its version.

export type Step = { readonly key: string } & (
  | { readonly op: 'get' | 'delete' }
  | { readonly op: 'check'; readonly value: number | null; readonly etag: string }
  | { readonly op: 'put'; readonly value: number; readonly expires: boolean }
  | { readonly op: 'add'; readonly amount: number; readonly min: number | undefined }
);

/** For each step the number after a `get` or `add`, and otherwise `null`. */
export type Answer = readonly (number | null)[] | 'refused' | 'reused';

export interface Call {
  readonly steps: readonly Step[];
  readonly id?: string | undefined;
  readonly fromMs: number;
  readonly toMs: number;
  /** Without a response, a call may take effect at any later time, or never. */
  readonly answer: Answer | undefined;
}

interface State {
  /** A value that `expires` may go at any time. */
  readonly values: Readonly<Record<string, { readonly value: number; readonly expires: boolean } | undefined>>;
  readonly receipts: Readonly<Record<string, { readonly steps: readonly Step[]; readonly answer: Answer }>>;
}

export function isRead(steps: readonly Step[]): boolean {
  return steps.every(({ op }) => op === 'get' || op === 'check');
}

function apply(state: State, { steps, id }: Call): readonly [State, Answer] {
  const receipt = id === undefined || isRead(steps) ? undefined : state.receipts[id];
  if (receipt) return [state, receipt.steps === steps ? receipt.answer : 'reused'];
  const values = { ...state.values };
  const response: (number | null)[] = [];
  for (const step of steps) {
    const { key, op } = step;
    const present = values[key];
    if (op === 'check' && (present?.value ?? null) !== step.value) return [state, 'refused'];
    if (op === 'put') values[key] = { value: step.value, expires: step.expires };
    if (op === 'delete') values[key] = undefined;
    if (op === 'add') {
      const value = (present?.value ?? 0) + step.amount;
      if (value < (step.min ?? value)) return [state, 'refused'];
      values[key] = { value, expires: present?.expires ?? false };
    }
    response.push(op === 'get' || op === 'add' ? (values[key]?.value ?? null) : null);
  }
  if (isRead(steps)) return [state, response];
  return [
    { values, receipts: id === undefined ? state.receipts : { ...state.receipts, [id]: { steps, answer: response } } },
    response,
  ];
}

export function hasSerialOrder(history: readonly Call[]): boolean {
  const tried = new Set<string>();
  const endOf = (at: number): number => (history[at]!.answer ? history[at]!.toMs : Number.POSITIVE_INFINITY);
  const search = (state: State, open: readonly number[]): boolean => {
    const firstEndMs = Math.min(...open.map(endOf));
    if (firstEndMs === Number.POSITIVE_INFINITY) return true;
    const live = Object.entries(state.values).filter(([, held]) => held);
    const receipts = Object.entries(state.receipts).map(([id, { answer: response }]) => `${id} ${String(response)}`);
    const name = JSON.stringify([open, live.sort(([one], [other]) => (one < other ? -1 : 1)), receipts.sort()]);
    if (tried.has(name)) return false;
    tried.add(name);
    const moves = open.flatMap((at) => {
      const call = history[at]!;
      if (call.fromMs > firstEndMs) return [];
      const [after, response] = apply(state, call);
      const fits = call.answer ? JSON.stringify(response) === JSON.stringify(call.answer) : after !== state;
      return fits ? [{ at, after }] : [];
    });
    const goOn = ({ at, after }: (typeof moves)[number]) =>
      search(
        after,
        open.filter((other) => other !== at),
      );
    // A call that changes nothing is best placed at once.
    const harmless = moves.find(({ after }) => after === state);
    if (harmless) return goOn(harmless);
    if (moves.sort((one, other) => Math.min(endOf(one.at), 1e15) - Math.min(endOf(other.at), 1e15)).some(goOn))
      return true;
    return live.some(
      ([key, held]) => held?.expires && search({ ...state, values: { ...state.values, [key]: undefined } }, open),
    );
  };
  return search({ values: {}, receipts: {} }, [...history.keys()]);
}
