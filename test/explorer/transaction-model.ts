import { setImmediate } from 'node:timers/promises';
import { MeridianError } from '@meridian/core/base/errors';
import type { PaxosReply, Question } from '@meridian/core/consensus/paxos/messages';
import { type Interned, idsOf, intern, memoized } from './interning.ts';
import { answer, type Disk, describeDisk } from './replica.ts';
import type { Model, Step } from './search.ts';
import { faultOf, nameOf, type Seen, sentAfter } from './serial-order.ts';
import { FIRST_DISK, runOnNewNode, type TransactionRequest } from './transacting-node.ts';

const KEYS = ['x', 'y', 'record'];
const AT_FIRST = { x: 100, y: 100, record: 100 };
const SNAPSHOT: TransactionRequest = { actions: { x: 'read', y: 'read', record: 'read' } };

export interface TransactionPlan {
  /** Each arrives at a node of its own. Later ones have the higher ballots. */
  readonly transactions: readonly TransactionRequest[];
  /** How many accepts may time out. Each can still arrive at any later time. */
  readonly timeouts: number;
}

type Letter = Interned<{ readonly to: number; readonly question: Interned<Question> }>;
type Heard = readonly [Letter, Interned<PaxosReply> | undefined];

/** A running node cannot be copied. So it is known by the replies that it has heard, and played again from these for each new one. */
type Node = Interned<{
  readonly request: TransactionRequest;
  readonly rank: number;
  readonly heard: readonly Heard[];
  readonly waitsFor: readonly Letter[];
  readonly seen: Seen;
  readonly broken?: string | undefined;
}>;

/** A table of their own, because a process that tries several planted bugs loads this module anew for each, and they play differently. */
const NODES = new Map<string, unknown>();

interface State {
  /** One for each key. */
  readonly disks: readonly Disk[];
  readonly nodes: readonly (Node | undefined)[];
  readonly late: readonly Letter[];
  readonly timeoutsLeft: number;
}

async function play(
  request: TransactionRequest,
  rank: number,
  { actions, after }: Seen,
  heard: readonly Heard[],
): Promise<Node> {
  const open: { letter: Letter; resolve: (reply: PaxosReply | undefined) => void }[] = [];
  let ended: Pick<Seen, 'outcome' | 'answer'> = { outcome: 'unknown' };
  let broken: string | undefined;
  const onBroken = (reason: string): void => {
    broken = reason;
  };
  const ask = (key: string, question: Question) =>
    new Promise<PaxosReply | undefined>((resolve) =>
      open.push({ letter: letterOf(KEYS.indexOf(key), intern(question)), resolve }),
    );
  runOnNewNode(request, rank, { ask, onBroken }).then(
    (numbers) => {
      ended = numbers ? { outcome: 'answered', answer: numbers } : { outcome: 'refused' };
    },
    (error: Error) => {
      if (!(error instanceof MeridianError)) onBroken(String(error));
      else if (error.code !== 'OUTCOME_UNKNOWN') ended = { outcome: 'refused' };
    },
  );
  await setImmediate();
  for (const [letter, reply] of heard) {
    open
      .splice(
        open.findIndex((one) => one.letter === letter),
        1,
      )[0]
      ?.resolve(reply);
    await setImmediate();
  }
  const [waitsFor, seen] = [open.map(({ letter }) => letter), intern({ actions, after, ...ended })];
  // The order of replies about different keys matters only through the questions that follow. A node that has finished has no past.
  const past =
    waitsFor.length > 0 &&
    KEYS.map((_key, at) => heard.flatMap(([{ id, to }, reply]) => (to === at ? [id, reply?.id] : [])));
  return intern(
    { request, rank, heard, waitsFor, seen, broken },
    { request, rank, past, open: idsOf(waitsFor).sort((one, other) => one - other), seen: seen.id, broken },
    NODES,
  );
}

