import type { Question } from '@meridian/core/consensus/paxos/messages';
import { begin, type Client, giveUpOnReader, hear, newClient, type Reaction } from './client.ts';
import { type Interned, memoized } from './interning.ts';
import {
  confirming,
  forgotten,
  GRANTOR,
  type Lease,
  localRead,
  NEW_LEASES,
  READER,
  replyAsGrantor,
  type Told,
} from './lease.ts';
import { membersOf, NAMES } from './members.ts';
import {
  beginning,
  isFilling,
  RegisterModel,
  type RegisterPlan,
  type State as RegisterState,
  reacting,
  titleOf,
} from './register-model.ts';
import { answer, type Disk, meetNewDisk } from './replica.ts';
import type { Model, Step } from './search.ts';
import { faultOf, type Seen, sentAfter } from './serial-order.ts';

export interface LeasePlan extends RegisterPlan {
  /** Without this, nobody has a lease. `kept` breaks a rule: the reader keeps the lease of a disk that it knows to be lost. */
  readonly leases?: 'right' | 'kept';
}

interface State extends RegisterState {
  readonly lease?: Lease | undefined;
  readonly told?: Told | undefined;
  /** The request at the reader that has begun under the present lease, and is still running. */
  readonly underLease?: number | undefined;
}

/** What it takes to reply to a question. */
type Replicas = Pick<State, 'disks' | 'lease' | 'told'>;

const WITHOUT_READER = [1, 2];
const MAJORITIES = [[0, 1], [0, 2], WITHOUT_READER];
const CONFIRMING_READ = newClient({ action: 'read', at: 'a' }, 0);
const PROBES = (['read', 1_000] as const).map((action) => newClient({ action, at: 'd', attempts: 4 }, 0));
const namesOf = (some: readonly number[]): string => some.map((one) => NAMES[one]).join(' and ');

/**
 * A register of three replicas that `a` reads alone, under leases that begin and end at any time. To keep that small, a majority replies to
 * a prepare or a query in one step, and the reply to an accept is heard at once. `RegisterModel` has the other orders.
 */
export class LeaseModel implements Model<State> {
  readonly starts: readonly State[];
  readonly #plan: LeasePlan;
  readonly #register: RegisterModel;

  constructor(plan: LeasePlan) {
    this.#plan = plan;
    this.#register = new RegisterModel(plan);
    this.starts = this.#register.starts;
  }

  *stepsFrom(state: State): Generator<Step<State>> {
    yield* stepsOfClients(state);
    yield* deliveries(state);
    yield* stepsOfLease(state);
    for (const [event, next] of this.#register.inBackground(state)) yield [event, this.#afterLoss(state, next)];
  }

  #afterLoss(before: State, next: State): State {
    if (next.toCopyFrom && !before.toCopyFrom)
      return { ...next, lease: next.lease && forgotten(next.lease), told: undefined };
    const isNoticed = next.lease?.isForgotten && next.disks[READER]?.knowsNewDisk;
    return isNoticed && this.#plan.leases === 'right' ? withoutLease(next) : next;
  }

