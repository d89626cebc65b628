// Applies JSON merge patches (RFC 7396) directly to bytes, without parsing values. The *target* is the JSON object
// that a patch is applied to.

import { JSON_DEPTH_MAX, JsonError, JsonScanner } from '../../base/json/scanner.ts';
import { textOfUtf8 } from '../../base/texts.ts';
import { readName, skipValue } from './json-members.ts';
import { MemberTable } from './member-table.ts';

/**
 * The maximum size of the value, the patch and the result of a JSON merge. A merge blocks all other requests. At this
 * size it takes about 10 ms of CPU time if the value has only tiny fields, and 2 ms otherwise.
 */
export const MERGE_BYTES_MAX = 1024 * 1024;
/** The maximum number of fields in a patch, including nested fields. Each takes about a microsecond to merge. */
export const PATCH_FIELDS_MAX = 10_000;

const QUOTE = 0x22;
const COMMA = 0x2c;
const BRACE_OPEN = 0x7b;
const BRACE_CLOSE = 0x7d;
const LETTER_N = 0x6e;

const COMMA_BYTES = Uint8Array.of(COMMA);
const EMPTY_OBJECT = Uint8Array.of(BRACE_OPEN, BRACE_CLOSE);

/** A member of an object in the patch, as offsets into the patch: its name starts at `nameFrom`, and its value is `from` to `to`. */
interface Member {
  readonly nameFrom: number;
  readonly from: number;
  readonly to: number;
  /** The members of this member's value, if that value is an object. */
  readonly members: Members | undefined;
  readonly isRemoval: boolean;
  /**
   * Tells `MergeBuilder.merge` whether the object that it is merging already has this name, or needs it appended. That
   * method numbers the objects from 1, and stores the number here when it finds the name. Initially 0.
   */
  lastMatchedObject: number;
}
type Members = MemberTable<Member>;
/** Whether a patch member is a removal, given its JSON and its index among the patch's members. */
type IsRemoval = (json: Uint8Array, at: number) => boolean;

/**
 * Whether a member of a merge patch removes its field. The removal value is `null`, or the string
 * `removeWith` if the merge specifies one.
 */
export function removesField(json: Uint8Array, removeWith: string | undefined): boolean {
  if (removeWith === undefined) return json[0] === LETTER_N;
  // The length check avoids parsing long strings. An escaped character takes at most six bytes.
  return json[0] === QUOTE && json.length <= 6 * removeWith.length + 2 && JSON.parse(textOfUtf8(json)) === removeWith;
}

/**
 * Applies a JSON merge patch (RFC 7396), and returns `undefined` if `target` is not a JSON object. Members that the
 * patch does not mention keep their bytes, so numbers beyond double precision stay exact. If an object has a duplicate
 * name, both members are changed, because parsers disagree about which one counts.
 * @throws JsonError if the patch is not a JSON object, RangeError if the patch or the result is too large
 */
export function mergeJson(target: Uint8Array, patch: Uint8Array, removeWith?: string): Uint8Array | undefined {
  const builder = new MergeBuilder(patch, MERGE_BYTES_MAX);
  const members = readPatch(new JsonScanner(patch), true, (json) => removesField(json, removeWith));
  return applyPatch(target, builder, members);
}

/**
 * Like `mergeJson`, but a patch member that is an object replaces the target's member instead of being
 * merged into it. There is no size limit, because readers use this to apply changes that were already
 * accepted. `removals` flags which members of the patch are removals.
 */
export function replaceMembers(
  target: Uint8Array,
  patch: Uint8Array,
  removals: readonly boolean[],
): Uint8Array | undefined {
  const members = readPatch(new JsonScanner(patch), false, (_json, at) => removals[at] === true);
  return applyPatch(target, new MergeBuilder(patch, Number.POSITIVE_INFINITY), members);
}

function applyPatch(target: Uint8Array, builder: MergeBuilder, members: Members): Uint8Array | undefined {
  try {
    const scanner = new JsonScanner(target);
    builder.merge(scanner, members);
    scanner.expectEnd();
    return builder.result();
  } catch (error) {
    if (error instanceof JsonError) return undefined;
    throw error;
  }
}

/**
 * Indexes the members of a patch by name. With `isMerge`, as for `mergeJson`, nested objects are indexed too, and
 * `PATCH_FIELDS_MAX` applies. Without it, as for `replaceMembers`, a nested object is a value like any other.
 */
