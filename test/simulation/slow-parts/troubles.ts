import type { NodeName } from '@meridian/core/base/ids';
import { messageBytes } from '@meridian/core/protocol/message-bytes';
import type { Message } from '@meridian/core/protocol/messages';
import { encodeMessage } from '@meridian/core/protocol/wire';
import type { TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';

type Link = readonly [NodeName, NodeName];

/** The part that has trouble: a node, or some of its links. */
export interface Part {
  readonly node: NodeName;
  readonly links: readonly Link[];
}

/** Begins the trouble, and returns what ends it. */
export type Begin = (cluster: TestCluster, part: Part, random: SeededRandom) => () => unknown;

export interface Trouble {
  readonly about: string;
  readonly isOfLinks: boolean;
  /** Whether an operator would surely want to be told. */
  readonly isSevere: boolean;
  /** If set, the trouble has had no effect unless the run's log has this text. */
  readonly trace?: string;
  readonly begin: Begin;
  /** The requests without which it would not show. */
  readonly needs?: readonly string[];
}

/** Each draws a degree. */
export const TROUBLES: readonly ((random: SeededRandom) => Trouble)[] = [
  slowDisk,
  stutteringDisk,
  starvedProcessor,
  packetLoss,
  flappingLinks,
  droppedLargeMessages,
];

export const killNode: Begin = (cluster, { node }) => {
  cluster.crash(node);
  return () => cluster.start(node);
};

export const cutLinks: Begin = (cluster, { links }) => {
  for (const link of links) cluster.split(...link);
  return () => cluster.heal();
};

/** Each order of magnitude is equally likely. */
function between(random: SeededRandom, low: number, high: number): number {
  return Math.round(low * (high / low) ** random.share());
}

/** A trouble that comes and goes. */
function byTurns(begin: Begin, badMs: number, goodMs: number): Begin {
  return (cluster, part, random) => {
    let [isOver, end] = [false, (): unknown => undefined];
    const repeat = async (): Promise<void> => {
      while (!isOver) {
        end = begin(cluster, part, random);
        await cluster.time.sleep(badMs * random.between(0.8, 1.2));
        end();
        await cluster.time.sleep(goodMs * random.between(0.8, 1.2));
      }
    };
    void repeat();
    return () => {
      isOver = true;
      end();
    };
  };
}

/** A simulated sync takes about a millisecond. The trouble has ended when the last slow one has. */
function syncsOf(ms: number): Begin {
  return (cluster, { node }) => {
    const { disk } = cluster.member(node);
    disk.slowness = ms;
    return () => {
      disk.slowness = 1;
      return cluster.member(node).process?.store.setMetadataEntry('synced', '');
    };
  };
}

function slowDisk(random: SeededRandom): Trouble {
  const ms = between(random, 10, 10_000);
  return { about: `syncs of ${ms} ms`, isOfLinks: false, isSevere: ms >= 200, begin: syncsOf(ms), needs: ['put'] };
}

function stutteringDisk(random: SeededRandom): Trouble {
  const [ms, goodMs] = [between(random, 100, 1_000), between(random, 500, 4_000)];
  const about = `syncs of ${ms} ms, with ${goodMs} good ms between them`;
  return { about, isOfLinks: false, isSevere: ms >= 500, begin: byTurns(syncsOf(ms), 1_000, goodMs), needs: ['put'] };
}

/** As under a limit on CPU time. */
function starvedProcessor(random: SeededRandom): Trouble {
  const ms = between(random, 10, 4_000);
  const pause: Begin = (cluster, { node }) => {
    cluster.simulated.pause(cluster.member(node));
    return () => cluster.simulated.resume(cluster.member(node));
  };
  return { about: `pauses of ${ms} ms`, isOfLinks: false, isSevere: ms >= 500, begin: byTurns(pause, ms, ms / 10) };
}

/** Holds messages as TCP does: all that follow on the same connection wait too. */
function holding(
  { simulated: { network } }: TestCluster,
  { links }: Part,
  hold: (link: Link, message: Message) => Promise<void> | undefined,
): () => void {
  const last = new WeakMap<object, Record<string, Promise<void> | undefined>>();
  let isOver = false;
  network.heldUntil = (from, to, message, lane) => {
    if (!links.some((link) => link.includes(from) && link.includes(to))) return undefined;
    const lanes = last.get(network.link(from, to)) ?? {};
    last.set(network.link(from, to), lanes);
    lanes[lane] = Promise.all([lanes[lane], isOver ? undefined : hold([from, to], message)]).then(() => undefined);
    return lanes[lane];
  };
  return () => {
    isOver = true;
  };
}

/** TCP sends a lost packet again after a round trip and 200 ms, and doubles that time with each further loss. */
export function losePackets(share: number): Begin {
  return (cluster, part, random) =>
    holding(cluster, part, (link) => {
      let losses = 0;
      while (losses < 3 && random.chance(share)) losses += 1;
      const timeoutMs = 200 + 2 * cluster.simulated.network.delayMs(...link);
      return losses === 0 ? undefined : cluster.time.sleep((2 ** losses - 1) * timeoutMs);
    });
}

function packetLoss(random: SeededRandom): Trouble {
  const perMille = between(random, 1, 300);
  const begin = losePackets(perMille / 1_000);
  return { about: `${perMille / 10}% loss`, isOfLinks: true, isSevere: perMille >= 150, begin };
}

function flappingLinks(random: SeededRandom): Trouble {
  const [downMs, upMs] = [between(random, 200, 3_000), between(random, 500, 4_000)];
  const reset: Begin = (cluster, part) => {
    const heal = cutLinks(cluster, part, random);
    return () => {
      for (const link of part.links) cluster.simulated.network.breakConnection(...link);
      heal();
    };
  };
  const about = `links that are down for ${downMs} ms and up for ${upMs} ms`;
  return { about, isOfLinks: true, isSevere: true, begin: byTurns(reset, downMs, upMs) };
}

const STANDSTILL = 'a connection stands still at a large message';

/** A connection stands still at its first large message, until the transport replaces it. */
export function dropMessagesOver(bytes: number): (cluster: TestCluster, part: Part) => () => void {
  return (cluster, part) =>
    holding(cluster, part, (link, message) => {
      if (messageBytes(encodeMessage(message)) <= bytes) return undefined;
      const { log, network } = cluster.simulated;
      log.push(`${Math.round(cluster.time.nowMs)} ${STANDSTILL}`);
      const connection = network.link(...link);
      return cluster.time.sleep(3_000).then(() => {
        if (network.link(...link) === connection) network.breakConnection(...link);
      });
    });
}

/** Large values cross between regions in fragments of 8 KiB at first. A link that lets those pass would drop nothing. */
export const PASSING_BYTES_MAX = 8_000;

function droppedLargeMessages(random: SeededRandom): Trouble {
  const bytes = between(random, 600, PASSING_BYTES_MAX);
  return {
    about: `links that drop messages over ${bytes} bytes`,
    isOfLinks: true,
    isSevere: true,
    // Large values need not cross the link between two replicas of which neither decides.
    trace: STANDSTILL,
    begin: dropMessagesOver(bytes),
    needs: ['large put'],
  };
}