  nameOf(state: State): string {
    return [this.#register.nameOf(state), state.lease?.id, state.told?.id, state.underLease].join();
  }

  /**
   * A local read must fit after all completed requests, and also after one more request that the other replicas serve without the reader.
   */
  faultIn(state: State): string | undefined {
    const { disks, lease, told, clients } = state;
    const { atFirst } = this.#register;
    const seen = clients.map((client) => client.seen);
    const local = lease && localRead(lease, disks[READER] as Disk);
    if (!local) return faultOf(atFirst, ...seen);
    const further = isFilling(state, GRANTOR) ? [] : probe(lease, told, ...disks);
    return [seen, ...further.map((one) => [...seen, sentAfter(one, ...seen)])]
      .map((before) => faultOf(atFirst, ...before, sentAfter(local, ...before)))
      .find(Boolean);
  }

  describe(state: State): string {
    const { lease } = state;
    const held = lease
      ? ` lease=${String(lease.scope)}${lease.confirmed ? `@${lease.confirmed.ballot?.round ?? 0}` : ''}`
      : '';
    return this.#register.describe(state) + held;
  }
}

function* stepsOfClients(state: State): Generator<Step<State>> {
  for (const [at, client] of state.clients.entries()) {
    const title = titleOf(client.request);
    const late = !state.lease && client.stage === 'running' && giveUpOnReader(client, READER);
    if (late) yield [`${title} hears that the lease is over`, hearing(state, at, late)];
    const first = beginning(state, at);
    if (!first) continue;
    const isUnderLease = state.lease && client.request.at === NAMES[READER];
    for (const majority of MAJORITIES.filter((some) => !some.some((one) => isFilling(state, one)))) {
      const [replicas, reaction] = asking(state, first, majority, ({ kind }) => kind !== 'accept');
      const next = { ...state, ...replicas, underLease: isUnderLease ? at : state.underLease };
      yield [`${title} begins with ${namesOf(majority)}`, hearing(next, at, reaction)];
    }
  }
}

function* deliveries(state: State): Generator<Step<State>> {
  for (const [place, { question, to, client: at }] of state.mail.entries()) {
    if (isFilling(state, to)) continue;
    const { replicas, reply } = answering(state, to, question);
    const next = { ...state, ...replicas, mail: state.mail.toSpliced(place, 1) };
    const client = at === undefined ? undefined : state.clients[at];
    yield at === undefined || !client
      ? [`${NAMES[to]} gets a late accept`, next]
      : [`${NAMES[to]} answers ${titleOf(client.request)}: ${reply.kind}`, hearing(next, at, hear(client, to, reply))];
  }
}

function* stepsOfLease(state: State): Generator<Step<State>> {
  const { lease, disks } = state;
  if (lease) yield ['the lease ends', withoutLease(state)];
  if (isFilling(state, GRANTOR)) return;
  if (!lease)
    for (const one of NEW_LEASES) yield [`b grants a lease on ${String(one.scope)}`, { ...state, lease: one }];
  if (!lease || lease.isForgotten) return;
  const members = membersOf(disks.length, (disks[READER] as Disk).knowsNewDisk);
  const first = begin(CONFIRMING_READ, CONFIRMING_READ.seen, members, undefined);
  for (const majority of MAJORITIES.filter((some) => some.includes(GRANTOR))) {
    const [, { done }] = asking(state, first, majority, ({ kind }) => kind === 'query');
    if (done) yield [`a reads from ${namesOf(majority)}`, { ...state, lease: confirming(lease, done, true) }];
  }
}

function withoutLease(state: State): State {
  return { ...state, lease: undefined, underLease: undefined };
}

/** A request that ends at the reader may confirm the key. */
function hearing(state: State, at: number, reaction: Reaction): State {
  const next: State = reacting(state, at, reaction);
  const { done, client } = reaction;
  if (!next.lease || client.stage !== 'over' || client.request.at !== NAMES[READER]) return next;
  return {
    ...next,
    lease: done ? confirming(next.lease, done, next.underLease === at) : next.lease,
    underLease: undefined,
  };
}

function answering({ disks, lease, told }: Replicas, to: number, question: Interned<Question>) {
  const before = disks[to] as Disk;
  const after = to === GRANTOR ? replyAsGrantor(before, question, lease, told) : { ...answer(before, question), told };
  return { replicas: { disks: disks.with(to, after.disk), lease, told: after.told }, reply: after.reply };
}

/** Has the majority reply to a request's questions at once, until there is one that `isNow` rejects. Calls to the third replica fail. */
function asking(
  replicas: Replicas,
  reaction: Reaction,
  majority: readonly number[],
  isNow: (question: Question) => boolean,
): [Replicas, Reaction] {
  const { sent } = reaction;
  if (!sent || !isNow(sent.question)) return [replicas, reaction];
  for (const to of sent.to.toSorted(
    (one, other) => Number(majority.includes(other)) - Number(majority.includes(one)),
  )) {
    const answered = majority.includes(to) ? answering(replicas, to, sent.question) : undefined;
    replicas = answered?.replicas ?? replicas;
    reaction = hear(reaction.client, to, answered?.reply);
    if (reaction.sent || reaction.client.stage === 'over') break;
  }
  return asking(replicas, reaction, majority, isNow);
}

/** The outcomes of a read and of a write that do not reach the reader. */
const probe = memoized((lease: Lease, told: Told | undefined, ...disks: Disk[]): readonly Seen[] => {
  const hasNewDisk = disks.some(({ knowsNewDisk }) => knowsNewDisk);
  const replicas = { disks: hasNewDisk ? disks.map((disk) => meetNewDisk(disk)) : disks, lease, told };
  return PROBES.map((unsent: Client) => {
    const first = begin(unsent, unsent.seen, membersOf(disks.length, hasNewDisk), undefined);
    return asking(replicas, first, WITHOUT_READER, () => true)[1].client.seen;
  });
});
