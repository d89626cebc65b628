import type { StoreId, StoreName } from '../../base/ids.ts';
import { decodeRegister, encodeRegister } from '../codec/register-codec.ts';
import { accept, mergeForRecovery, mergeRespectingPromises, prepare, query, type StoreIdLookup } from './acceptor.ts';
import { type Ballot, ballotText, compareBallots, sameBallot, ZERO_BALLOT } from './ballot.ts';
import {
  type Floor,
  floorNeededToRemove,
  highestFloor,
  isBelowFloor,
  NO_FLOOR,
  raisePromiseToFloor,
  storedOrFloorState,
} from './floor.ts';
import type { Member, Members, PaxosReply, Question } from './messages.ts';
import type { RegisterState } from './register.ts';
import { agreesToRemove, removableProposal } from './removal.ts';

/** Rules for users of the core, which tests switch off. Rules inside the core are broken by mutations (test/simulation). */
export type Rule =
  | 'cache-dropped-in-doubt'
  | 'promise-kept'
  | 'ballots-fresh'
  | 'members-checked'
  | 'members-checked-early'
  | 'recovered-whole'
  | 'recovered-from-enough'
  | 'hearsay-told-apart'
  | 'removed-by-all'
  | 'floor-kept'
  | 'floor-raised-first'
  | 'floor-for-rows'
  | 'floor-taken-over'
  | 'replaced-stores-refused'
  | 'requests-remembered';

/** A store wants to remove a tombstone, and has asked these replicas. */
export interface GarbageCollector {
  readonly by: StoreId;
  readonly tombstone: Ballot;
  readonly floor: Floor;
  readonly members: Members;
}

/** An acceptor as the model sees it: bytes on a disk, and whom it knows. */
export class ModelAcceptor {
  readonly name: StoreName;
  /** Durable: by which id it knows the others. */
  readonly #known = new Map<StoreName, StoreId>();
  readonly #without: ReadonlySet<Rule>;
  readonly #onFault: (fault: string) => void;
  #id: StoreId;
  #incarnations = 1;
  #bytes: Uint8Array | undefined;
  /** What `#bytes` contains, once it was read. Reading it at each step would take a third of the test's time. */
  #read: RegisterState | undefined;
  #floor = NO_FLOOR;
  /** While it takes in what the others hold: those that have replied. */
  #heard: Set<StoreName> | undefined;

  constructor(name: StoreName, without: ReadonlySet<Rule>, onFault: (fault: string) => void) {
    this.name = name;
    this.#without = without;
    this.#onFault = onFault;
    this.#id = `${name}.1` as StoreId;
  }

  get id(): StoreId {
    return this.#id;
  }

  get isRecovering(): boolean {
    return this.#heard !== undefined;
  }

  get state(): RegisterState | undefined {
    this.#read ??= this.#bytes && decodeRegister(this.#bytes);
    return this.#read;
  }

