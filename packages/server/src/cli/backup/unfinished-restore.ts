import { MeridianRequestError } from '@meridian/client/api/errors';
import { isTemporary } from '../../bulk/retry-policy.ts';
import { NamespaceUnreadable, RestoreInterrupted } from '../../restore/contract/restore-errors.ts';
import type { PlannedNamespace } from '../../restore/plan/restore-plan.ts';
import { type ClientFlags, clientOf, findNamespace } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, exitCodeOf } from '../exit-codes.ts';
import { errorJsonFields, errorLine } from '../failure-text.ts';
import { type Placement, placementText } from '../input/placement.ts';
import { beforeSignalExit } from '../input/stop-signals.ts';
import { printNotice } from '../output/print.ts';
import { quoteForShell } from '../output/printable.ts';
import { flagText } from '../transfer/import-command.ts';

type Flags = ClientFlags & {
  readonly all?: boolean;
  readonly placement?: Placement;
  readonly residency?: readonly string[] | false;
};

const NOT_BEGUN = 'Nothing was changed.';

/** Reports where an error or a signal interrupted a restore, and how to resume it. */
export class RestoreInterruptionReporter {
  readonly #flags: Flags;
  readonly #dependencies: Dependencies;
  /** The command line that resumes the restore. Set once the restore may have changed the cluster. */
  #resumeCommand: string | undefined;
  #remainingNamespaces: readonly PlannedNamespace[] = [];

  constructor(flags: Flags, dependencies: Dependencies) {
    this.#flags = flags;
    this.#dependencies = dependencies;
  }

  /**
   * Runs the restore.
   * @throws the restore's errors. If the cluster caused an error, the message also names the namespace and its
   * unreachable nodes, and says how to continue.
   */
  async run(work: () => Promise<void>): Promise<void> {
    const release = beforeSignalExit(this.#dependencies.signals, () => this.#onSignal());
    try {
      await work();
    } catch (error) {
      throw await this.#explainError(error);
    } finally {
      release();
    }
  }

  /**
   * Called just before the restore starts writing. Builds the resume command, with the restore point as an absolute
   * time: a relative time, or "the latest", would mean another restore point by the time that command runs.
   */
  onStarted(target: string, atMs: number, namespaces: readonly PlannedNamespace[]): void {
    const { endpoint, all, placement, residency } = this.#flags;
    const flags = Object.entries({
      ...this.#flags,
      // The environment variable may have been set for this command only.
      endpoint: endpoint ?? (this.#dependencies.env.MERIDIAN_ENDPOINT || undefined),
      placement: placement && placementText(placement),
      noResidency: residency === false,
      at: new Date(atMs).toISOString(),
      resume: all,
    }).flatMap(([name, values]) => [values].flat().map((value) => flagText(name, value)));
    this.#resumeCommand = `meridian backup restore ${quoteForShell(target)}${flags.join('')}`;
    this.#remainingNamespaces = namespaces;
  }

  onRestored(namespace: string): void {
    this.#remainingNamespaces = this.#remainingNamespaces.filter(({ into }) => into !== namespace);
  }

  get #advice(): string {
    return this.#resumeCommand ? `To continue, run: ${this.#resumeCommand}` : NOT_BEGUN;
  }

  #onSignal(): void {
    const { stderr } = this.#dependencies;
    const note = `The restore was stopped. ${this.#advice}`;
    // On a terminal, the last line holds a progress bar or a prompt.
    if (stderr.isTTY) stderr.write('\n');
    void printNotice(stderr, note, this.#flags, { note, command: this.#resumeCommand });
  }

  async #explainError(error: unknown): Promise<unknown> {
    if (error instanceof NamespaceUnreadable) {
      const { namespace, cause } = error;
      if (!isUnavailable(cause)) return cause;
      const liveNamespace = await findNamespace(clientOf(this.#flags, this.#dependencies), namespace).catch(
        () => undefined,
      );
      return this.#buildFailure(
        `The current keys of ${namespace} cannot be read`,
        cause,
        liveNamespace?.placement,
        NOT_BEGUN,
      );
    }
    const [current] = this.#remainingNamespaces;
    const failedText = `The restore${current ? ` of ${current.into}` : ''} has failed`;
    if (error instanceof RestoreInterrupted) {
      const advice = `Clients do not see any restored data in ${error.namespace} yet. ${this.#advice}`;
      return this.#buildFailure(failedText, error.cause, current?.placement, advice);
    }
    return this.#resumeCommand && isTemporary(error)
      ? this.#buildFailure(failedText, error, current?.placement, this.#advice)
      : error;
  }

  async #buildFailure(what: string, cause: unknown, placement: Placement | undefined, advice: string): Promise<Error> {
    const nodes = isUnavailable(cause) ? await this.#findUnreachableNodes(placement ?? 'all') : [];
    const unreachableText = nodes.length > 0 ? ` ${nodes.join(', ')} cannot be reached.` : '';
    const text = `${what}: ${errorLine(cause).replace(/\.?$/, '.')}${unreachableText} ${advice}`;
    return new CommandFailure(exitCodeOf(cause), text, errorJsonFields(cause));
  }

  async #findUnreachableNodes(placement: Placement): Promise<readonly string[]> {
    const regions = await clientOf(this.#flags, this.#dependencies)
      .regions()
      .catch(() => []);
    return regions
      .filter(({ name }) => placement === 'all' || name in placement)
      .flatMap(({ nodes }) => nodes.flatMap(({ name, reachable }) => (reachable ? [] : name)));
  }
}

/** Whether the contacted node responded, but other nodes may be unreachable. */
const isUnavailable = (error: unknown): boolean => error instanceof MeridianRequestError && isTemporary(error);
