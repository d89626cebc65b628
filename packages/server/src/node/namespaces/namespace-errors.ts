// Validates namespace names, and builds the errors for namespace requests.

import { MeridianError } from '@meridian/core/base/errors';
import type { DroppedNamespace } from '@meridian/core/cluster/definitions/namespace-definition';
import { DEFAULT_NAMESPACE } from '@meridian/core/cluster/placement/namespace';

const NAME = /^[a-z0-9][a-z0-9_-]{0,62}$/;
const NAME_RULE = 'A name has 1 to 63 of the characters a-z, 0-9, "-" and "_", and begins with a letter or digit.';

export function isNamespaceName(name: string): boolean {
  return NAME.test(name);
}

export function invalidNameError(name: string): MeridianError {
  return new MeridianError(
    'INVALID_NAMESPACE',
    `This cannot be the name of a namespace. ${NAME_RULE}`,
    detailsOf(name),
  );
}

/** The error for an unknown namespace. Its message says how to create or restore it. `restorable` lists all dropped namespaces. */
export function namespaceNotFound(name: string, restorable: readonly DroppedNamespace[]): MeridianError {
  return new MeridianError('NAMESPACE_NOT_FOUND', notFoundDetail(name, restorable), detailsOf(name));
}

function notFoundDetail(name: string, restorable: readonly DroppedNamespace[]): string {
  if (!isNamespaceName(name)) return `There can be no namespace with this name. ${NAME_RULE}`;
  if (!restorable.some((one) => one.name === name))
    return `There is no namespace "${name}". Check the name. A new namespace is eventually consistent unless you add --mode strong, and its mode cannot be changed later. Create it with: meridian namespace create ${name}`;
  return `The namespace "${name}" was dropped. It can be restored with: meridian namespace restore ${name}`;
}

export function namespaceExistsError(name: string): MeridianError {
  const detail = `The namespace "${name}" exists already, and was not changed. If this is a retry, the first try may have created it.`;
  return new MeridianError('CONDITION_FAILED', detail, detailsOf(name));
}

export function cannotDropDefaultError(): MeridianError {
  const detail = `The namespace "${DEFAULT_NAMESPACE}" cannot be dropped. Its keys can be deleted, but only a backup could bring them back.`;
  return new MeridianError('NAMESPACE_CONFLICT', detail, detailsOf(DEFAULT_NAMESPACE));
}

/**
 * The error for a restore that fails because a live namespace has the name. `id` is the dropped namespace that could be restored, if any.
 * `keepsDropped` says whether the live namespace could be restored later if the client dropped it to free the name.
 */
export function nameTakenError(name: string, id: string | undefined, keepsDropped: boolean): MeridianError {
  const effect = keepsDropped ? '(it can be restored too)' : '(its data is then deleted permanently)';
  const detail =
    id === undefined
      ? `The namespace "${name}" exists, and there is no dropped namespace with this name to restore.`
      : `The dropped namespace cannot be restored, because a new namespace "${name}" has taken its name. Drop the new one first ${effect}, then run: meridian namespace restore ${name} --id ${id}`;
  return new MeridianError('NAMESPACE_CONFLICT', detail, detailsOf(name));
}

/** The error for a purge by a name that has been reused. `live` and `dropped` are the ids that it may mean. */
export function ambiguousNameError(name: string, live: string | undefined, dropped: readonly string[]): MeridianError {
  const ids = [...(live === undefined ? [] : [`${live} (live)`]), ...dropped.map((id) => `${id} (dropped)`)];
  const detail = `Several namespaces have had the name "${name}", so nothing was removed. Choose by id from ${ids.join(', ')}: meridian namespace drop ${name} --purge --id ID`;
  return new MeridianError('NAMESPACE_CONFLICT', detail, detailsOf(name));
}

export function unknownIdError(name: string): MeridianError {
  const detail = `No namespace "${name}" has had this id, so nothing was removed. See the ids with: meridian namespace list --dropped`;
  return new MeridianError('NAMESPACE_NOT_FOUND', detail, detailsOf(name));
}

export function notRestorableError(name: string): MeridianError {
  const detail =
    'There is no such namespace to restore. Its data may have been removed. See what can be restored with: meridian namespace list --dropped';
  return new MeridianError('NAMESPACE_NOT_FOUND', detail, detailsOf(name));
}

function detailsOf(name: string): { readonly namespace: string } {
  return { namespace: name.slice(0, 64) };
}

/**
 * The error for a request in the namespace `default`, while a node with a new disk has not yet learned its definition.
 */
export function defaultNotYetKnownError(): MeridianError {
  return new MeridianError(
    'QUORUM_UNAVAILABLE',
    'This node has a new disk, and has not learned yet where the keys of "default" are stored. Nothing was done. Start the other nodes, and try again.',
  );
}
