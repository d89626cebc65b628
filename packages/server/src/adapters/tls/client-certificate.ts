import type { TLSSocket } from 'node:tls';
import type { ClientCertificate } from '../../ports/client-certificates.ts';

/**
 * Matches one subject alternative name as Node.js formats it: a value that contains a comma or a quotation
 * mark is quoted. Splitting at commas would let such a value pass as a separate name.
 */
const ALTERNATIVE_NAME = /([^:,"]+):(?:"((?:[^"\\]|\\.)*)"|([^,"]*))(?:, |$)/gy;

/** The client's certificate, or `undefined` unless it presented one that chains to a trusted CA and is currently valid. */
export function clientCertificate(socket: TLSSocket): ClientCertificate | undefined {
  // Node.js also reports a client without a certificate as authorized if it resumes an earlier session.
  const { subject, subjectaltname = '', valid_to: validTo } = socket.getPeerCertificate();
  if (!socket.authorized || subject === undefined) return undefined;
  const commonNames = [subject.CN ?? []].flat().map((name) => `CN=${name}`);
  return { names: [...commonNames, ...alternativeNames(subjectaltname)], expiresAtMs: Date.parse(validTo) };
}

function alternativeNames(text: string): readonly string[] {
  return [...text.matchAll(ALTERNATIVE_NAME)].map(
    ([, kind, quoted, plain]) => `${kind}:${quoted === undefined ? plain : JSON.parse(`"${quoted}"`)}`,
  );
}
