import type { Client } from './client.ts';
import { type RunOutcome, runLengthOf, runTogether } from './command-run.ts';
import { KeyOrder } from './key-order.ts';
import { attempt, type Done, type Work } from './work.ts';

/** A command that has not begun. */
interface Waiting {
  readonly work: Work;
  readonly resolve: (reply: Done) => void;
  /** Set once a run with the commands before it has been refused. */
  beginsRun?: boolean;
}

/**
 * Makes the commands of one connection take effect in their order. One command or one run of commands is under way at a time. Those that
 * arrive meanwhile form the next run, which is one atomic step (`command-run.ts`). So they still share a sync of the disk, or a round trip.
 *
 * Where keys cannot be used in one step, only the commands of each key keep their order. Otherwise a connection in a region without the
 * namespace could send only one command for each round trip.
 */
export class CommandOrder {
  readonly #client: Client;
  readonly #waiting: Waiting[] = [];
  /** How many commands or runs are under way. It exceeds 1 only with `#byKey`. */
  #running = 0;
  #byKey: KeyOrder | undefined;

  constructor(client: Client) {
    this.#client = client;
  }

  /** If more commands may follow at once, this one may wait for them until `begin` is called. Never throws or rejects. */
  add(work: Work, mayFollow: boolean): Done {
    if ((work.keys as readonly string[]).length === 0) return this.#start(work);
    if (this.#byKey) return this.#sideBySide(work, this.#byKey);
    const isFirst = this.#running === 0 && this.#waiting.length === 0;
    if (isFirst && (!mayFollow || isLocalRead(work))) return this.#tracked(this.#start(work));
    return new Promise((resolve) => this.#waiting.push({ work, resolve }));
  }

  begin(): void {
    if (this.#running === 0 && this.#waiting.length > 0) void this.#tracked(this.#runNext());
  }

  async #runNext(): Promise<null> {
    const waiting = this.#waiting;
    const { queue } = this.#client.budget;
    // Most such reads are answered at once. After one that is not, the others share a step.
    for (let isAtOnce = true; isAtOnce && waiting[0] && isLocalRead(waiting[0].work); ) {
      const { work, resolve } = waiting.shift() as Waiting;
      const answer = queue.call(() => this.#start(work));
      isAtOnce = !(answer instanceof Promise);
      resolve(answer instanceof Promise ? await answer : answer);
    }
    const cutAt = waiting.findIndex(({ beginsRun }, at) => at > 0 && beginsRun);
    const works = waiting.slice(0, cutAt < 0 ? undefined : cutAt).map(({ work }) => work);
    works.length = runLengthOf(works);
    const [first] = works;
    if (works.length > 1 && !this.#client.budget.isGone)
      this.#settle(await queue.call(() => runTogether(this.#client, works)));
    else if (first) this.#settle({ kind: 'answered', replies: [await queue.call(() => this.#start(first))] });
    return null;
  }

  #settle(outcome: RunOutcome): void {
    const waiting = this.#waiting;
    if (outcome.kind === 'answered') for (const reply of outcome.replies) waiting.shift()?.resolve(reply);
    else if (outcome.kind === 'cut')
      for (const command of outcome.before.flatMap((at) => waiting[at] ?? [])) command.beginsRun = true;
    else {
      this.#byKey = new KeyOrder();
      for (const { work, resolve } of waiting.splice(0)) resolve(this.#sideBySide(work, this.#byKey));
    }
  }

  #sideBySide(work: Work, order: KeyOrder): Done {
    return this.#tracked(order.run(work.keys as readonly string[], this.#client.budget.queue, () => this.#start(work)));
  }

  /** A client that has gone may have sent the same to another node. */
  #start(work: Work): Done {
    return this.#client.budget.isGone ? null : attempt(this.#client, work);
  }

  #tracked(answer: Done): Done {
    if (!(answer instanceof Promise)) return answer;
    this.#running += 1;
    void answer.then(this.#onDone);
    return answer;
  }

  readonly #onDone = (): void => {
    if (--this.#running > 0) return;
    this.#byKey = undefined;
    this.begin();
  };
}

function isLocalRead({ reads }: Work): boolean {
  return reads !== undefined && !reads.seemsStrong;
}
