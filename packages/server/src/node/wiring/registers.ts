import { AbsentRecords } from '../eventual/absent-records.ts';
import { RecordReads } from '../eventual/record-reads.ts';
import { definesStranded } from '../layout/stranded-namespaces.ts';
import type { NodeContext } from '../store/context.ts';
import { floorOf } from '../store/register-floors.ts';
import { ChosenFlags } from '../strong/registers/chosen/chosen-flags.ts';
import { ChosenNotices } from '../strong/registers/chosen/chosen-notices.ts';
import { PromptFlags } from '../strong/registers/chosen/prompt-flags.ts';
import { UnfinishedProposals } from '../strong/registers/chosen/unfinished-proposals.ts';
import { VisibleRegister } from '../strong/registers/chosen/visible-register.ts';
import { DurableAcceptor } from '../strong/registers/durable-acceptor.ts';
import { Guesses } from '../strong/registers/guesses.ts';
import { TracedReads } from '../strong/registers/intents/traced-reads.ts';
import { KnownStores } from '../strong/registers/known-stores.ts';
import { ConfirmedKeys } from '../strong/registers/leases/confirmed-keys.ts';
import { type Grantor, readersOf } from '../strong/registers/leases/grantor.ts';
import { Grants } from '../strong/registers/leases/grants.ts';
import { HeldLeases } from '../strong/registers/leases/held-leases.ts';
import { LeaseEnds } from '../strong/registers/leases/lease-ends.ts';
import { LeaseView } from '../strong/registers/leases/lease-view.ts';
import { LeasedReads } from '../strong/registers/leases/leased-reads.ts';
import { SharedGrants } from '../strong/registers/leases/shared-grants.ts';
import { LocalRequests } from '../strong/registers/local-requests.ts';
import { RegisterRequests } from '../strong/registers/register-requests.ts';
import { Registers } from '../strong/registers/registers.ts';
import { RelaxedReads } from '../strong/registers/relaxed-reads.ts';
import type { NodeOptions } from './node-options.ts';
import { connectTransactions } from './transactions.ts';

/** Builds the parts that read records of eventual namespaces, and those that run consensus and leases for strong namespaces. */
export function connectRegisters(context: NodeContext, { random }: NodeOptions) {
  const { store, peers, catalog, clock, log } = context;
  const absentRecords = new AbsentRecords(context);
  const recordReads = new RecordReads(context, absentRecords, (key, bytes) => view.ofBytes(key, bytes));
  const knownStores = new KnownStores(store, peers, (id, write) => {
    if (write) heldLeases.drop();
    return grants.meet(id, write);
  });
  const leaseView = new LeaseView(context, knownStores);
  const grants: Grantor = new (store.shared ? SharedGrants : Grants)(context, leaseView, random);
  const heldLeases = new HeldLeases(context, leaseView, random);
  const acceptor = new DurableAcceptor(
    context,
    knownStores,
    (key, register) => chosenFlags.withChosen(key, register),
    (key, value) => {
      const { isChanging, latest } = catalog.layout;
      return !isChanging || !latest?.running || !definesStranded(key, value, latest.running);
    },
    (key) => readersOf(grants, catalog, key),
  );
  const chosenFlags = new ChosenFlags(
    acceptor,
    clock,
    log,
    (key, ballot) => unfinished.forget(key, ballot),
    (key, ballot) => unfinished.note(key, ballot, true),
    (key) => promptFlags.onUnwritten(key),
  );
  const promptFlags = new PromptFlags(chosenFlags, acceptor, clock);
  const view = new VisibleRegister(chosenFlags, (key) => floorOf(store, key).round);
  const notices = new ChosenNotices(context, chosenFlags);
  const confirmed = new ConfirmedKeys(context, heldLeases);
  const leaseEnds = new LeaseEnds(context, grants);
  const registers = new Registers(context, acceptor, knownStores, notices, leaseEnds, confirmed, random);
  const unfinished = new UnfinishedProposals(context, registers, random, () => chosenFlags);
  const reads = new LeasedReads(context, { registers, acceptor, held: heldLeases, confirmed });
  const { intentProposer, decisions, statusCache } = registers;
  const tracedReads = new TracedReads(context, { reads, acceptor, intentProposer, decisions, statusCache });
  const intentParts = { intentProposer, decisions, statusCache, tracedReads, acceptor, unfinished };
  const { hotKeys, turns, ...transactions } = connectTransactions(context, { random }, intentParts);
  registers.onConflict = (key) => hotKeys.onLost(key, true);
  const localRequests = new LocalRequests(context, { registers, reads, tracedReads, acceptor, hotKeys, turns });
  const guesses = new Guesses(context, { localRequests, hotKeys, turns });
  const registerRequests = new RegisterRequests(context, localRequests, hotKeys, guesses);
  const relaxedReads = new RelaxedReads(context, chosenFlags, view, unfinished);
  return {
    knownStores,
    absentRecords,
    recordReads,
    acceptor,
    chosenFlags,
    promptFlags,
    view,
    notices,
    registers,
    unfinished,
    localRequests,
    guesses,
    registerRequests,
    relaxedReads,
    grants,
    heldLeases,
    tracedReads,
    ...transactions,
  };
}

export type RegisterParts = ReturnType<typeof connectRegisters>;
