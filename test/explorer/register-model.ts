import { compareBallots } from '@meridian/core/consensus/paxos/ballot';
import type { Question } from '@meridian/core/consensus/paxos/messages';
import { A, P, value } from '@meridian/core/consensus/paxos/register.testing';
import { begin, type Client, hear, newClient, type Reaction, type Request, timeOut, writeBack } from './client.ts';
import { type Interned, idsOf, intern, memoized } from './interning.ts';
import { membersOf, NAMES, UNLUCKY } from './members.ts';
import { probe } from './probes.ts';
import {
  answer,
  askToRemove,
  type Disk,
  describeDisk,
  diskWith,
  EMPTY_DISK,
  learnChosen,
  meetNewDisk,
  mergeRow,
  type Removal,
  removeRow,
  replyRemoval,
} from './replica.ts';
import type { Model, Step } from './search.ts';
import { faultOf, type Numbers, nameOf, numberIn, sentAfter } from './serial-order.ts';

const BY_A = { writer: A };
const FAILED_INTENT = {
  attempt: { id: 'failed', proposer: P, keys: ['k', 'other'], rounds: [1, 1] },
  next: value(2),
};
const AT_FIRST = {
  nothing: EMPTY_DISK,
  100: diskWith(100, 1),
  deleted: diskWith(null, 2),
  '100 by a': diskWith(100, 1, BY_A),
  'deleted by a': diskWith(null, 2, BY_A),
  "100 by a, with another's intent": diskWith(100, 1, {
    ...BY_A,
    markers: { intent: FAILED_INTENT, commitMarkers: [] },
  }),
};

export interface RegisterPlan {
  /** What each replica holds at first. The first one is up to date. */
  readonly disks: readonly (keyof typeof AT_FIRST)[];
  readonly requests: readonly Request[];
  /** The replicas that may remove their rows. */
  readonly removers?: readonly string[];
  /** Whether `b` may lose its disk. */
  readonly losesDisk?: boolean;
}

/** A question on its way. It may arrive at any time, or never. Without a `client`, nobody waits for the reply any more. */
type Letter = Interned<{
  readonly question: Interned<Question>;
  readonly to: number;
  readonly client: number | undefined;
}>;

export interface State {
  readonly disks: readonly Disk[];
  readonly clients: readonly Client[];
  readonly mail: readonly Letter[];
  readonly removal: Removal | undefined;
  /** Once a disk is lost: the replicas from which the new one has yet to copy, before it replies. */
  readonly toCopyFrom: readonly number[] | undefined;
}

const letterOf = memoized(
  (question: Interned<Question>, to: number, client: number | undefined): Letter => intern({ question, to, client }),
);
export const titleOf = memoized(({ action, at }: Request) => `"${nameOf({ k: action })}" at ${at}`);
const kindOf = (question: Question): string => (question.kind === 'accept' && question.base ? 'offer' : question.kind);

/** A few requests on one register, in every order of their messages and of what the replicas do in the background. */
export class RegisterModel implements Model<State> {
  readonly starts: readonly State[];
  readonly atFirst: Numbers;
  readonly #plan: RegisterPlan;

  constructor(plan: RegisterPlan) {
    this.#plan = plan;
    this.atFirst = { k: numberIn(AT_FIRST[plan.disks[0] ?? 'nothing'].row?.accepted?.value) };
    const writers = new Set(plan.requests.flatMap(({ action, at }) => (action === 'read' ? [] : at)));
    // Each node may have the highest ballots.
    this.starts = ordersOf([...writers]).map((order) => ({
      disks: plan.disks.map((held) => AT_FIRST[held]),
      clients: plan.requests.map((request) => newClient(request, 10 * (1 + order.indexOf(request.at)))),
      mail: [],
      removal: undefined,
      toCopyFrom: undefined,
    }));
  }

  *stepsFrom(state: State): Generator<Step<State>> {
    yield* stepsOfClients(state);
    yield* deliveries(state);
    yield* this.inBackground(state);
  }