const letterOf = memoized((to: number, question: Interned<Question>): Letter => intern({ to, question }));
const unsent = memoized(({ actions }: TransactionRequest): Seen => intern({ actions, outcome: 'refused', after: [] }));
const begin = memoized((request: TransactionRequest, rank: number, seen: Seen) => play(request, rank, seen, []));
const hear = memoized(({ request, rank, seen, heard }: Node, letter: Letter, reply: Heard[1]) =>
  play(request, rank, seen, [...heard, [letter, reply]]),
);

/** What a further node reads of all keys, if nothing else happens any more. */
const probe = memoized(async (...disks: Disk[]): Promise<Seen> => {
  const ask = async (key: string, question: Question) =>
    answer(disks[KEYS.indexOf(key)] as Disk, intern(question)).reply;
  const numbers = await runOnNewNode(SNAPSHOT, 9, { ask, onBroken: () => undefined });
  return intern({ ...unsent(SNAPSHOT), outcome: 'answered', answer: numbers ?? {} });
});

/** Transactions on up to three keys, in every order of their questions. A coordinator that has died is one whose questions never arrive. */
export class TransactionModel implements Model<State> {
  readonly starts: readonly State[];
  readonly #requests: readonly TransactionRequest[];

  constructor({ transactions, timeouts }: TransactionPlan) {
    this.#requests = transactions;
    this.starts = [
      { disks: KEYS.map(() => FIRST_DISK), nodes: transactions.map(() => undefined), late: [], timeoutsLeft: timeouts },
    ];
  }

  async stepsFrom(state: State): Promise<Step<State>[]> {
    const { disks, nodes, late, timeoutsLeft } = state;
    const steps: Step<State>[] = late.map(({ to, question }, place) => [
      `a late accept reaches ${KEYS[to]}`,
      { ...state, disks: disks.with(to, answer(disks[to] as Disk, question).disk), late: late.toSpliced(place, 1) },
    ]);
    for (const [at, request] of this.#requests.entries()) {
      const [node, title] = [nodes[at], `"${nameOf(request.actions)}"`];
      const withNode = (next: Node): State => ({ ...state, nodes: nodes.with(at, next) });
      if (!node) {
        steps.push([
          `${title} begins`,
          withNode(await begin(request, at, sentAfter(unsent(request), ...this.#seenIn(state)))),
        ]);
        continue;
      }
      for (const letter of node.waitsFor) {
        const { to, question } = letter;
        const { disk, reply } = answer(disks[to] as Disk, question);
        const answered = withNode(await hear(node, letter, reply));
        steps.push([
          `${KEYS[to]} answers the ${question.kind} of ${title}: ${reply.kind}`,
          { ...answered, disks: disks.with(to, disk) },
        ]);
        if (question.kind !== 'accept' || timeoutsLeft === 0) continue;
        const timedOut = withNode(await hear(node, letter, undefined));
        steps.push([
          `the accept of ${title} for ${KEYS[to]} times out`,
          { ...timedOut, late: [...late, letter], timeoutsLeft: timeoutsLeft - 1 },
        ]);
      }
    }
    return steps;
  }

  nameOf({ disks, nodes, late, timeoutsLeft }: State): string {
    return [timeoutsLeft, ...idsOf(disks), ...nodes.map((node) => node?.id), ...idsOf(late)].join();
  }

  async faultIn(state: State): Promise<string | undefined> {
    const seen = this.#seenIn(state);
    const broken = state.nodes.find((node) => node?.broken)?.broken;
    return broken ?? faultOf(AT_FIRST, ...seen, sentAfter(await probe(...state.disks), ...seen));
  }

  describe({ disks }: State): string {
    return disks.map((disk, at) => `${KEYS[at]}=${describeDisk(disk)}`).join(' ');
  }

  #seenIn({ nodes }: State): Seen[] {
    return this.#requests.map((request, at) => nodes[at]?.seen ?? unsent(request));
  }
}
