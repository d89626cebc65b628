import type { Grant } from '@meridian/client/api/types';
import { escapeControls } from '@meridian/core/base/control-characters';
import { InvalidArgumentError } from 'commander';

/** Parses a grant such as `read,list:shop-*:cart/`: verbs, a namespace, and a key prefix, which may contain colons. */
export function parseGrant(text: string): Grant {
  const [, verbs = '', namespace = '', prefix = ''] = /^([^:]+):([^:]+)(?::(.*))?$/.exec(text) ?? [];
  if (namespace === '') throw new InvalidArgumentError('Expected VERBS:NAMESPACE or VERBS:NAMESPACE:PREFIX.');
  const verbList = verbs.split(',').map((verb) => verb.trim());
  return { verbs: verbList, namespace, ...(prefix === '' ? {} : { prefix }) };
}

/** Formats a grant in the syntax that `parseGrant` accepts. */
export function grantText({ verbs, namespace, prefix }: Grant): string {
  return [verbs.join(','), namespace, ...(prefix ? [escapeControls(prefix)] : [])].join(':');
}
