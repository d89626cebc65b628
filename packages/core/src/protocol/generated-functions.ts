// Generates a function for each struct. A loop over field names would be simpler, but V8 cannot specialize one loop for
// a hundred kinds of object, and it made messages two to three times as expensive. The source text is built only from the
// names in our own declarations.

/** Converts the value of one field. */
type Convert = (value: never) => unknown;

export interface Position {
  /** `undefined` if the position has no field in the object. */
  readonly name: string | undefined;
  readonly convert: Convert;
}

/** Returns the error to throw if converting the position `at` has failed. */
type OnError = (at: number, error: unknown) => unknown;

function generate<Result>(positions: readonly Position[], onError: OnError, body: string): (input: never) => Result {
  const parameters = positions.map((_, at) => `convert${at}`);
  const source = `'use strict'; return (input) => { let at = 0; try { ${body} } catch (error) { throw onError(at, error); } };`;
  // oxlint-disable-next-line typescript/no-implied-eval -- the source has no input from outside.
  return new Function('onError', ...parameters, source)(onError, ...positions.map(({ convert }) => convert));
}

const member = (name: string | undefined): string =>
  name === undefined ? 'undefined' : `input[${JSON.stringify(name)}]`;

/** Converts an object to an array. Beyond the first `lengthMin` positions, the array ends with the last field that is set. */
export function toArray(
  positions: readonly Position[],
  lengthMin: number,
  onError: OnError,
): (value: never) => unknown[] {
  const items = positions.map(({ name }, at) => `(at = ${at}, convert${at}(${member(name)}))`);
  const arrayOf = (length: number): string => `return [${items.slice(0, length).join(', ')}];`;
  const longer = positions.map(({ name }, at) => `if (${member(name)} !== undefined) ${arrayOf(at + 1)}`);
  return generate(positions, onError, [...longer.slice(lengthMin).reverse(), arrayOf(lengthMin)].join('\n'));
}

/**
 * Converts an array with at least `lengthMin` items to an object. The object also has the fields `laterNames`, as
 * `undefined`, because setting a field is faster than adding one.
 */
export function toObject(
  positions: readonly Position[],
  lengthMin: number,
  laterNames: readonly string[],
  onError: OnError,
): (wire: never) => Record<string, unknown> {
  const steps = positions.map((_, at) => {
    const converted = `(at = ${at}, convert${at}(input[${at}]))`;
    return `const value${at} = ${at < lengthMin ? converted : `input.length > ${at} ? ${converted} : undefined`};`;
  });
  const fields = [
    ...positions.flatMap(({ name }, at) => (name === undefined ? [] : [`${JSON.stringify(name)}: value${at}`])),
    ...laterNames.map((name) => `${JSON.stringify(name)}: undefined`),
  ];
  return generate(positions, onError, [...steps, `return { ${fields.join(', ')} };`].join('\n'));
}

/** Returns the values of an object's fields, in the order of `names`. */
export function fieldReader(names: readonly string[]): (value: never) => unknown[] {
  return generate([], (_at, error) => error, `return [${names.map(member).join(', ')}];`);
}