  #write(bytes: Uint8Array | undefined): void {
    this.#bytes = bytes;
    this.#read = undefined;
  }

  #save(state: RegisterState): void {
    // A store that is being bootstrapped has promised nothing yet.
    const floor = this.isRecovering ? NO_FLOOR : this.#floor;
    const before = storedOrFloorState(floor, this.state);
    const accepted = state.accepted?.ballot ?? ZERO_BALLOT;
    if (compareBallots(storedOrFloorState(floor, state).promised, before.promised) < 0) this.#onFault('fell: promised');
    if (compareBallots(accepted, before.accepted?.ballot ?? ZERO_BALLOT) < 0) this.#onFault('fell: accepted');
    this.#write(encodeRegister(state));
  }

  /** The older id of a name never replaces the newer. */
  learn(name: StoreName, id: StoreId): void {
    const known = this.#known.get(name);
    if (!known || incarnationsOf(known) < incarnationsOf(id)) this.#known.set(name, id);
  }

  #knownId(question: Question['kind']): StoreIdLookup {
    if (this.#without.has('members-checked')) return () => undefined;
    if (this.#without.has('members-checked-early') && question !== 'accept') return () => undefined;
    return (name) => (name === this.name ? this.#id : this.#known.get(name));
  }

  answer(question: Question, wallMs: number): PaxosReply | undefined {
    if (this.isRecovering) return undefined;
    const knownId = this.#knownId(question.kind);
    const { state } = this;
    if (question.kind === 'query') return query(state, question, knownId, wallMs, this.#floor).reply;
    const step =
      question.kind === 'prepare'
        ? prepare(state, question, knownId, wallMs, this.#floor)
        : accept(state, question, knownId, this.#floor);
    if (step.changed) this.#save(step.state);
    return step.reply;
  }

  /** Saves what a pure step made of its state. */
  take(step: (state: RegisterState | undefined) => { readonly state: RegisterState; readonly changed: boolean }): void {
    if (this.isRecovering) return;
    const { state, changed } = step(this.state);
    if (changed) this.#save(state);
  }

  /** Takes the row of another replica that comes by a stream or a comparison. */
  merge(row: RegisterState): void {
    if (!this.#without.has('floor-for-rows') && isBelowFloor(this.#floor, this.state, row)) return;
    this.take((state) => mergeRespectingPromises(storedOrFloorState(this.#floor, state), row));
  }

  /** What this store would remove, and the replicas that must agree, as it knows them. */
  removal(names: readonly StoreName[]): GarbageCollector | undefined {
    const { state } = this;
    if (!state || this.isRecovering) return undefined;
    const tombstone = removableProposal(state);
    const isRemembered = tombstone?.value?.requests.some(({ hasIdempotencyKey }) => hasIdempotencyKey);
    if (!tombstone || (isRemembered && !this.#without.has('requests-remembered'))) return undefined;
    const members = names.flatMap((name): Member[] => {
      const id = name === this.name ? this.#id : this.#known.get(name);
      return id ? [{ name, id }] : [];
    });
    if (members.length < names.length) return undefined;
    return { by: this.#id, tombstone: tombstone.ballot, floor: floorNeededToRemove(state), members };
  }

  agrees({ tombstone, floor, members }: GarbageCollector): boolean {
    if (this.isRecovering) return false;
    const knownId = this.#knownId('accept');
    const isStale = members.some(({ name, id }) => (knownId(name) ?? id) !== id);
    if (isStale && !this.#without.has('replaced-stores-refused')) return false;
    if (!agreesToRemove(this.state, tombstone)) return false;
    if (this.#without.has('floor-raised-first')) return true;
    this.#floor = highestFloor([this.#floor, floor]);
    const promising = raisePromiseToFloor(this.state, floor);
    if (promising) this.#save(promising);
    return true;
  }

  /** Removes its own row once all have agreed. */
  remove({ by, tombstone }: GarbageCollector): boolean {
    const { state } = this;
    if (!state || this.#id !== by || !sameBallot(removableProposal(state)?.ballot, tombstone)) return false;
    this.#removeRow(state);
    return true;
  }

  /** A promise without a value is nothing but a floor. */
  removePromise(): void {
    const { state } = this;
    if (state && !state.accepted && !this.isRecovering) this.#removeRow(state);
  }

  #removeRow(state: RegisterState): void {
    if (!this.#without.has('floor-kept')) this.#floor = highestFloor([this.#floor, floorNeededToRemove(state)]);
    this.#write(undefined);
  }

  restart(): void {
    const { state } = this;
    if (!state || !this.#without.has('promise-kept')) return;
    this.#write(encodeRegister({ ...state, promised: state.accepted?.ballot ?? ZERO_BALLOT }));
  }

  wipe(): void {
    this.#incarnations += 1;
    this.#id = `${this.name}.${this.#incarnations}` as StoreId;
    this.#write(undefined);
    this.#floor = NO_FLOOR;
    this.#known.clear();
    this.#heard = new Set();
  }

  /** Takes in what one other holds; replies again once `required` of them have replied. */
  recoverFrom(other: ModelAcceptor, required: number): void {
    if (!this.#heard || other.isRecovering) return;
    other.learn(this.name, this.#id);
    for (const [name, id] of other.#known) if (name !== this.name) this.learn(name, id);
    this.learn(other.name, other.#id);
    const { state } = other;
    if (!this.#without.has('floor-taken-over')) this.#floor = highestFloor([this.#floor, other.#floor]);
    if (state) {
      const taken = this.#without.has('recovered-whole')
        ? mergeRespectingPromises(this.state, state)
        : mergeForRecovery(this.state, state);
      this.#save(this.#without.has('hearsay-told-apart') ? { ...taken.state, isHearsay: false } : taken.state);
    }
    this.#heard.add(other.name);
    if (this.#heard.size < (this.#without.has('recovered-from-enough') ? 1 : required)) return;
    this.#heard = undefined;
    // A promise without a value may be older than what the others have removed.
    const promising = raisePromiseToFloor(this.state, this.#floor);
    if (promising) this.#save(promising);
  }

  get text(): string {
    const { state } = this;
    const [promised, accepted] = [state?.promised, state?.accepted?.ballot].map((each) =>
      each ? ballotText(each) : '-',
    );
    return `${this.#id} promised ${promised} accepted ${accepted}${state?.isHearsay ? ' by hearsay' : ''}`;
  }
}

/** How many stores there were under the name, up to this one. */
export function incarnationsOf(id: StoreId): number {
  return Number(id.slice(id.lastIndexOf('.') + 1));
}
