import { type NodeName, namespaceIdOf, type RecordKey, type StoreName } from '@meridian/core/base/ids';
import { LAYOUT_DEFINITION_NAME, type LayoutDefinition } from '@meridian/core/cluster/definitions/layout-definition';
import { CATALOG_NAMESPACE, definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import { majoritySize } from '@meridian/core/cluster/placement/by-distance';
import { voterNamesOf } from '@meridian/core/cluster/placement/voters';
import { decodeRegister, isRegisterBytes, registerAbsentFromMs } from '@meridian/core/consensus/codec/register-codec';
import { decodeQuestions } from '@meridian/core/consensus/codec/register-question-codec';
import { decodeReplies } from '@meridian/core/consensus/codec/register-reply-codec';
import { CHANGES_PER_PROPOSAL_MAX } from '@meridian/core/consensus/paxos/applied-requests';
import {
  type Ballot,
  ballotText,
  compareBallots,
  higherBallot,
  ZERO_BALLOT,
} from '@meridian/core/consensus/paxos/ballot';
import { type Floor, floorBallot } from '@meridian/core/consensus/paxos/floor';
import type { PaxosReply } from '@meridian/core/consensus/paxos/messages';
import {
  type AppliedRequest,
  EMPTY_REGISTER,
  type Proposal,
  type RegisterState,
  type RegisterValue,
} from '@meridian/core/consensus/paxos/register';
import type { Call } from '@meridian/core/protocol/calls';
import type { Message } from '@meridian/core/protocol/messages';
import { carries } from '@meridian/core/protocol/messages.testing';
import { decodeResult } from '@meridian/core/protocol/wire';
import { readFloorForKey } from '@meridian/server/node/store/metadata/register-floors';
import { InvariantBroken } from '../../cluster/invariant-broken.ts';
import { isWhole, type Member } from '../../cluster/member.ts';
import { isFollowed } from '../../cluster/targets.ts';
import { SimulatedServer } from '../../ports/simulated-database.ts';

interface Known {
  readonly text: string;
  readonly value: RegisterValue | null;
  readonly ballot: Ballot;
  /** Names of the stores that have ever had it accepted on disk. */
  readonly acceptors: Set<StoreName>;
  isChosen: boolean;
}

interface KnownRegister {
  readonly byBallot: Map<string, Known>;
  readonly chosen: Map<number, Known>;
  highest: Known | undefined;
  /** The highest version that any store has removed. */
  removedUpTo: number;
}

/** The highest ballots that one disk has reported for one register. */
interface Heights {
  readonly promised: Ballot;
  readonly accepted: Ballot;
  readonly committed: Ballot;
}

const LAYOUT_KEY = definitionKey(LAYOUT_DEFINITION_NAME);
const decoder = new TextDecoder();

/**
 * Checks registers by the definition of Paxos: a ballot has one value, and a value is chosen once a majority has had it on disk.
 * The numbers of invariants are those of docs/internals/testing.md.
 */
export class RegisterOracle {
  readonly #registers = new Map<RecordKey, KnownRegister>();
  readonly #heights = new WeakMap<object, Map<RecordKey, Heights>>();
  readonly #asked = new Map<string, Call<'register'>>();
  /** The holders of a key. Set once the cluster exists. */
  holdersOf: (key: RecordKey) => readonly Member[] = () => [];
  /** The holders by each layout that may be in force. */
  holdersByLayout: (key: RecordKey) => readonly (readonly Member[])[] = (key) => [this.holdersOf(key)];
  /** Asked when a tombstone is removed while a replica has an older value. Nobody waits for a retired store. */
  mayRemoveEarly: () => boolean = () => false;

  /** The disk was lost, or its database lost commits, so its ballots may be lower from then on. */
  onLost({ disk }: Member): void {
    this.#heights.delete(disk);
  }

  /** The store has deleted the register because it is no replica any more. Or it is one again, and removed a value that clients had deleted. */
  onForgotten({ disk }: Member, key: RecordKey, held: Uint8Array | undefined): void {
    this.#heights.get(disk)?.delete(key);
    const value = held && isRegisterBytes(held) ? decodeRegister(held).accepted?.value : undefined;
    if (!value || value.body) return;
    const register = this.#register(key);
    register.removedUpTo = Math.max(register.removedUpTo, value.version);
  }

  /** Whether these stores are a majority by every layout in force, or by one of them. */
  #isMajority(key: RecordKey, stores: ReadonlySet<StoreName>, by: 'every' | 'some'): boolean {
    return this.#votersByLayout(key)[by](
      (voters) => voters.filter((name) => stores.has(name)).length >= majoritySize(voters.length),
    );
  }

  /** All holders of a key vote on it, except that the last chosen layout may name stores that do not vote on the metadata. */
  #votersByLayout(key: RecordKey): readonly (readonly StoreName[])[] {
    const isMetadata = namespaceIdOf(key) === CATALOG_NAMESPACE;
    const body = isMetadata && bodyOf(this.#registers.get(LAYOUT_KEY)?.highest?.value ?? null);
    const running = body ? (JSON.parse(body) as LayoutDefinition).running : undefined;
    if (!running) return this.holdersByLayout(key).map((holders) => holders.map(({ storeName }) => storeName));
    return (running.phase === 'stable' ? [running.after] : [running.before, running.after]).map(voterNamesOf);
  }

  onDurable(member: Member, key: RecordKey, state: RegisterState): void {
    this.#checkHeights(member, key, state);
    const register = this.#register(key);
    const { accepted, committed, isHearsay } = state;
    if (accepted) this.#witness(register, key, accepted, isHearsay ? undefined : member.storeName);
    if (!committed) return;
    const known = this.#witness(register, key, committed, undefined);
    if (!this.#isChosen(register, key, known))
      throw new InvariantBroken(
        3,
        `${member.name} treats ${ballotText(committed.ballot)} of ${key} (${known.text}) as chosen; accepted by ${[...known.acceptors].join(', ')}`,
      );
  }

  /** A store says that it is chosen. */
  #isChosen(register: KnownRegister, key: RecordKey, known: Known): boolean {
    if (!known.isChosen) this.#lookAtDisks(register, key);
    // While the layout changes, some phases need a majority of one layout only.
    if (!known.isChosen && this.#isMajority(key, known.acceptors, 'some')) this.#choose(register, key, known);
    return known.isChosen;
  }

  /** Only tombstones that are chosen may go. A store that is being bootstrapped may also remove what the others do not have. */
  onRemoved(member: Member, key: RecordKey, { promised, accepted }: RegisterState): void {
    const heights = this.#heights.get(member.disk);
    if (!isWhole(member)) {
      heights?.delete(key);
      return;
    }
    heights?.set(key, { promised, accepted: ZERO_BALLOT, committed: ZERO_BALLOT });
    const register = this.#register(key);
    if (!accepted) return;
    const known = register.byBallot.get(ballotText(accepted.ballot));
    if (!known || !this.#isChosen(register, key, known) || accepted.value?.body)
      throw new InvariantBroken(1, `${member.name} removes ${textOf(accepted.value)} of ${key}`);
    this.#checkAgreement(member, key, accepted.ballot);
    register.removedUpTo = Math.max(register.removedUpTo, accepted.value?.version ?? 0);
  }

  /** No replica has an older value than the tombstone that is removed. */
  #checkAgreement(member: Member, key: RecordKey, tombstone: Ballot): void {
    for (const holder of this.holdersOf(key)) {
      const bytes = holder.disk.durableRecord(key);
      const held = bytes && isRegisterBytes(bytes) ? decodeRegister(bytes).accepted : undefined;
      if (held && compareBallots(held.ballot, tombstone) < 0 && isWhole(holder) && !this.mayRemoveEarly())
        throw new InvariantBroken(
          1,
          `${member.name} removes the tombstone ${ballotText(tombstone)} of ${key}, while ${holder.name} has ${proposalText(held)}`,
        );
    }
  }

  /** Deleted and expired registers that are still held. Without those that remember a client's request. */
  deadRows(wallMs: number): readonly string[] {
    return [...this.#registers.keys()].flatMap((key) => {
      if (namespaceIdOf(key) === CATALOG_NAMESPACE) return [];
      return this.holdersOf(key).flatMap(({ disk, name }) => {
        const bytes = disk.durableRecord(key);
        if (!bytes || !isRegisterBytes(bytes)) return [];
        const { accepted } = decodeRegister(bytes);
        const isKept = accepted?.value?.requests.some(({ hasIdempotencyKey }) => hasIdempotencyKey);
        const isDead = (registerAbsentFromMs(bytes) ?? Number.POSITIVE_INFINITY) <= wallMs;
        return isDead && !isKept ? [`${key} at ${name}: ${proposalText(accepted)}`] : [];
      });
    });
  }

  /** The value that was chosen as this version. If none is known yet, the client's result proves one that fits `isTold`. */
  #chosenAs(key: RecordKey, version: number, isTold: (value: RegisterValue) => boolean): Known | undefined {
    const register = this.#register(key);
    if (!register.chosen.has(version)) this.#lookAtDisks(register, key);
    if (register.chosen.has(version)) return register.chosen.get(version);
    // A client was told, so it was chosen by the layout in force. Another value may have a majority by the other layout. It was not chosen,
    // or the later ballot would have it too.
    const possible = [...register.byBallot.values()].filter(
      ({ isChosen, value, acceptors }) =>
        !isChosen && value && isTold(value) && this.#isMajority(key, acceptors, 'some'),
    );
    const latest = possible.sort((one, other) => compareBallots(other.ballot, one.ballot))[0];
    if (latest) this.#choose(register, key, latest);
    return register.chosen.get(version);
  }

  /** Reads the disks. Of a shared store, others may read a write before the node that made it learns that it succeeded. */
  #lookAtDisks(register: KnownRegister, key: RecordKey): void {
    for (const { disk, storeName } of this.holdersOf(key)) {
      const bytes = disk.durableRecord(key);
      if (!bytes || !isRegisterBytes(bytes)) continue;
      const { accepted, isHearsay } = decodeRegister(bytes);
      if (accepted) this.#witness(register, key, accepted, isHearsay ? undefined : storeName);
    }
  }

  #register(key: RecordKey): KnownRegister {
    let register = this.#registers.get(key);
    if (!register) {
      register = { byBallot: new Map(), chosen: new Map(), highest: undefined, removedUpTo: 0 };
      this.#registers.set(key, register);
    }
    return register;
  }

  #checkHeights({ disk, name }: Member, key: RecordKey, { promised, accepted, committed }: RegisterState): void {
    let heights = this.#heights.get(disk);
    if (!heights) {
      heights = new Map();
      this.#heights.set(disk, heights);
    }
    const now = {
      promised,
      accepted: accepted?.ballot ?? ZERO_BALLOT,
      committed: committed?.ballot ?? ZERO_BALLOT,
    };
    const before = heights.get(key);
    if (before && disk instanceof SimulatedServer && isPast(now, disk.durableRecord(key))) return;
    for (const what of ['promised', 'accepted', 'committed'] as const) {
      if (before && compareBallots(now[what], before[what]) < 0)
        throw new InvariantBroken(
          4,
          `${name} has ${ballotText(now[what])} as ${what} of ${key}; it had ${ballotText(before[what])}`,
        );
    }
    heights.set(key, now);
  }

  #witness(register: KnownRegister, key: RecordKey, { ballot, value }: Proposal, by: StoreName | undefined): Known {
    const name = ballotText(ballot);
    const text = textOf(value);
    let known = register.byBallot.get(name);
    if (!known) {
      known = { text, value, ballot, acceptors: new Set(), isChosen: false };
      register.byBallot.set(name, known);
    }
    if (known.text !== text)
      throw new InvariantBroken(4, `ballot ${name} of ${key} stands for two values: ${known.text} and ${text}`);
    if (by === undefined || known.acceptors.has(by)) return known;
    known.acceptors.add(by);
    if (!known.isChosen && this.#isMajority(key, known.acceptors, 'every')) this.#choose(register, key, known);
    return known;
  }

  #choose(register: KnownRegister, key: RecordKey, known: Known): void {
    known.isChosen = true;
    const version = known.value?.version ?? 0;
    for (const other of register.chosen.values()) {
      const order = compareBallots(known.ballot, other.ballot);
      const otherVersion = other.value?.version ?? 0;
      if (otherVersion === version && other.text !== known.text)
        throw new InvariantBroken(
          3,
          `two values of ${key} were chosen as version ${version}: ${other.text}, ${known.text}`,
        );
      if (order * (version - otherVersion) < 0)
        throw new InvariantBroken(
          3,
          `${key} went back: ${other.text} was chosen by ${ballotText(other.ballot)}, and ${known.text} by ${ballotText(known.ballot)}`,
        );
      // Clients write each value once. Definitions repeat, when a namespace is restored.
      const isUnique = known.value?.body && namespaceIdOf(key) !== CATALOG_NAMESPACE;
      const isTwice = isUnique && other.value?.body && otherVersion !== version;
      if (isTwice && bodyOf(known.value) === bodyOf(other.value))
        throw new InvariantBroken(3, `a change of ${key} was applied twice: as ${other.text}, and as ${known.text}`);
    }
    if (!register.chosen.has(version)) register.chosen.set(version, known);
    if (!register.highest || compareBallots(known.ballot, register.highest.ballot) > 0) register.highest = known;
  }

  /** A value that is shown was chosen (invariant 3), and is durable on a majority (invariant 8). */
  checkShown(key: RecordKey, version: number, body: string | undefined, what: string): void {
    if (version === 0) return;
    const chosen = this.#chosenAs(key, version, (value) => value.version === version);
    if (!chosen)
      throw new InvariantBroken(
        3,
        `${what} showed version ${version} of ${key}, which was never chosen; ${this.#proposalsOf(key, version)}`,
      );
    if (body !== undefined && bodyOf(chosen.value) !== body)
      throw new InvariantBroken(3, `${what} showed version ${version} of ${key} as ${body}; chosen was ${chosen.text}`);
    this.#checkDurable(key, version, what);
  }

  /** An acknowledged change was chosen, or a chosen value is based on it and lists its request. */
  checkAcknowledged(key: RecordKey, version: number, body: string | undefined, what: string): void {
    const isItself = (value: RegisterValue) => value.version === version && bodyOf(value) === body;
    // The changes of one proposal that have no idempotency key are listed together, under the version of the last.
    const covers = ({ version: last, hasIdempotencyKey }: AppliedRequest) =>
      last >= version && last - version < (hasIdempotencyKey ? 1 : CHANGES_PER_PROPOSAL_MAX);
    const listsIt = (value: RegisterValue | null) => !!value?.requests.some(covers);
    const isWithin = () => [...this.#register(key).chosen.values()].some(({ value }) => listsIt(value));
    // Other proposals come last, because they may have a majority only by the layout that is not in force.
    let chosen = this.#chosenAs(key, version, isItself);
    if (!chosen && !isWithin())
      chosen = this.#chosenAs(key, version, (value) => value.version === version || listsIt(value));
    if (chosen ? body !== undefined && bodyOf(chosen.value) !== body : !isWithin())
      throw new InvariantBroken(
        3,
        `${what} was acknowledged as version ${version} of ${key}, ${body ?? 'a tombstone'}; chosen was ${chosen?.text ?? 'none'}; ${this.#proposalsOf(key, version)}`,
      );
    this.#checkDurable(key, version, what);
  }

  #checkDurable(key: RecordKey, version: number, what: string): void {
    if (version <= this.#register(key).removedUpTo) return;
    const holders = this.holdersOf(key);
    const durable = holders.filter(({ disk }) => {
      const bytes = disk.durableRecord(key);
      const accepted = bytes && isRegisterBytes(bytes) ? decodeRegister(bytes).accepted : undefined;
      return (accepted?.value?.version ?? 0) >= version;
    });
    // A lost store that is being bootstrapped again may lack it.
    const lost = holders.filter((holder) => !durable.includes(holder) && !isWhole(holder)).length;
    const least = Math.min(...this.#votersByLayout(key).map(({ length }) => majoritySize(length)));
    if (durable.length + lost < least)
      throw new InvariantBroken(
        8,
        `${what} showed version ${version} of ${key}, which is durable only on ${durable.map(({ name }) => name).join(', ')}`,
      );
  }

  #proposalsOf(key: RecordKey, version: number): string {
    const known = [...(this.#registers.get(key)?.byBallot.values() ?? [])].filter(
      ({ value }) => value?.version === version,
    );
    return known
      .map(({ ballot, text, acceptors }) => `${ballotText(ballot)}: ${text} on ${[...acceptors].join(', ')}`)
      .join('; ');
  }

  /** A database can fail over between a commit and its response. That response was true, but the disk no longer shows it. */
  onWipe(): void {
    this.#asked.clear();
  }

  /** Invariant 8 for replicas: a promise or acceptance is on disk before the reply is sent. */
  inspect(from: Member, to: NodeName, message: Message): void {
    if (carries(message, 'register')) {
      // An accept that travels as a delta cannot be read without its base.
      if (message.call.knownValues?.some(({ isDelta }) => isDelta)) return;
      this.#asked.set(`${from.name} ${message.id}`, message.call);
      return;
    }
    if (message.kind !== 'response' || message.failure !== null) return;
    const asked = this.#asked.get(`${to} ${message.id}`);
    this.#asked.delete(`${to} ${message.id}`);
    if (!asked) return;
    const result = decodeResult('register', message.result);
    // `lossy-calls` sends replies late. One from a disk that was lost meanwhile says nothing about the new disk.
    if (from.process && result.storeId !== from.process.store.id) return;
    const { keys, questions } = asked;
    const replies = decodeReplies(result.replies, decodeQuestions(questions, keys.length));
    keys.forEach((key, at) => {
      const reply = replies[at];
      if (reply && isFollowed(key)) this.#checkReply(from, key, reply);
    });
  }

  #checkReply(from: Member, key: RecordKey, reply: PaxosReply): void {
    const bytes = from.disk.durableRecord(key);
    const row = bytes && isRegisterBytes(bytes) ? decodeRegister(bytes) : undefined;
    const floor = floorBallot(floorAt(from, key));
    // The row may have been removed since it was read.
    const onDisk = row?.accepted
      ? { promised: row.promised, accepted: row.accepted.ballot }
      : { promised: higherBallot(row?.promised ?? ZERO_BALLOT, floor), accepted: floor };
    const told = { promised: ZERO_BALLOT, accepted: ZERO_BALLOT };
    if (reply.kind === 'promised') told.promised = reply.ballot;
    else if (reply.kind === 'held' || reply.kind === 'accepted') told.promised = reply.promised;
    if (reply.kind === 'accepted') told.accepted = reply.ballot;
    else if (reply.kind === 'promised' || reply.kind === 'held') told.accepted = reply.accepted?.ballot ?? ZERO_BALLOT;
    for (const what of ['promised', 'accepted'] as const) {
      if (compareBallots(onDisk[what], told[what]) < 0)
        throw new InvariantBroken(
          8,
          `${from.name} says that it has ${what} ${ballotText(told[what])} of ${key}, and has ${ballotText(onDisk[what])} on disk`,
        );
    }
  }

  /** Invariants 1 and 2 for registers on a quiet cluster: every replica knows the last chosen value. Describes the first that does not. */
  disagreement(): string | undefined {
    for (const [key, { highest }] of this.#registers) {
      if (!highest) continue;
      for (const member of this.holdersOf(key)) {
        const bytes = member.disk.durableRecord(key);
        const { accepted, committed } = bytes && isRegisterBytes(bytes) ? decodeRegister(bytes) : EMPTY_REGISTER;
        if (textOf(committed?.value ?? null) === highest.text) continue;
        // It was removed, or is not needed there: a key without a row counts as deleted too.
        const isRemovable = !accepted && !highest.value?.body;
        if (isRemovable && highest.ballot.round <= floorAt(member, key).round) continue;
        return `${key} is ${highest.text} by ${ballotText(highest.ballot)}; ${member.name} knows ${proposalText(committed)}, has accepted ${proposalText(accepted)}`;
      }
    }
    return undefined;
  }
}

function floorAt({ disk }: Member, key: RecordKey): Floor {
  return readFloorForKey({ metadataEntry: (name) => disk.durableNote(name) }, key);
}

function proposalText(proposal: Proposal | undefined): string {
  return proposal ? `${textOf(proposal.value)} by ${ballotText(proposal.ballot)}` : 'nothing';
}

function bodyOf(value: RegisterValue | null): string | undefined {
  return value?.body ? decoder.decode(value.body) : undefined;
}

function textOf(value: RegisterValue | null): string {
  if (!value) return 'nothing';
  return `v${value.version} ${bodyOf(value) ?? '(deleted)'} at ${value.timeMs}`;
}

/** Whether the store has gone further than these ballots: a node that was paused reports late what it wrote to a shared store. */
function isPast(told: Heights, durable: Uint8Array | undefined): boolean {
  if (durable === undefined) return false;
  const { promised, accepted, committed } = decodeRegister(durable);
  const orders = [
    compareBallots(promised, told.promised),
    compareBallots(accepted?.ballot ?? ZERO_BALLOT, told.accepted),
    compareBallots(committed?.ballot ?? ZERO_BALLOT, told.committed),
  ];
  return orders.every((order) => order >= 0) && orders.some((order) => order > 0);
}
