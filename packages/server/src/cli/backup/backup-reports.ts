// Turns the warnings and errors of backups and restores into messages for the command line. Terms:
// - A *copy* is the backup of one store. Each store is backed up separately.
// - A *cut* is a consistent snapshot across stores, in which no transaction is partial.
// - A *loss* means that disks failed, and the cluster continued without the writes that only they had.
// - A *second writer* is another machine, such as a clone, that has written to the backup as the same store.
// - A *risk* is a reason why restored keys may be missing, stale or resurrected.
// - *Alternatives* are other command-line options with which the restore can be run.

import { bytesText, durationText, plural } from '@meridian/client/reports/figures';
import { adoptionCommand } from '@meridian/core/base/database-names';
import type { Observer, Warning } from '../../restore/contract/dependencies.ts';
import { type RestoreAlternative, RestoreInterrupted, RestoreRejected } from '../../restore/contract/restore-errors.ts';
import type { RestoreRisk } from '../../restore/contract/restore-risk.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT, exitCodeOf } from '../exit-codes.ts';
import { errorLine } from '../failure-text.ts';
import { printNotice } from '../output/print.ts';
import { NO_PROGRESS, startProgress } from '../transfer/progress.ts';
import { formatUtcTime, rethrowAsCommandFailure } from './backup-target.ts';
import { neverHeldText, outsideResidencyText } from './residency-reports.ts';

const REPLACE_EFFECT = 'That drops the current keys, which can be restored like a dropped namespace.';
const RESTORE_POINT_TEXTS = {
  earlier: 'that earlier restore point, which lacks the later writes',
  later: 'that later restore point',
  latest: 'the latest restore point',
};
const WITHOUT_DISKS_TEXTS = {
  'without-lost-disks': 'the data that survived the disk loss, which may include partial transactions',
  'without-new-disks':
    'the backup of the lost disk instead of its replacement, plus the later writes that other stores have',
};

interface ReportFlags {
  readonly json?: boolean;
  readonly at?: string;
}

/** Prints warnings and progress to stderr. */
export function printingObserver(flags: ReportFlags, dependencies: Dependencies): Observer {
  return {
    warn: (warning) => printNotice(dependencies.stderr, warningText(warning), flags),
    progress: (work, total) => startProgress(dependencies, work, total, flags),
  };
}

/** Prints warnings to stderr, but no progress. */
export function warningObserver(flags: ReportFlags, dependencies: Dependencies): Observer {
  return { ...printingObserver(flags, dependencies), progress: () => NO_PROGRESS };
}

