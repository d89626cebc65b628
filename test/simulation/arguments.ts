import { type ParseArgsOptionsConfig, parseArgs } from 'node:util';
import { type Kind, kindOf, OTHER_KINDS } from './kinds.ts';

/** Ends the program because of a wrong argument, as all functions in this file do. */
export function refuse(reason: string): never {
  console.error(reason);
  process.exit(2);
}

export function readOptions<const Options extends ParseArgsOptionsConfig>(options: Options) {
  try {
    const { values, tokens } = parseArgs({ options, tokens: true });
    const given = tokens.flatMap((token) => (token.kind === 'option' ? token.name : []));
    const repeated = given.find((name, at) => given.indexOf(name) < at);
    return repeated ? refuse(`--${repeated} is given twice.`) : values;
  } catch (error) {
    return refuse(`${(error as Error).message}\n--help lists the options.`);
  }
}

export function positiveNumber(option: string, text: string): number {
  const number = Number(text);
  return number > 0 && Number.isFinite(number) ? number : refuse(`--${option} takes a number above 0, not "${text}".`);
}

export function wholeNumber(option: string, text: string): number {
  const number = Number(text);
  return number > 0 && Number.isSafeInteger(number)
    ? number
    : refuse(`--${option} takes a whole number above 0, not "${text}".`);
}

/** It loads the product, so planted bugs need their hooks in place before. */
export async function kindCalled(name: string): Promise<Kind> {
  const kind = kindOf(name);
  const alone = kind.names?.find((part) => Object.hasOwn(OTHER_KINDS, part));
  if (alone) refuse(`"${alone}" has a script of its own, and cannot be combined.`);
  const rejection = kind.names && (await import('./runner/plan.ts')).rejectionOf(kind.names);
  return rejection ? refuse(`${rejection} \`npm run sim -- --help\` lists the kinds.`) : kind;
}
