// Encodes and decodes the frames of the handshake between nodes: hello, proof and rejection. Each side sends a hello,
// then a *proof*: an HMAC over both hellos, which shows that it knows the cluster's secret. The *dialer* is the side
// that opened the connection, and the *listener* is the side that accepted it.

import { ByteReader, ByteWriter } from '@meridian/core/base/bytes';
import type { SpokenVersions } from '../../../ports/transport.ts';

/** A nonce has this many letters and digits, which is 201 bits. */
export const NONCE_CHARS = 39;
export const PROOF_BYTES = 32;
const MAGIC = 'meridian';

const HELLO = 1;
const PROOF = 2;
const REJECTION = 3;

/**
 * The reasons for rejecting a connection that may be disclosed to the other side. The numbers are sent
 * on the wire, so add new numbers and never change existing ones.
 */
export const REJECTION_CODES = {
  version: 1, // The nodes share no protocol version.
  cluster: 2, // The cluster names differ.
  secret: 3, // The proof is wrong.
  'unknown-node': 4, // The dialer is not in the listener's layout.
  'wrong-node': 5, // The dialer wants another node than the listener.
  'wrong-direction': 6, // Of two nodes, only the one with the smaller name may connect.
  tls: 7, // The connection has weaker encryption than the listener requires.
  'second-node': 8, // Another node with the dialer's name is connected.
} as const;
export type RejectionReason = keyof typeof REJECTION_CODES;

/** The first frame from each side. It names both sides, and requests a proof over a new nonce. */
export interface Hello {
  readonly versions: SpokenVersions;
  readonly cluster: string;
  readonly from: string;
  readonly to: string;
  readonly nonce: string;
  /** Whether the sender has certificates for TLS with its peers. */
  readonly hasCertificates: boolean;
}

const PURPOSES = ['main', 'bulk', 'relay', 'probe'] as const;

/** What a connection is for. The dialer sends this with its proof. */
export interface ConnectionPurpose {
  /**
   * Two nodes have a `main` connection for urgent messages, and a `bulk` connection for bulk data. `relay` asks the
   * listener to forward all further bytes to the node `relayOrDestination`. A `probe` tests a route, and carries only
   * echo messages.
   */
  readonly kind: (typeof PURPOSES)[number];
  /**
   * A random id of the dialer's process. The listener uses it to distinguish a new connection of its
   * peer from a second node with the same name.
   */
  readonly dialerProcessId: string;
  /**
   * Counts the dialer's attempts to open a main connection. If two attempts succeed, the one with the higher number is
   * kept. A bulk connection has its main connection's number, and a probe has 0.
   */
  readonly attemptNumber: number;
  /** For `relay`, the destination node. Otherwise the node that relays the connection, or empty if it is direct. */
  readonly relayOrDestination: string;
}

export type HandshakeFrame =
  | ({ readonly kind: 'hello' } & Hello)
  /** A hello from a node that shares no protocol version with this node. Only its version can be read. */
  | { readonly kind: 'foreign-hello'; readonly version: number }
  /** Only the dialer's proof has a `purpose`. */
  | { readonly kind: 'proof'; readonly proof: Uint8Array; readonly purpose?: ConnectionPurpose }
  /** A rejection. `version` is the sender's newest protocol version, and `code` is one of `REJECTION_CODES`. */
  | { readonly kind: 'refusal'; readonly version: number; readonly code: number };

/**
 * All frames start with the magic text and their kind. In a hello and a rejection, the version follows. Every future version must
 * keep this layout, so that nodes of any two versions can report to each other why they cannot connect.
 */
function startFrame(kind: number): ByteWriter {
  const writer = new ByteWriter();
  writer.shortText(MAGIC);
  writer.uint8(kind);
  return writer;
}

/**
 * A hello has the sender's oldest protocol version as a field, and its newest appended to the nonce, as in
 * `<nonce>~012`. The proofs cover both versions, so a man in the middle cannot force a downgrade.
 */