export function warningText(warning: Warning): string {
  switch (warning.kind) {
    case 'store-absent':
      return `The backup has no copy of the store ${warning.store} from the day before ${formatUtcTime(warning.atMs)}. If this store was in the cluster then, any data that only it held is missing.`;
    case 'store-behind':
      return `The store ${warning.store} was last backed up ${durationText(warning.behindMs)} before the others. Later writes and deletes that only it had are missing.`;
    case 'records-damaged':
      return `Disk corruption affected ${plural(warning.records, 'record')} before the backup was made. Each affected key is restored from another replica or an earlier backup, so it may be stale. If there is none, the key is missing.`;
    case 'no-cut':
      return `The namespace ${warning.namespace} has had transactions, but the backup has no consistent snapshot of its stores near this time. A transaction may be partially restored. An earlier or later restore point may be consistent.`;
    case 'cut-behind':
      return `The namespace ${warning.namespace} is restored as it was at ${new Date(warning.atMs).toISOString()}, so that no transaction is partial. There is no later consistent snapshot of its stores, so later writes are omitted.`;
    case 'store-broken':
      return `Part of the backup of the store ${warning.store} is missing or corrupt, so only its intact parts are used. Writes that no other store had yet may be missing. To ignore this store's backup entirely, add --without-store ${warning.store}.`;
    case 'store-incomplete':
      return `The store ${warning.store} has lost rows at some point. Keys missing from its backup do not count as deleted, and are restored from the other stores.`;
    case 'rows-lost':
      return `Keys of ${warning.namespace} may be missing: ${warning.stores.join(', ')} lost rows at some point, and too few other replicas are in the backup. Make sure that --at is a time before that loss.`;
    case 'store-retired':
      return `The store ${warning.store} had been retired, so it is left out: its backup could bring deleted keys back. To include it, add --with-retired.`;
    case 'store-undone':
      return `The store ${warning.store} was last backed up before most disks were rolled back to snapshots, so it is left out. To restore the data from before the rollback, pass an earlier time with --at.`;
    case 'disks-lost':
      return `The cluster lost writes when it lost ${warning.stores.join(', ')}. Those writes are restored from the last backup of each lost disk, unless the key was written since. To ignore a disk, pass its id to --without-store.`;
    case 'disk-locked':
      return `The last backup of the replaced disk ${warning.store} is encrypted for another key, and needs another --key-file. Any writes that only this disk had are left out.`;
    case 'writers-denied':
      return 'These credentials lack permission to list writers/ in the backup, so a second machine that wrote as the same store, such as a clone, cannot be detected.';
    case 'writers-excluded':
      return `The data of ${warning.writers.join(', ')} is omitted, because of an earlier "meridian backup exclude".`;
    case 'went-on':
      return `The cluster once lost disks of ${warning.namespace}, and the namespace is restored from the data that survived. A transaction that was partly lost stays partial, as it was in the cluster.`;
    case 'left-out': {
      const advice = warning.alternatives?.length
        ? ` If you want them, run the command again${warning.alternatives.map(alternativeText).join(', or')}.`
        : warning.risks.some(({ reason }) => reason === 'no-cut-before-loss')
          ? ' To restore these writes too, add --allow-missing. Transactions may then be partial.'
          : '';
      return `Writes to ${warning.namespace} are left out. ${warning.risks.map(leftOutText).join(' ')}${advice}`;
    }
    case 'may-split':
      return warning.isOnlyLater
        ? `If ${warning.namespace} has had transactions since that time, --prefix may partially undo one, because it restores only the matching keys.`
        : `The namespace ${warning.namespace} has had transactions. With --prefix, a transaction may be partially restored, because only the matching keys are restored.`;
    case 'searching':
      return 'This restore point may be incomplete or inconsistent. Reading the backup again to find alternatives.';
    case 'in-doubt':
      return risksText(warning.namespace, warning.risks);
    case 'dated-ahead':
      return `The backup of the store ${warning.store} has an object dated ${formatUtcTime(warning.atMs)}, which is in the future. The clock of that store's node, or of this machine, was wrong. Such an object does not count as the latest restore point.`;
    case 'no-match':
      return `Nothing matches: the backup of ${warning.namespace} has no key that begins with ${JSON.stringify(warning.prefix)}. Check --prefix and --namespace. For deleted keys, choose an earlier time with --at.`;
    case 'one-of-several':
      return `Several clusters have written to this location, and the backup of cluster number ${warning.number} is read. "meridian backup list" shows them, and --cluster-number chooses another.`;
    case 'away': {
      const [away, namespaces] = [warning.away.join(', '), warning.namespaces.join(', ')];
      return warning.isReplaced
        ? `${away} cannot be reached, and will not learn of the restore until it is back. Clients there keep reading the old data of ${namespaces}. What they write meanwhile is acknowledged, but is dropped with that data. Stop those clients first, or wait until it is back.`
        : `${away} cannot be reached. Clients there do not see the restored keys of ${namespaces} until it is back. Their writes then merge with the restored values, and their increments are added to them.`;
    }
    case 'locks':
      return warning.which === 'held'
        ? `Keys with a TTL in ${warning.namespaces.join(', ')} are replaced. If they are locks, another client can take them before their holders notice. Stop the holders first, unless they use fencing tokens.`
        : `Keys with a TTL come back in ${warning.namespaces.join(', ')}. If they are locks, they block others until their TTL ends.`;
    case 'not-adopted':
      return `If ${warning.namespace} is a numbered Redis database, clients cannot select it until you adopt it: ${adoptionCommand(warning.namespace)}`;
    case 'not-continued':
      return `The data is restored, but a backup that is configured in the cluster file has not resumed: ${warning.problem}`;
  }
}

