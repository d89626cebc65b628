import { isProxy } from 'node:util/types';
import { BoundedMap } from '@meridian/core/base/bounded-map';
import { privateFieldsIn, type ReadField, sourceOf } from './private-fields.ts';

/** A field that holds something at the moment. */
export interface Holding {
  /** Such as `Calls.#pending`. */
  readonly place: string;
  /** How many of the things that it held at first it has not been seen without. */
  readonly left: (read: ReadField) => number;
}

export interface Holdings {
  readonly held: readonly Holding[];
  /** What is in the fields whose name says that they cancel a timer. */
  readonly cancellers: (read: ReadField) => readonly unknown[];
}

/** The ports of the simulator, which lead to the whole cluster. */
const OUTSIDE = /^(?:Simulated|VirtualTime|ProcessClock|SeededRandom)/;
/** A field with such a name counts work, unless it is a time or a limit. */
const NAMES_WORK = /^(?!.*(?:Ms|Max)$).*(?:pending|waiting|running|queue|inFlight)/i;

interface Shape {
  readonly privateFields: readonly string[];
  /** The fields that the class counts down. */
  readonly counters: ReadonlySet<string>;
}

const shapes = new WeakMap<object, Shape>();

/**
 * Finds what the objects that can be reached from `root` hold: the entries of their collections, and the counts that have to come down
 * again. Plain objects are mostly data, so their fields count only if their name says that they hold work. Closures are not seen.
 */
export function holdingsOf(root: object, read: ReadField, isKept: (type: string, field: string) => boolean): Holdings {
  const held: Holding[] = [];
  const cancelling: (readonly [object, string])[] = [];
  /** Each object, with the place where it was found. */
  const reached = new Map([[root, '']]);
  const reach = (value: unknown, place: string): void => {
    if (typeof value === 'object' && value && !ArrayBuffer.isView(value) && !reached.has(value))
      reached.set(value, place);
  };
  for (const [holder, foundAt] of reached) {
    if (isCollection(holder)) {
      for (const value of holder.values()) reach(value, foundAt);
      continue;
    }
    if (isProxy(holder)) {
      // It has no private fields. The proxy in front of a cached store passes this call on to that store.
      reach(holder.valueOf(), foundAt);
      continue;
    }
    const type = Object.getPrototypeOf(holder)?.constructor ?? Object;
    if (OUTSIDE.test(type.name)) continue;
    const { privateFields, counters } = shapeOf(type);
    const owner = type === Object ? foundAt : type.name;
    for (const field of [...publicFieldsOf(holder), ...privateFields]) {
      const value = read(holder, field);
      if (typeof value === 'function' && field.includes('cancel')) cancelling.push([holder, field]);
      if (isEmpty(value) || value instanceof BoundedMap) continue;
      const place = `${owner}.${field}`;
      const isSized = typeof sizeOf(value) === 'number';
      // A table of the product's own is judged as a whole.
      if (!isSized || isCollection(value)) reach(value, type === Object ? foundAt : place);
      const mayHoldWork = typeof value === 'number' ? counters.has(field) : type !== Object;
      if (isSized && (mayHoldWork || NAMES_WORK.test(field)) && !isKept(owner, field))
        held.push({ place, left: follow(holder, field, value) });
    }
  }
  return { held, cancellers: (readNow) => cancelling.map(([holder, field]) => readNow(holder, field)) };
}

function shapeOf(type: object): Shape {
  const known = shapes.get(type);
  if (known) return known;
  const source = sourceOf(type);
  const counters = new Set(source.match(/(?<=this\.)#?\w+(?= -=|--)|(?<=--this\.)#?\w+/g));
  const shape = { privateFields: privateFieldsIn(source), counters };
  shapes.set(type, shape);
  return shape;
}

/** Without getters, which may do anything. */
function publicFieldsOf(holder: object): readonly string[] {
  return Object.keys(holder).filter((name) => !Object.getOwnPropertyDescriptor(holder, name)?.get);
}

/** Background work comes and goes, so a collection need never be empty. It is enough that each of its present entries leaves. */
function follow(holder: object, field: string, first: unknown): Holding['left'] {
  if (!isCollection(first)) return (read) => sizeOf(read(holder, field)) ?? 0;
  let entries = entriesOf(first);
  return (read) => {
    const present = new Set(entriesOf(read(holder, field)));
    entries = entries.filter((entry) => present.has(entry));
    return entries.length;
  };
}

/** The keys of a map, and the members of a set or an array. A count of 0 or an empty table for some peer is no entry. */
function entriesOf(value: unknown): readonly unknown[] {
  if (value instanceof Map) return [...value].flatMap(([key, inner]) => (isEmpty(inner) ? [] : [key]));
  return isCollection(value) ? [...value].filter((member) => !isEmpty(member)) : [];
}

function isCollection(value: unknown): value is Map<unknown, unknown> | Set<unknown> | unknown[] {
  return value instanceof Map || value instanceof Set || Array.isArray(value);
}

function isEmpty(value: unknown): boolean {
  return value === undefined || sizeOf(value) === 0;
}

/** `undefined` for what is neither a number nor a collection. */
function sizeOf(value: unknown): number | undefined {
  if (typeof value === 'number') return value;
  if (Array.isArray(value)) return value.length;
  if (typeof value !== 'object' || !value || Object.getPrototypeOf(value) === Object.prototype) return undefined;
  return 'size' in value && typeof value.size === 'number' ? value.size : undefined;
}