export function encodeHello({ versions, cluster, from, to, nonce, hasCertificates }: Hello): Uint8Array {
  const writer = startFrame(HELLO);
  writer.varint(versions.oldest);
  writer.shortText(cluster);
  writer.shortText(from);
  writer.shortText(to);
  writer.shortText(
    `${nonce}${hasCertificates ? CERTIFICATES_SEPARATOR : NEWEST_SEPARATOR}${String(versions.newest).padStart(NEWEST_DIGITS, '0')}`,
  );
  return writer.take();
}

/** Throws unless a hello can carry this cluster or node name. Not every caller has validated its settings. */
export function checkName(name: string): void {
  if (!/^[\x20-\x7e]{1,255}$/.test(name))
    throw new RangeError('the names of clusters and nodes must have 1 to 255 printable ASCII characters');
}

/** Separates the nonce from the newest version. No nonce contains it. */
const NEWEST_SEPARATOR = '~';
/** Replaces `NEWEST_SEPARATOR` if the sender has certificates. */
const CERTIFICATES_SEPARATOR = '+';
const NEWEST_DIGITS = 3;
const NONCE_FIELD = /^([0-9A-Za-z]{39})([~+])(\d{3})$/;

export function encodeProof(proof: Uint8Array, purpose?: ConnectionPurpose): Uint8Array {
  const writer = startFrame(PROOF);
  writer.blob(proof);
  if (purpose) writePurpose(writer, purpose);
  return writer.take();
}

export function writePurpose(
  writer: ByteWriter,
  { kind, dialerProcessId, attemptNumber, relayOrDestination }: ConnectionPurpose,
): void {
  writer.uint8(PURPOSES.indexOf(kind));
  writer.shortText(dialerProcessId);
  writer.varint(attemptNumber);
  writer.shortText(relayOrDestination);
}

function readPurpose(reader: ByteReader): ConnectionPurpose | undefined {
  const kind = PURPOSES[reader.uint8()];
  return (
    kind && {
      kind,
      dialerProcessId: reader.shortText(),
      attemptNumber: reader.varint(),
      relayOrDestination: reader.shortText(),
    }
  );
}

export function encodeRejection(version: number, reason: RejectionReason): Uint8Array {
  const writer = startFrame(REJECTION);
  writer.varint(version);
  writer.uint8(REJECTION_CODES[reason]);
  return writer.take();
}

/** @returns `undefined` if the bytes are not a frame of the handshake. */
export function decodeHandshakeFrame(bytes: Uint8Array, ownVersions: SpokenVersions): HandshakeFrame | undefined {
  try {
    const reader = new ByteReader(bytes);
    if (reader.shortText() !== MAGIC) return undefined;
    const frame = decodeBody(reader, ownVersions);
    return frame && (frame.kind === 'foreign-hello' || reader.isAtEnd) ? frame : undefined;
  } catch {
    return undefined;
  }
}

function decodeBody(reader: ByteReader, ownVersions: SpokenVersions): HandshakeFrame | undefined {
  switch (reader.uint8()) {
    case HELLO: {
      const oldest = reader.varint();
      if (oldest > ownVersions.newest) return { kind: 'foreign-hello', version: oldest };
      const cluster = reader.shortText();
      const from = reader.shortText();
      const to = reader.shortText();
      const [, nonce, separator, newest] = NONCE_FIELD.exec(reader.shortText()) ?? [];
      if (nonce === undefined) return undefined;
      const versions = { oldest, newest: Number(newest) };
      if (versions.newest < ownVersions.oldest) return { kind: 'foreign-hello', version: versions.newest };
      const hasCertificates = separator === CERTIFICATES_SEPARATOR;
      return { kind: 'hello', versions, cluster, from, to, nonce, hasCertificates };
    }
    case PROOF: {
      const proof = reader.blob();
      if (proof.length !== PROOF_BYTES) return undefined;
      if (reader.isAtEnd) return { kind: 'proof', proof };
      const purpose = readPurpose(reader);
      return purpose && { kind: 'proof', proof, purpose };
    }
    case REJECTION:
      return { kind: 'refusal', version: reader.varint(), code: reader.uint8() };
    default:
      return undefined;
  }
}