function risksText(namespace: string, doubts: readonly RestoreRisk[]): string {
  return `The backup of ${namespace} may be incomplete or inconsistent. ${doubts.map(riskText).join(' ')}`;
}

function keysText({ keyCount, exampleKeys }: RestoreRisk): string {
  return `${plural(keyCount, 'key')} (${exampleKeys.map((key) => JSON.stringify(key)).join(', ')}${keyCount > exampleKeys.length ? ', ...' : ''})`;
}

/** Says which writes the restore omits to avoid this risk. */
function leftOutText(risk: RestoreRisk): string {
  const [stores, keys] = [[...risk.stores].join(', '), keysText(risk)];
  if (risk.reason === 'written-since-loss')
    return `The cluster lost the last writes of ${keys} when it lost ${stores}, and clients continued without them.`;
  if (risk.reason === 'no-cut-before-loss')
    return `The cluster lost the last writes of ${keys} when it lost ${stores}, and no transaction-consistent snapshot in the backup has them.`;
  if (risk.cutAtMs === undefined) return riskText(risk);
  return `To avoid partial transactions, it is restored as it was at ${new Date(risk.cutAtMs).toISOString()}, before the loss of ${stores}.${risk.keyCount > 0 ? ` That undoes the changes of ${keys}.` : ''}`;
}

function riskText(risk: RestoreRisk): string {
  const [stores, keys] = [[...risk.stores].join(', '), keysText(risk)];
  switch (risk.reason) {
    case 'older-copy':
      return `${keys} may have been deleted after the last backup of ${stores}, or may never have reached the other stores.`;
    case 'lost-disk':
      return `${keys} may have been lost with ${stores}, or may have been deleted.`;
    case 'replaced-disk':
      return `Only the backup of ${stores} has writes of ${keys}: the disk was replaced before it had replicated them.`;
    case 'lost-disk-damaged':
      return `The cluster lost writes when it lost ${stores}, whose last backup is corrupt.`;
    case 'written-since-loss':
      return `The cluster lost the last writes of ${keys}, and clients have written other keys since. Restoring both the lost and the newer writes may give a state that never existed.`;
    case 'overwritten-since-loss':
      return `Clients have written ${keys} again since the loss of ${stores}, and no surviving disk has the last writes from before that loss.`;
    case 'lost-since-cut':
      return `The last transactions before the loss of ${stores} may be incomplete, in ${keys}.`;
    case 'no-cut-before-loss':
      return `The last transactions before the loss of ${stores} may be incomplete.`;
    case 'disks-put-back':
      return `${stores} was rolled back to a snapshot, and other stores were last backed up before that. Their writes may be inconsistent. A new backup of all stores resolves this.`;
    case 'copied-before':
      return `The namespace was restored or created after the last backup of ${stores}, and the other stores may have only a part of its keys.`;
    case 'damaged-records':
      return `Disk corruption affected ${keys}, of which no other store has a copy.`;
    case 'no-cut':
      return 'The restored namespace may contain a partial transaction.';
    case 'cut-behind':
      return `${keys} changed after the backup's last consistent snapshot of this namespace.`;
  }
}

/**
 * Returns a `catch` handler that converts backup and restore errors into a message and an exit code,
 * and rethrows other errors. `targetArgument` is the target as the user specified it.
 */
export function explainBackupErrors(targetArgument: string, flags: ReportFlags): (error: unknown) => never {
  return (error) => {
    if (error instanceof RestoreRejected) throw rejectionFailure(error, targetArgument, flags);
    if (!(error instanceof RestoreInterrupted)) return rethrowAsCommandFailure(error);
    const text = `The restore of ${error.namespace} has failed: ${errorLine(error.cause)}`;
    throw new CommandFailure(exitCodeOf(error.cause), text);
  };
}

/** `--allow-missing` is suggested only if there is no alternative. `allowMissingEffect` describes what it would do. */
function adviceText(ways: readonly RestoreAlternative[], allowMissingEffect: string): string {
  if (ways.length === 0)
    return `No other usable restore point was found. Adding --allow-missing ${allowMissingEffect}.`;
  return alternativesText(ways).trimStart();
}

