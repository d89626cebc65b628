import { type ParseArgsOptionsConfig, parseArgs } from 'node:util';
import { type Kind, kindOf } from './kinds.ts';
import { refusalOf } from './runner/plan.ts';

/** Ends the program because of a wrong argument, as all functions in this file do. */
export function refuse(reason: string): never {
  console.error(reason);
  process.exit(2);
}

export function readOptions<const Options extends ParseArgsOptionsConfig>(options: Options) {
  try {
    return parseArgs({ options }).values;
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

export function kindCalled(name: string): Kind {
  const kind = kindOf(name);
  const refusal = kind.names && refusalOf(kind.names);
  return refusal ? refuse(`${refusal} \`npm run sim -- --help\` lists the kinds.`) : kind;
}