function readPatch(scanner: JsonScanner, isMerge: boolean, isRemovalMember: IsRemoval): Members {
  let fields = 0;
  const readObject = (depth: number): Members => {
    if (depth > JSON_DEPTH_MAX) throw new JsonError(`is nested more than ${JSON_DEPTH_MAX} levels deep`);
    const table: Members = new MemberTable();
    scanner.take(BRACE_OPEN, 'an object');
    if (scanner.takeIf(BRACE_CLOSE)) return table;
    do {
      const at = fields++;
      if (isMerge && fields > PATCH_FIELDS_MAX)
        throw new RangeError(`the JSON patch has more than ${PATCH_FIELDS_MAX} fields; split it into smaller patches`);
      scanner.peek();
      const nameFrom = scanner.offset;
      const name = readName(scanner);
      const isObject = scanner.peek() === BRACE_OPEN && isMerge;
      const from = scanner.offset;
      const members = isObject ? readObject(depth + 1) : skipValue(scanner);
      const isRemoval = isRemovalMember(scanner.bytes.subarray(from, scanner.offset), at);
      table.set(name, { nameFrom, from, to: scanner.offset, members, isRemoval, lastMatchedObject: 0 });
    } while (scanner.takeIf(COMMA));
    scanner.take(BRACE_CLOSE, 'a comma or the end of the object');
    return table;
  };
  const members = readObject(1);
  scanner.expectEnd();
  return members;
}

/** Builds the result of a merge as a list of byte ranges of the target and the patch, which are copied once at the end. */
class MergeBuilder {
  readonly #patch: Uint8Array;
  readonly #bytesMax: number;
  readonly #pieces: { readonly bytes: Uint8Array; readonly from: number; to: number }[] = [];
  #length = 0;
  #objectCount = 0;

  constructor(patch: Uint8Array, bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#patch = patch;
    this.#ensureSize(patch.length);
  }

  result(): Uint8Array {
    const result = new Uint8Array(this.#length);
    let at = 0;
    for (const { bytes, from, to } of this.#pieces) {
      result.set(bytes.subarray(from, to), at);
      at += to - from;
    }
    return result;
  }

  #appendRange(bytes: Uint8Array, from: number, to: number): void {
    const last = this.#pieces.at(-1);
    if (last?.bytes === bytes && last.to === from) last.to = to;
    else this.#pieces.push({ bytes, from, to });
    this.#length += to - from;
    this.#ensureSize(this.#length);
  }

  /** Reads the next object from `scanner`, and appends it to the result with `patch` applied. */
  merge(scanner: JsonScanner, patch: Members): void {
    const { bytes } = scanner;
    const objectNumber = ++this.#objectCount;
    scanner.take(BRACE_OPEN, 'an object');
    const start = scanner.offset;
    const isEmpty = scanner.peek() === BRACE_CLOSE;
    const spaceEnd = scanner.offset;
    let end = start;
    let count = 0;
    this.#appendRange(bytes, start - 1, start);
    for (let from = start; !isEmpty; from = scanner.offset) {
      const change = patch.get(readName(scanner));
      if (change) change.lastMatchedObject = objectNumber;
      if (this.#mergeMember(scanner, from, change, count === 0)) count++;
      end = scanner.offset;
      if (!scanner.takeIf(COMMA)) break;
    }
    for (const member of patch.members) {
      if (member.lastMatchedObject === objectNumber || member.isRemoval) continue;
      if (count++ > 0) this.#appendRange(COMMA_BYTES, 0, 1);
      // Repeat the white space before the object's first member, so that a new member is indented like the others.
      this.#appendRange(bytes, start, spaceEnd);
      this.#appendRange(this.#patch, member.nameFrom, member.from);
      this.#appendPatchValue(member);
    }
    scanner.take(BRACE_CLOSE, 'a comma or the end of the object');
    this.#appendRange(bytes, end, scanner.offset);
  }

  /**
   * Appends one member of the target to the result, with `change` applied. The member starts at `from`, just after its comma, and
   * the scanner is at its value. Returns `false` if the patch deletes the member.
   */
  #mergeMember(scanner: JsonScanner, from: number, change: Member | undefined, isFirst: boolean): boolean {
    const { bytes } = scanner;
    const kind = scanner.peek();
    const valueFrom = scanner.offset;
    if (change?.isRemoval) {
      skipValue(scanner);
      return false;
    }
    this.#appendRange(bytes, isFirst ? from : from - 1, valueFrom);
    if (change?.members && kind === BRACE_OPEN) {
      this.merge(scanner, change.members);
      return true;
    }
    skipValue(scanner);
    if (change) this.#appendPatchValue(change);
    else this.#appendRange(bytes, valueFrom, scanner.offset);
    return true;
  }

  #appendPatchValue({ from, to, members }: Member): void {
    // Merging into an empty object leaves out the members that the patch removes, as RFC 7396 requires.
    if (members) this.merge(new JsonScanner(EMPTY_OBJECT), members);
    else this.#appendRange(this.#patch, from, to);
  }

  #ensureSize(bytes: number): void {
    if (bytes > this.#bytesMax)
      throw new RangeError(`the patched JSON value would exceed ${this.#bytesMax} bytes; split it across several keys`);
  }
}
