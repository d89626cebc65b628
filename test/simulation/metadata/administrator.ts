import { MeridianError } from '@meridian/core/base/errors';
import type { AccessRules } from '@meridian/core/cluster/access/access-rules';
import { optionsOf } from '@meridian/server/node/cluster.testing';
import type { Service } from '@meridian/server/node/service/service';
import { insist } from '../changes/application.ts';
import type { Operator } from '../changes/operator.ts';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';

const WRITES_SURVIVE = 1;
const DELETES_STAY = 6;
/** A process that crashes never responds. */
const SILENCE_MS = 6_000;
const NAMESPACES_MAX = 6;

export const WITH_TOKENS: AccessRules = { mode: 'enforce', tokens: [], roles: new Map(), anonymous: [] };

interface Token {
  readonly id: string;
  readonly secret: string;
  /** `doubtful`: a revocation was sent, but not acknowledged. */
  state: 'live' | 'doubtful' | 'revoked';
}

/**
 * Creates and revokes tokens and creates namespaces, at any node and under any fault. All tokens are in one register, so a change that
 * is based on an old value undoes an acknowledged one, which the next call or check then shows.
 */
export class Administrator {
  acknowledged = 0;
  readonly #operator: Operator;
  readonly #random: SeededRandom;
  readonly #tokens: Token[] = [];
  readonly #busy = new Set<Token>();
  readonly #namespaces = new Set<string>();
  #names = 0;

  constructor(operator: Operator) {
    this.#operator = operator;
    this.#random = operator.random.fork();
  }

  /** Keeps calling, three calls at a time, until `work` is done. */
  async during(work: () => Promise<void>): Promise<void> {
    let isOver = false;
    const keepCalling = async (): Promise<void> => {
      while (!isOver) {
        await Promise.race([this.#call().catch(ifRejected), this.#operator.wait(SILENCE_MS)]);
        await this.#operator.wait(this.#random.between(0, 2_000));
      }
    };
    const working = work().finally(() => (isOver = true));
    await Promise.all([working, keepCalling(), keepCalling(), keepCalling()]);
  }

  /** For a cluster that has a majority of its voters. */
  async insistOnRevocation(node?: string): Promise<Token> {
    const { cluster } = this.#operator;
    const service = (): Service => (node === undefined ? this.#operator.node : cluster.node(node)).service;
    const token = await insist(cluster, 'creating a token', () => this.#create(service()));
    await insist(cluster, 'revoking a token', () => this.#revoke(service(), token));
    return token;
  }

  /** Checks what these nodes know by themselves. No call may be running. */
  check(nodes: readonly string[]): void {
    for (const name of nodes) {
      const { access, service } = this.#operator.cluster.node(name);
      for (const { id, secret, state } of this.#tokens) {
        const isAccepted = 'service' in access.identify(`Bearer ${secret}`);
        if (state === 'revoked' && isAccepted)
          throw new InvariantBroken(DELETES_STAY, `${name} accepts the revoked token ${id}`);
        if (state === 'live' && !isAccepted) throw new InvariantBroken(WRITES_SURVIVE, `${name} lacks the token ${id}`);
      }
      const known = service.namespaces.all().map((namespace) => namespace.name);
      const lost = [...this.#namespaces].filter((namespace) => !known.includes(namespace));
      if (lost.length > 0) throw new InvariantBroken(WRITES_SURVIVE, `${name} lacks the namespaces ${lost.join()}`);
    }
  }

  async #call(): Promise<unknown> {
    const { alive } = this.#operator.cluster.simulated;
    if (alive.length === 0) return;
    const { service } = this.#random.pick(alive).process!.node;
    const wanted = this.#random.pick(['live', 'live', 'doubtful', 'revoked', undefined, undefined]);
    const token = this.#tokens.findLast((one) => one.state === wanted && !this.#busy.has(one));
    if (token) return this.#revoke(service, token);
    return this.#random.chance(0.1) ? this.#createNamespace(service) : this.#create(service);
  }

  async #create({ access }: Service): Promise<Token> {
    const created = await access.createToken(`token-${++this.#names}`, ['reader'], null, optionsOf());
    const token: Token = { id: created.token.id, secret: created.secret, state: 'live' };
    this.#tokens.push(token);
    this.acknowledged += 1;
    return token;
  }

  async #revoke({ access }: Service, token: Token): Promise<void> {
    const before = token.state;
    if (before === 'live') token.state = 'doubtful';
    this.#busy.add(token);
    const existed = await access
      .revokeToken(token.id, optionsOf())
      .then(
        () => true,
        (error: MeridianError) => (error.code === 'TOKEN_NOT_FOUND' ? false : Promise.reject(error)),
      )
      .finally(() => this.#busy.delete(token));
    if (before === 'live' && !existed) throw new InvariantBroken(WRITES_SURVIVE, `the token ${token.id} is lost`);
    if (before === 'revoked' && existed) throw new InvariantBroken(DELETES_STAY, `the token ${token.id} came back`);
    token.state = 'revoked';
    this.acknowledged += 1;
  }

  async #createNamespace({ namespaces }: Service): Promise<void> {
    const name = `created-${this.#random.below(NAMESPACES_MAX)}`;
    await namespaces.create(name, {}, optionsOf());
    if (this.#namespaces.has(name)) throw new InvariantBroken(WRITES_SURVIVE, `${name} was created twice`);
    this.#namespaces.add(name);
    this.acknowledged += 1;
  }
}

function ifRejected(error: unknown): void {
  if (!(error instanceof MeridianError)) throw error;
}
