/** An event, and the state that it leads to. */
export type Step<State> = readonly [event: string, next: State];

/** A small system, with everything that can happen in it. */
export interface Model<State> {
  readonly starts: readonly State[];
  stepsFrom(state: State): Iterable<Step<State>> | Promise<Iterable<Step<State>>>;
  /** States with the same name have the same future. */
  nameOf(state: State): string;
  /** Says which promise is broken, if any. */
  faultIn(state: State): string | undefined | Promise<string | undefined>;
  describe(state: State): string;
}

export interface Result {
  /** `unfinished` proves nothing. */
  readonly verdict: 'right' | 'wrong' | 'unfinished';
  readonly states: number;
  /** If it is wrong, a shortest history that shows it, with one line for each event. */
  readonly history: string;
}

/** How a state was reached: by which of the steps from the state before, or as which of the starts. */
interface Way {
  readonly before: Way | undefined;
  readonly choice: number;
}

/** Visits every state that the model can reach, the nearest first. */
export async function search<State>(model: Model<State>, statesMax: number): Promise<Result> {
  const seen = new Set<string>();

  /** Returns the fault of a state. If it has none, the new states that follow are added to `further`. */
  async function visit(state: State, way: Way, further: [State, Way][]): Promise<string | undefined> {
    const fault = await model.faultIn(state);
    if (fault) return fault;
    let choice = 0;
    for (const [, next] of await model.stepsFrom(state)) {
      const name = model.nameOf(next);
      if (!seen.has(name)) further.push([next, { before: way, choice }]);
      seen.add(name);
      choice += 1;
    }
    return undefined;
  }

  let frontier = model.starts.map((state, choice): [State, Way] => [state, { before: undefined, choice }]);
  while (frontier.length > 0) {
    const further: typeof frontier = [];
    for (const [state, way] of frontier) {
      // The product throws if one of its own invariants is broken.
      const fault = await visit(state, way, further).catch(String);
      if (fault)
        return { verdict: 'wrong', states: seen.size, history: [...(await eventsOn(way, model)), fault].join('\n') };
      if (seen.size > statesMax) return { verdict: 'unfinished', states: seen.size, history: '' };
    }
    frontier = further;
  }
  return { verdict: 'right', states: seen.size, history: '' };
}

async function eventsOn<State>(way: Way, model: Model<State>): Promise<string[]> {
  const choices: number[] = [];
  for (let at: Way | undefined = way; at; at = at.before) choices.unshift(at.choice);
  const lines: string[] = [];
  let steps = model.starts.map((state): Step<State> => ['at first', state]);
  for (const choice of choices) {
    const [event, state] = steps[choice] as Step<State>;
    lines.push(`${event.padEnd(56)} ${model.describe(state)}`);
    if (lines.length < choices.length) steps = [...(await model.stepsFrom(state))];
  }
  return lines;
}
