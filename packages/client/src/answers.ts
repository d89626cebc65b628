import type { HttpAnswer } from './connection.ts';
import { problemOf } from './errors.ts';
import type { AnswerHead, Receipt, ValueHead } from './types.ts';

/** @throws MeridianRequestError for statuses of 400 and above */
export function ensureSuccess(answer: HttpAnswer): HttpAnswer {
  if (answer.status < 400) return answer;
  throw problemOf(answer);
}

/**
 * Returns `undefined` if the key has no live value.
 * @throws MeridianRequestError for other statuses of 400 and above
 */
export function unlessNotFound(answer: HttpAnswer): HttpAnswer | undefined {
  if (answer.status < 400) return answer;
  const problem = problemOf(answer);
  if (problem.code === 'KEY_NOT_FOUND') return undefined;
  throw problem;
}

export function headOf(answer: HttpAnswer): AnswerHead {
  const text = (name: string) => answer.headers.get(name) ?? undefined;
  const entries = {
    context: text('meridian-context'),
    etag: text('etag'),
    version: versionOf(text('etag')),
    region: text('meridian-region'),
    receipt: receiptOf(answer),
  };
  return Object.fromEntries(Object.entries(entries).filter(([, value]) => value !== undefined));
}

/** The head of an answer about a value. A proxy may have removed the tag; an empty one matches no version. */
export function valueHeadOf(answer: HttpAnswer): ValueHead {
  return { context: '', etag: '""', ...headOf(answer) };
}

/** `false` also if a proxy has removed the tag, which alone shows the mode. */
export function isOfEventualNamespace({ etag = '""', version }: AnswerHead): boolean {
  return etag !== '""' && version === undefined;
}

/** Tags of strong namespaces are `"v<version>.<generation of the namespace>"`. */
function versionOf(etag: string | undefined): number | undefined {
  const version = /"v(\d+)\./.exec(etag ?? '')?.[1];
  return version === undefined ? undefined : Number(version);
}

export function receiptOf({ headers }: HttpAnswer): Receipt | undefined {
  const text = headers.get('meridian-receipt');
  return text === null ? undefined : (JSON.parse(text) as Receipt);
}
