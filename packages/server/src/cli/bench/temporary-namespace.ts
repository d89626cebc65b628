import { randomBytes } from 'node:crypto';
import { MeridianRequestError } from '@meridian/client/api/errors';
import type { NamespaceInfo, NamespaceSettings } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import { pause } from '@meridian/client/runtime/timers';
import { withRetries } from '../../bulk/retry-policy.ts';
import { findNamespace } from '../connection/client.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { errorLine } from '../failure-text.ts';

const PREFIX = 'bench-';
const REMOVAL_ATTEMPTS = 4;

/**
 * The temporary namespace of one run. The user cannot choose its name, so a run can never write to another namespace, or drop one. The name
 * has 64 random bits, so nobody else will create it between the check that it is unused and its creation.
 */
export class TemporaryNamespace {
  readonly name = `${PREFIX}${randomBytes(8).toString('hex')}`;
  readonly #clients: readonly [MeridianClient, ...MeridianClient[]];
  #mayExist = false;

  constructor(clients: readonly [MeridianClient, ...MeridianClient[]]) {
    this.#clients = clients;
  }

  get mayExist(): boolean {
    return this.#mayExist;
  }

  get removalAdvice(): string {
    return `Remove it with: meridian namespace drop ${this.name} --purge --endpoint ${this.#clients[0].endpoint}`;
  }

  async create(settings: NamespaceSettings): Promise<NamespaceInfo> {
    const [client] = this.#clients;
    if (await findNamespace(client, this.name))
      throw new CommandFailure(
        EXIT.conflict,
        `The benchmark's temporary namespace ${this.name} exists already. Run the command again, which picks another name.`,
      );
    this.#mayExist = true;
    try {
      return await client.putNamespace(this.name, settings);
    } catch (error) {
      // Only a 4xx response proves that the namespace was not created. After any other failure, it may exist.
      if (error instanceof MeridianRequestError && error.status < 500) this.#mayExist = false;
      throw error;
    }
  }

  /**
   * Drops the namespace and purges its data. Each retry goes to the next endpoint.
   * @throws CommandFailure that tells the user how to remove the namespace by hand
   */
  async remove(): Promise<void> {
    let attempts = 0;
    const drop = () =>
      (this.#clients[attempts++ % this.#clients.length] as MeridianClient).dropNamespace(this.name, { purge: true });
    try {
      await withRetries(drop, (ms) => pause(ms, undefined), Math.max(REMOVAL_ATTEMPTS, this.#clients.length));
    } catch (error) {
      if (!(error instanceof MeridianRequestError && error.code === 'NAMESPACE_NOT_FOUND'))
        throw new CommandFailure(
          EXIT.failed,
          `The namespace ${this.name} may still exist, because dropping it failed: ${errorLine(error)}. ${this.removalAdvice}`,
        );
    }
    this.#mayExist = false;
  }

  /**
   * Converts a `FORBIDDEN` error for this namespace into an error that names the permissions a run needs. Returns other errors unchanged.
   */
  explainError(error: unknown): unknown {
    if (!(error instanceof MeridianRequestError) || error.code !== 'FORBIDDEN') return error;
    if (error.figures.namespace !== this.name) return error;
    const lack = `You lack the permission ${JSON.stringify(error.figures.verb)} in ${this.name}, the namespace of this run (${error.code}).`;
    const advice = `Use a token with the role admin, or with one like this: meridian role set bench --grant 'admin,read,write,list:${PREFIX}*'`;
    return new CommandFailure(EXIT.failed, `${lack} ${advice}`, { code: error.code });
  }
}

/**
 * Copies the settings of `model` that affect performance, and lets `wanted` override them. Quotas and TTLs are not
 * copied, because a quota could reject the benchmark's records, and a TTL could expire them.
 */
export function deriveNamespaceSettings(model: NamespaceSettings, wanted: NamespaceSettings): NamespaceSettings {
  const { mode = model.mode, placement = model.placement } = wanted;
  const conflict = mode === 'strong' ? undefined : model.conflict;
  const localReads = wanted.localReads ?? (mode === 'strong' ? model.localReads : undefined);
  return {
    ...(mode && { mode }),
    ...(placement && { placement }),
    ...(conflict && { conflict }),
    ...(localReads && { localReads }),
  };
}