function alternativesText(ways: readonly RestoreAlternative[]): string {
  return ways.length > 0 ? ` Run the command again${ways.map(alternativeText).join(', or')}.` : '';
}

function alternativeText(alternative: RestoreAlternative): string {
  if ('stores' in alternative)
    return ` with "${alternative.stores.map((id) => `--without-store ${id}`).join(' ')}" for ${WITHOUT_DISKS_TEXTS[alternative.kind]}`;
  const at = `--at ${new Date(alternative.atMs).toISOString()}`;
  if (alternative.kind === 'earlier-in-part')
    return ` with "${at} --allow-missing" for the last backups before the disk loss, which may include partial transactions`;
  return ` with "${at}" for ${RESTORE_POINT_TEXTS[alternative.kind]}`;
}

function rejectionFailure(
  { rejection, alternatives }: RestoreRejected,
  targetArgument: string,
  flags: ReportFlags,
): CommandFailure {
  switch (rejection.kind) {
    case 'no-complete-copy': {
      const when = flags.at === undefined ? '' : ` from ${formatUtcTime(rejection.atMs)} or earlier`;
      const since =
        rejection.firstMs === undefined ? '' : ` The earliest backup is from ${formatUtcTime(rejection.firstMs)}.`;
      return new CommandFailure(
        EXIT.notFound,
        `${targetArgument} has no complete backup${when}.${since}${alternativesText(alternatives)}`,
      );
    }
    case 'keys-missing':
      return new CommandFailure(
        EXIT.failed,
        `The backup is damaged: a part of the store ${rejection.store} is missing, and the other stores do not have every key of ${rejection.namespace}. ${adviceText(alternatives, 'restores the remaining data')}`,
      );
    case 'not-copied': {
      const { stores, namespace } = rejection;
      const why =
        stores.length > 0
          ? `it has no complete backup of ${stores.join(', ')} from that time`
          : 'those keys had moved to a store that has not been backed up since';
      return new CommandFailure(
        EXIT.failed,
        `The backup may lack keys of ${namespace}, because ${why}. ${adviceText(alternatives, 'restores the available data')}`,
      );
    }
    case 'in-doubt':
      return new CommandFailure(
        EXIT.failed,
        `${risksText(rejection.namespace, rejection.doubts)} ${adviceText(alternatives, 'restores it anyway')}`,
      );
    case 'access-in-doubt':
      return new CommandFailure(
        EXIT.failed,
        `Too few stores have a complete backup, from that time or at the newest restore point, to restore roles and tokens reliably, so a revoked token could work again. ${adviceText(alternatives, 'accepts that risk')}`,
      );
    case 'never-held':
      return new CommandFailure(EXIT.notFound, neverHeldText(targetArgument, rejection));
    case 'outside-residency':
      return new CommandFailure(EXIT.conflict, outsideResidencyText(rejection), { code: 'OUTSIDE_RESIDENCY' });
    case 'no-such-store':
      return new CommandFailure(
        EXIT.usage,
        `The backup has no store "${rejection.store}". It has ${rejection.found.join(', ')}.`,
      );
    case 'no-such-placement':
      return new CommandFailure(
        EXIT.usage,
        `The placement needs more stores than exist: this cluster has ${plural(rejection.stores, 'store')} in ${rejection.region}. Choose other regions or fewer replicas with --placement.`,
      );
    case 'not-in-backup':
      return new CommandFailure(
        EXIT.notFound,
        `The backup has no namespace "${rejection.namespace}" at that time${rejection.isDropped ? ', because it had been dropped' : ''}. It has ${rejection.found.join(', ')}.${alternativesText(alternatives)}`,
      );
    case 'definition-missing':
      return new CommandFailure(
        EXIT.failed,
        `The backup is damaged: parts of ${rejection.stores.join(', ')} are missing, and the rest does not show a namespace "${rejection.namespace}" at that time.${alternativesText(alternatives) || ' No other time was found that has it.'}`,
      );
    case 'two-clusters':
      return new CommandFailure(
        EXIT.conflict,
        `The clusters ${rejection.numbers.join(' and ')} have written to ${targetArgument} at the same time. "meridian backup list" shows them. Choose one with --cluster-number.`,
      );
    case 'two-writers': {
      const pairs = rejection.pairs.map((pair) =>
        pair
          .map(({ name, sinceMs, untilMs }) => `${name} (${formatUtcTime(sinceMs)} to ${formatUtcTime(untilMs)})`)
          .join(' and '),
      );
      return new CommandFailure(
        EXIT.conflict,
        `Two machines, such as a node and its clone, have written to ${targetArgument} as the same store: ${pairs.join('; ')}. Omit the wrong one with --without-store NAME, or permanently with "meridian backup exclude ${targetArgument} NAME". "meridian status" and the log of the production node show which machine to exclude.`,
      );
    }
    case 'no-such-writer':
      return new CommandFailure(
        EXIT.usage,
        `The backup has no second writer "${rejection.writer}": no machine of that name has backed up as the same store as another machine. Nothing was changed.${rejection.found.length > 0 ? ` The conflicting writers are ${rejection.found.join(', ')}.` : ''}`,
      );
    case 'both-writers':
      return new CommandFailure(
        EXIT.usage,
        `${rejection.writers.join(' and ')} have both backed up as the same store, so only one of them can be excluded. Nothing was changed. "meridian status" in production names the one to exclude.`,
      );
    case 'no-such-cluster':
      return new CommandFailure(
        EXIT.usage,
        `The backup has no cluster ${rejection.number}. It has ${rejection.found.join(', ')}.`,
      );
    case 'cluster-open':
      return new CommandFailure(
        EXIT.conflict,
        'This cluster has no access control, so roles and tokens cannot be restored. Add the section "access" to the cluster file, or leave out --access.',
      );
    case 'no-such-role':
      return new CommandFailure(
        EXIT.conflict,
        `The token "${rejection.token}" has the role "${rejection.role}", which was in the former cluster file. Create that role first. Nothing was changed.`,
      );
    case 'name-taken':
      return new CommandFailure(
        EXIT.conflict,
        `The namespace "${rejection.namespace}" exists. Choose another name for --as.`,
      );
    case 'no-live-namespace':
      return new CommandFailure(
        EXIT.notFound,
        `There is no namespace "${rejection.namespace}" to restore keys into. Leave out --prefix to restore the whole namespace.`,
      );
    case 'cluster-not-empty': {
      const { namespaces, written } = rejection;
      const mayResume = written.length < namespaces.length;
      const advice =
        written.length === 0
          ? 'To finish an interrupted restore, give the same --at as then, if it had one, and add --resume.'
          : `The keys in ${written.join(', ')} come from clients, not from a restore. If this is the right cluster, stop the clients that write there, and add ${mayResume ? '--resume --replace' : '--replace'}. ${REPLACE_EFFECT}`;
      return new CommandFailure(
        EXIT.conflict,
        `The cluster is not empty: it has keys in ${namespaces.join(', ')}. Nothing was changed. ${advice}`,
      );
    }
    case 'not-restored': {
      const others =
        rejection.empty.length > 0
          ? ` To keep them instead, restore only ${rejection.empty.join(', ')}, each with --namespace.`
          : '';
      return new CommandFailure(
        EXIT.conflict,
        `The keys in ${rejection.namespaces.join(', ')} were not restored from this restore point, or clients have changed them since. Nothing was changed. To get the keys of the backup, stop the clients that write there, and add --replace. ${REPLACE_EFFECT}${others}`,
      );
    }
    case 'moment-needed':
      return new CommandFailure(
        EXIT.conflict,
        `--resume cannot tell which restore point the interrupted restore used: a newer backup now holds the current, unrestored data of the namespace ${rejection.namespace}. Nothing was changed. Run the command that the interrupted restore has printed, or pass its restore point as a time with --at.`,
      );
    case 'no-room':
      return new CommandFailure(
        EXIT.failed,
        `The store ${rejection.store} has ${bytesText(rejection.bytesFree)} left, and this needs ${bytesText(rejection.bytesNeeded)}. Nothing was changed. Free some disk space or enlarge the disk, and restore again.`,
      );
  }
}
