import type { NodeName } from '@meridian/core/base/ids';
import type { PeerLink } from './peer-link.ts';
import type { Trial } from './trial.ts';

/** A connection that answers nothing for so many looks puts its way in doubt. */
const STUCK_LOOKS = 2;
/** The doubt lasts for so many looks after the last reason for it. Two connections that break within that time are a reason too. */
const DOUBT_LOOKS = 20;
/** A relay takes over once it has delivered in so many looks in which the present way has not. A slow peer is slow on both. */
const LEAD_LOOKS = 4;
/** For how many looks the direct link must deliver before traffic returns. It grows each time that the link has worked in between. */
const STABLE_LOOKS = { min: 4, factor: 4, max: 64 };
const SOON_LOOKS = 60;
/** A bulk connection that is stuck for so many looks is replaced as soon as its way delivers. */
const REPLACE_LOOKS = 8;

/** The node that carries a connection, or `undefined` for the direct link. */
type Via = NodeName | undefined;

export interface WayChoiceParts {
  /** The nodes that may carry a connection to the peer, the best first. */
  relays(): readonly NodeName[];
  newTrial(via: Via): Trial;
}

/**
 * Chooses the way to one peer by what it delivers. A handshake proves little: it also succeeds on a link that drops large packets, loses
 * a third of all, or is up for a moment. A connection that is stuck proves little too, because the link may be full or the peer busy. So
 * it only starts trials of the present way and of a relay, and these decide.
 */
export class WayChoice {
  readonly #parts: WayChoiceParts;
  readonly #trials = new Map<Via, Trial>();
  #looks = 0;
  #link: PeerLink | undefined;
  #via: Via;
  #echoes: number | undefined;
  #bulkStuckLooks = 0;
  #doubtUntil = 0;
  #brokeAt = Number.NEGATIVE_INFINITY;
  #returnedAt = Number.NEGATIVE_INFINITY;
  #stableLooks = STABLE_LOOKS.min;
  #relaysTried = 0;
  #lead = 0;
  /** The failures of the present way's trial: all, and those since it last delivered during which the peer was heard. */
  readonly #failures = { all: 0, whileHeard: 0 };

  constructor(parts: WayChoiceParts) {
    this.#parts = parts;
  }

  /** Whether the peer is heard, but the present way fails its trial again and again. */
  get isFailing(): boolean {
    return this.#failures.whileHeard > 1;
  }

  /** Returns the way on which a new connection should replace the present one, if any. */
  look(link: PeerLink | undefined, mainStuckLooks: number): { readonly via: Via } | undefined {
    this.#looks += 1;
    if (link !== this.#link) this.#onChange(link);
    if (link) this.#watch(link, mainStuckLooks);
    const isInDoubt = this.#looks < this.#doubtUntil;
    const relays = isInDoubt ? this.#parts.relays().filter((relay) => relay !== this.#via) : [];
    const relay = relays[this.#relaysTried % relays.length];
    this.#runTrials(isInDoubt ? [undefined, this.#via, relay] : link?.via ? [undefined] : []);
    const present = this.#trials.get(this.#via);
    const delivers = !present || present.goodLooks >= STABLE_LOOKS.min;
    if (delivers) this.#failures.whileHeard = 0;
    else if (link && mainStuckLooks < STUCK_LOOKS && present.failures > this.#failures.all) this.#failures.whileHeard++;
    this.#failures.all = present?.failures ?? 0;
    const directLooks = this.#trials.get(undefined)?.goodLooks ?? 0;
    if (link?.via && directLooks >= (delivers ? this.#stableLooks : STABLE_LOOKS.min)) return { via: undefined };
    if (this.#isAhead(relay && this.#trials.get(relay), present)) return { via: relay };
    return delivers && this.#bulkStuckLooks >= REPLACE_LOOKS ? { via: this.#via } : undefined;
  }

  stop(): void {
    this.#runTrials([]);
  }

  #onChange(link: PeerLink | undefined): void {
    const former = this.#link;
    this.#link = link;
    this.#bulkStuckLooks = 0;
    if (former) {
      if (this.#looks - this.#brokeAt < DOUBT_LOOKS) this.#doubtUntil = this.#looks + DOUBT_LOOKS;
      this.#brokeAt = this.#looks;
    }
    if (!link || link.via === this.#via) return;
    const { min, factor, max } = STABLE_LOOKS;
    if (!link.via) this.#returnedAt = this.#looks;
    else if (!this.#via && this.#looks - this.#returnedAt < SOON_LOOKS)
      this.#stableLooks = Math.min(max, factor * this.#stableLooks);
    else if (!this.#via) this.#stableLooks = this.#trials.get(undefined)?.hasDelivered ? factor * min : min;
    this.#via = link.via;
    this.#doubtUntil = 0;
  }

  /** It asks at every look, even while answers are missing. So they keep coming through a queue of any length, as long as that moves. */
  #watch({ bulk }: PeerLink, mainStuckLooks: number): void {
    this.#bulkStuckLooks = bulk && bulk.echoes === this.#echoes ? this.#bulkStuckLooks + 1 : 0;
    this.#echoes = bulk?.echoes;
    bulk?.askForEcho();
    if (Math.max(mainStuckLooks, this.#bulkStuckLooks) >= STUCK_LOOKS) this.#doubtUntil = this.#looks + DOUBT_LOOKS;
  }

  #runTrials(ways: readonly Via[]): void {
    for (const via of ways) if (!this.#trials.has(via)) this.#trials.set(via, this.#parts.newTrial(via));
    for (const [via, trial] of this.#trials) {
      if (ways.includes(via)) trial.look();
      else {
        trial.stop();
        this.#trials.delete(via);
      }
    }
  }

  #isAhead(relayed: Trial | undefined, present: Trial | undefined): boolean {
    if (relayed?.failures) this.#relaysTried += 1;
    if (!relayed?.goodLooks) this.#lead = 0;
    else if (present?.goodLooks === 0 || (present?.isWaiting && !relayed.isWaiting)) this.#lead += 1;
    return this.#lead >= LEAD_LOOKS;
  }
}
