/** A register as its users see it, by the plainest code that says what the results may be. */
export interface PlainState {
  readonly version: number;
  /** `null`: nothing alive. */
  readonly token: string | null;
  /** Whether it may expire at any time. */
  readonly expires: boolean;
}

export type PlainCall =
  | { readonly op: 'read' }
  | { readonly op: 'put'; readonly token: string; readonly expires: boolean }
  | { readonly op: 'create'; readonly token: string; readonly expires: boolean }
  | { readonly op: 'replace'; readonly token: string; readonly version: number }
  | { readonly op: 'delete' }
  | { readonly op: 'add'; readonly by: number; readonly max: number; readonly expires: boolean };

export interface PlainReply {
  readonly kind: 'read' | 'changed' | 'unchanged' | 'exists' | 'condition-failed' | 'out-of-bounds';
  readonly version: number;
  /** Of a read: what was found. Of an increment: the number. Of all else: whether something alive was there before. */
  readonly found: string | boolean | null;
}

export interface HistoryEntry {
  readonly call: PlainCall;
  readonly invokedAt: number;
  /** `Infinity` while nobody knows whether it took effect. */
  returnedAt: number;
  answer: PlainReply | undefined;
  /** Known to have done nothing: it need not stand in any order. */
  isVoid: boolean;
}

/** The version of the next value; `null` is a tombstone. */
export type NextVersion = (before: number, token: string | null) => number;

const oneMore: NextVersion = (before) => before + 1;

const START: PlainState = { version: 0, token: null, expires: false };

/**
 * Whether some order of the entries, in which none stands before one that had returned when it was invoked, explains all
 * results: the search of Wing and Gong, *Testing and Verifying Concurrent Objects*, 1993, with a memo. For up to 30 entries.
 */
export function isLinearizable(history: readonly HistoryEntry[], next: NextVersion = oneMore): boolean {
  const entries = history.filter(({ isVoid, answer: reply, call }) => !isVoid && (reply || call.op !== 'read'));
  const tried = new Set<string>();
  const search = (done: number, state: PlainState): boolean => {
    if (entries.every(({ answer: reply }, at) => !reply || done & (1 << at))) return true;
    const key = `${done} ${state.version} ${state.token} ${state.expires}`;
    if (tried.has(key)) return false;
    tried.add(key);
    const left = entries.filter((_entry, at) => !(done & (1 << at)));
    const firstReturn = Math.min(...left.map(({ returnedAt }) => returnedAt));
    return entries.some((entry, at) => {
      if (done & (1 << at) || entry.invokedAt > firstReturn) return false;
      return outcomes(state, entry.call, next).some(
        (outcome) => fits(entry.answer, outcome.answer) && search(done | (1 << at), outcome.state),
      );
    });
  };
  return search(0, START);
}

function fits(told: PlainReply | undefined, reply: PlainReply): boolean {
  return !told || (told.kind === reply.kind && told.version === reply.version && told.found === reply.found);
}

interface Outcome {
  readonly state: PlainState;
  readonly answer: PlainReply;
}

/** A value that may expire does so alone, seen by a reader who never got a result, or in the hands of this very call. */
function outcomes(state: PlainState, call: PlainCall, next: NextVersion): readonly Outcome[] {
  const isAlive = state.token !== null;
  const now = outcomeOf(state, call, isAlive, next);
  if (!isAlive || !state.expires) return [now];
  const tombstone: PlainState = { version: next(state.version, null), token: null, expires: false };
  return [now, outcomeOf(state, call, false, next), outcomeOf(tombstone, call, false, next)];
}

function outcomeOf(state: PlainState, call: PlainCall, isAlive: boolean, next: NextVersion): Outcome {
  // An expired value is gone for good, by a tombstone of the next version.
  const left =
    isAlive || state.token === null ? state : { version: next(state.version, null), token: null, expires: false };
  const found = (kind: PlainReply['kind'], what: string | boolean | null): Outcome => ({
    state: left,
    answer: { kind, version: left.version, found: what },
  });
  const made = (token: string | null, expires: boolean): Outcome => {
    const version = next(state.version, token);
    return { state: { version, token, expires }, answer: { kind: 'changed', version, found: isAlive } };
  };
  if (call.op === 'read') return found('read', left.token);
  if (call.op === 'add') {
    const before = isAlive ? Number(state.token) : 0;
    const sum = String(before + call.by);
    if (before + call.by > call.max) return found('out-of-bounds', String(before));
    const { state: after, answer: reply } = made(sum, isAlive ? state.expires : call.expires);
    return { state: after, answer: { ...reply, found: sum } };
  }
  if (call.op === 'delete') return isAlive ? made(null, false) : found('unchanged', false);
  if (call.op === 'create') return isAlive ? found('exists', true) : made(call.token, call.expires);
  if (call.op === 'put') return made(call.token, call.expires);
  return isAlive && call.version === state.version ? made(call.token, false) : found('condition-failed', isAlive);
}