  /** What the replicas do without a request. */
  *inBackground(state: State): Generator<Step<State>> {
    yield* catchingUp(state);
    if (this.#plan.removers) yield* removing(state, this.#plan.removers);
    if (this.#plan.losesDisk) yield* replacingDisk(state);
  }

  nameOf({ disks, clients, mail, removal, toCopyFrom }: State): string {
    const pending = mail.filter((letter) => !isSpent(letter, disks[letter.to] as Disk));
    return [toCopyFrom?.join('') ?? '-', removal?.id, ...idsOf(disks), ...idsOf(clients), ...idsOf(pending)].join();
  }

  faultIn(state: State): string | undefined {
    const seen = state.clients.map((client) => client.seen);
    let fault = faultOf(this.atFirst, ...seen);
    for (const further of probe(...state.disks.map((disk, at) => (isFilling(state, at) ? undefined : disk)))) {
      if (further.outcome !== 'answered') fault ??= `A majority alone does not answer "${nameOf(further.actions)}".`;
      fault ??= faultOf(this.atFirst, ...seen, sentAfter(further, ...seen));
    }
    return fault;
  }

  describe({ disks }: State): string {
    return disks.map((disk, at) => `${NAMES[at]}=${describeDisk(disk)}`).join(' ');
  }
}

function* stepsOfClients(state: State): Generator<Step<State>> {
  for (const [at, client] of state.clients.entries()) {
    const title = titleOf(client.request);
    if (client.stage === 'running') yield [`${title} times out`, reacting(state, at, timeOut(client))];
    if (client.canSettle) yield [`${title} writes back`, reacting(state, at, writeBack(client))];
    const first = beginning(state, at);
    if (first) yield [`${title} begins`, reacting(state, at, first)];
  }
}

/** The first step of a request, if it can begin now. */
export function beginning({ clients, disks }: State, at: number): Reaction | undefined {
  const client = clients[at] as Client;
  if (client.stage !== 'unsent') return undefined;
  const before = clients.slice(0, at).findLast(({ request }) => request.at === client.request.at);
  if (before && before.stage !== 'over') return undefined;
  const members = membersOf(disks.length, (disks[NAMES.indexOf(client.request.at)] as Disk).knowsNewDisk);
  return begin(client, sentAfter(client.seen, ...clients.map((other) => other.seen)), members, before);
}

function* deliveries(state: State): Generator<Step<State>> {
  for (const [place, { question, to, client: at }] of state.mail.entries()) {
    if (isFilling(state, to)) continue;
    const { disk, reply } = answer(state.disks[to] as Disk, question);
    const next = { ...state, disks: state.disks.with(to, disk), mail: state.mail.toSpliced(place, 1) };
    if (disk !== state.disks[to])
      yield [`${NAMES[to]} takes the ${kindOf(question)}, and nobody hears its reply`, next];
    if (at === undefined) continue;
    const client = state.clients[at] as Client;
    yield [
      `${NAMES[to]} answers the ${kindOf(question)} of ${titleOf(client.request)}: ${reply.kind}`,
      reacting(next, at, hear(client, to, reply)),
    ];
  }
}

/** When a client goes on to another phase, its accepts stay on their way. Its prepares and queries are dropped. */
export function reacting(state: State, at: number, { client, sent }: Reaction): State {
  const [before, now] = [state.clients[at]?.operation, client.operation];
  const addsToPhase = now?.phase.kind === 'settle' || (before?.phase.kind === 'accept' && now?.phase.kind === 'accept');
  const mail = new Set(sent?.to.map((to) => letterOf(sent.question, to, at)));
  for (const letter of state.mail) {
    if (letter.client !== at || (now && (!sent || addsToPhase))) mail.add(letter);
    else if (letter.question.kind === 'accept') mail.add(letterOf(letter.question, letter.to, undefined));
  }
  return { ...state, clients: state.clients.with(at, client), mail: [...mail].sort((one, other) => one.id - other.id) };
}

/** Whether a late accept can change nothing any more, because promises never fall. */
const isSpent = memoized(({ question, client }: Letter, disk: Disk): boolean => {
  if (client !== undefined || question.kind !== 'accept') return false;
  const { disk: after, reply } = answer(disk, question);
  return after === disk && 'promised' in reply && compareBallots(question.ballot, reply.promised) < 0;
});

function* catchingUp(state: State): Generator<Step<State>> {
  const { disks, clients } = state;
  for (const [at, disk] of disks.entries()) {
    for (const { chosen } of clients) {
      const after = chosen ? learnChosen(disk, chosen) : disk;
      if (after !== disk) yield [`${NAMES[at]} learns that its value is chosen`, withDisk(state, at, after)];
    }
    for (const [from, source] of disks.entries()) {
      const after = mergeRow(disk, source, false);
      if (after !== disk) yield [`${NAMES[at]} merges the row of ${NAMES[from]}`, withDisk(state, at, after)];
    }
  }
}

function* removing(state: State, removers: readonly string[]): Generator<Step<State>> {
  const { disks, removal } = state;
  for (const [at, disk] of disks.entries()) {
    const mayRemove = removers.includes(NAMES[at] as string);
    const withoutPromise = mayRemove ? removeRow(disk, undefined) : disk;
    if (withoutPromise !== disk)
      yield [`${NAMES[at]} removes a row with only a promise`, withDisk(state, at, withoutPromise)];
    const asked = mayRemove && !removal && askToRemove(disk, at, disks.length);
    if (asked) yield [`${NAMES[at]} asks to remove its tombstone`, { ...state, removal: asked }];
    if (removal?.open.includes(at)) {
      const after = replyRemoval(disk, at, removal);
      yield [
        `${NAMES[at]} ${after.removal ? 'agrees' : 'disagrees'}`,
        { ...withDisk(state, at, after.disk), removal: after.removal },
      ];
    }
    if (removal?.by === at && removal.open.length === 0)
      yield [`${NAMES[at]} ends its removal`, { ...withDisk(state, at, removeRow(disk, removal)), removal: undefined }];
  }
}

function* replacingDisk(state: State): Generator<Step<State>> {
  const { disks, toCopyFrom } = state;
  if (!toCopyFrom) {
    const others = [...disks.keys()].filter((at) => at !== UNLUCKY);
    yield [
      `${NAMES[UNLUCKY]} loses its disk`,
      { ...withDisk(state, UNLUCKY, meetNewDisk(EMPTY_DISK)), toCopyFrom: others },
    ];
    return;
  }
  for (const from of toCopyFrom) {
    const source = meetNewDisk(disks[from] as Disk);
    const next = withDisk(withDisk(state, from, source), UNLUCKY, mergeRow(disks[UNLUCKY] as Disk, source, true));
    yield [
      `${NAMES[UNLUCKY]} copies from ${NAMES[from]}`,
      { ...next, toCopyFrom: toCopyFrom.filter((at) => at !== from) },
    ];
  }
}

export function isFilling({ toCopyFrom }: State, at: number): boolean {
  return at === UNLUCKY && Boolean(toCopyFrom?.length);
}

function withDisk(state: State, at: number, disk: Disk): State {
  return { ...state, disks: state.disks.with(at, disk) };
}

function ordersOf<Item>(items: readonly Item[]): Item[][] {
  return items.length === 0
    ? [[]]
    : items.flatMap((item, at) => ordersOf(items.toSpliced(at, 1)).map((rest) => [item, ...rest]));
}
