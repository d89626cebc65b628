// Converts whole messages to and from the arrays that a transport carries.

import { MalformedBytes } from '../base/bytes.ts';
import { CALLS, type Call, type CallKind, type Result } from './calls.ts';
import { type Codec, inField, malformed } from './codec.ts';
import { type Declaration, EXTRAS_MAX, type OnSkipped, type WireExtras, type WireParts } from './declaration.ts';
import { MESSAGES, type Message, type MessageKind } from './messages.ts';

/** A message's number, its fixed fields, and then the list of its extra fields, if it has any. */
export type WireMessage = readonly [number, ...unknown[]];

/** A request carries a call that only a later release knows. */
export class UnknownCall extends MalformedBytes {}

interface Known<Kind> {
  readonly kind: Kind;
  readonly declaration: Declaration<object>;
}

const MESSAGE_BY_NUMBER: (Known<MessageKind> | undefined)[] = [];
for (const [kind, declaration] of Object.entries(MESSAGES))
  MESSAGE_BY_NUMBER[declaration.number] = { kind: kind as MessageKind, declaration };

const CALLS_BY_NUMBER: (Known<CallKind>[] | undefined)[] = [];
for (const [kind, { call: declaration }] of Object.entries(CALLS))
  CALLS_BY_NUMBER[declaration.number] = [
    ...(CALLS_BY_NUMBER[declaration.number] ?? []),
    { kind: kind as CallKind, declaration },
  ];

const NO_EXTRAS: WireExtras = [];

function beginsWithNumber(value: unknown): value is WireMessage {
  return Array.isArray(value) && Number.isSafeInteger(value[0]) && value[0] >= 0;
}

/**
 * All that a transport checks. A message with a malformed field does not end its connection.
 * @throws MalformedBytes
 */
export function checkWireMessage(value: unknown): WireMessage {
  if (!beginsWithNumber(value)) throw malformed('an array that begins with the number of a message');
  return value;
}

/** `undefined` for a kind that only a later release knows. */
export function kindOf(wire: WireMessage): MessageKind | undefined {
  return MESSAGE_BY_NUMBER[wire[0]]?.kind;
}

/** The call id of a request or response, even if the rest of the message is malformed. */
export function callIdOf([, id]: WireMessage): number | undefined {
  return Number.isSafeInteger(id) && (id as number) >= 0 ? (id as number) : undefined;
}

/**
 * `onSkipped` applies only to pings.
 * @throws MalformedBytes if a field breaks its limit, so that the receiver would reject it
 */
export function encodeMessage(message: Message, onSkipped?: OnSkipped): WireMessage {
  const { kind } = message;
  try {
    const parts = (MESSAGES[kind] as Declaration<object>).encode(message, kind === 'ping' ? onSkipped : undefined);
    const wire = parts[0] as unknown[];
    let extras = parts[1];
    if (kind === 'request') {
      const call = encodeCall(message.call);
      wire.push(call[0]);
      if (call[1].length > 0) extras = extras.length === 0 ? call[1] : call[1].concat(extras);
      if (extras.length > EXTRAS_MAX) throw malformed(`at most ${EXTRAS_MAX} extra fields`);
    }
    if (extras.length > 0) wire.push(extras);
    return wire as unknown as WireMessage;
  } catch (error) {
    throw inField(kind, error);
  }
}

function encodeCall(call: Call): WireParts {
  try {
    return (CALLS[call.kind].call as Declaration<object>).encode(call);
  } catch (error) {
    throw inField(call.kind, error);
  }
}

/**
 * Returns `undefined` for a kind of message that only a later release knows. `onSkipped` applies only to pings.
 * @throws MalformedBytes, UnknownCall
 */
export function decodeMessage(wire: WireMessage, onSkipped?: OnSkipped): Message | undefined {
  const known = MESSAGE_BY_NUMBER[wire[0]];
  if (!known) return undefined;
  const { kind, declaration } = known;
  const length = kind === 'request' ? declaration.length + 1 : declaration.length;
  try {
    if (wire.length !== length && wire.length !== length + 1) throw malformed(`${length} fields`);
    const extras = wire.length === length ? NO_EXTRAS : wire[length];
    const fixed = wire.length === declaration.length ? wire : wire.slice(0, declaration.length);
    const message: { kind?: MessageKind; call?: Call } = declaration.decode(
      [fixed, extras],
      kind === 'ping' ? onSkipped : undefined,
    );
    message.kind = kind;
    if (kind === 'request') message.call = decodeCall(wire[declaration.length], extras as WireExtras);
    return message as Message;
  } catch (error) {
    throw error instanceof UnknownCall ? error : inField(kind, error);
  }
}

/** For code that watches the messages passing by. `undefined` if the message is of another kind, or malformed. */
export function decodeIfKind<Kind extends MessageKind>(kind: Kind, wire: WireMessage): Message<Kind> | undefined {
  if (kindOf(wire) !== kind) return undefined;
  try {
    return decodeMessage(wire, () => undefined) as unknown as Message<Kind>;
  } catch (error) {
    if (error instanceof MalformedBytes) return undefined;
    throw error;
  }
}

function decodeCall(fixed: unknown, extras: WireExtras): Call {
  if (!beginsWithNumber(fixed)) throw malformed('a call');
  const candidates = CALLS_BY_NUMBER[fixed[0]];
  if (!candidates) throw new UnknownCall(`the call ${fixed[0]} is unknown`);
  const { kind, declaration } =
    candidates.length === 1 ? (candidates[0] as Known<CallKind>) : byMarker(candidates, extras);
  try {
    const call: { kind?: CallKind } = declaration.decode([fixed, extras]);
    call.kind = kind;
    return call as Call;
  } catch (error) {
    throw inField(kind, error);
  }
}

/** Selects among the calls that share a number. The one without a marker is meant only if no marker's tag is present. */
function byMarker(candidates: readonly Known<CallKind>[], extras: WireExtras): Known<CallKind> {
  const sent = new Map(extras);
  const marked = candidates.filter(({ declaration: { marker } }) => marker && sent.has(marker.tag));
  const fits = ({ declaration: { marker } }: Known<CallKind>): boolean => {
    try {
      marker?.decode(sent.get(marker.tag));
      return true;
    } catch {
      return false;
    }
  };
  return (
    marked.find(fits) ?? marked[0] ?? (candidates.find(({ declaration }) => !declaration.marker) as Known<CallKind>)
  );
}

/** @throws MalformedBytes */
export function encodeResult<Kind extends CallKind>(kind: Kind, result: Result<Kind>): unknown {
  try {
    return (CALLS[kind].result as Codec<unknown>).encode(result);
  } catch (error) {
    throw inField(`the result of ${kind}`, error);
  }
}

/** @throws MalformedBytes */
export function decodeResult<Kind extends CallKind>(kind: Kind, wire: unknown): Result<Kind> {
  try {
    return CALLS[kind].result.decode(wire) as Result<Kind>;
  } catch (error) {
    throw inField(`the result of ${kind}`, error);
  }
}
