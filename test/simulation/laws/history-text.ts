// A history as text, which means the same however the random histories change:
//
//   fields, lww, clocks 0 45 0: put a=v1 at 0; heal; read at 1; merge a=v2 at 0; send at 0 to 1; save b=v3 at 1
//
// It names its workload and its setting, and then its steps. `at` and `to` name replicas, and `ttl` and `for` take milliseconds.

import { type History, REPLICAS, SETTINGS, type Step, WORKLOADS, type Workload } from './histories.ts';

/** What a step has where its text says nothing. */
export const PLAIN_STEP = {
  client: 0,
  ttlMs: undefined,
  isUsual: false,
  asksRefusal: false,
  rank: 0,
} satisfies Partial<Step>;

/** The member of a step that each word sets: to the number after the word, or else to true. */
const NUMBERS = { at: 'at', to: 'to', client: 'client', rank: 'rank', ttl: 'ttlMs', for: 'waitMs' } as const;
const FLAGS = {
  valueContext: 'isUsual',
  burst: 'isUsual',
  removing: 'isUsual',
  sending: 'isUsual',
  refusing: 'asksRefusal',
} as const;

type Word = keyof typeof NUMBERS | keyof typeof FLAGS | 'field' | 'field=value';

/** What each action takes, in the order of its text. `history-run.ts` says what they do. */
const ACTIONS: Readonly<Record<string, readonly Word[]>> = {
  wait: ['for'],
  send: ['at', 'to'],
  heal: [],
  collect: ['at'],
  merge: ['field=value', 'at'],
  create: ['field=value', 'at', 'ttl'],
  remove: ['field', 'at'],
  reset: ['at', 'removing'],
  clear: ['at'],
  touch: ['at', 'ttl'],
  widen: ['at'],
  add: ['at', 'ttl', 'burst'],
  hit: ['at', 'sending', 'to', 'rank'],
  put: ['field=value', 'at', 'ttl'],
  delete: ['at'],
  read: ['at', 'client', 'valueContext', 'rank'],
  save: ['field=value', 'at', 'client', 'refusing'],
  update: ['field=value', 'at', 'valueContext', 'rank', 'refusing'],
  drain: ['at', 'client'],
};

export function printHistory({ name, setting, isLww, aheadMs, steps }: History): string {
  const around = { plain: '', removal: ', removal', clocks: `, clocks ${aheadMs.join(' ')}` }[setting];
  return `${name}${isLww ? ', lww' : ''}${around}: ${steps.map(printStep).join('; ')}`;
}

/** Takes what `printHistory` gives, with any spaces and line breaks between the words. Throws for all else. */
export function parseHistory(text: string): History {
  const line = text.trim().replaceAll(/\s+/g, ' ');
  const [head = '', steps = ''] = line.split(': ');
  const [name = '', ...words] = head.split(/,? /);
  const workload = (WORKLOADS as Readonly<Record<string, Workload>>)[name];
  if (!workload) throw new Error(`There is no workload called "${name}".`);
  const setting = SETTINGS.find((one) => words.includes(one)) ?? 'plain';
  const history = {
    name,
    workload,
    setting,
    isLww: words.includes('lww'),
    aheadMs: setting === 'clocks' ? words.slice(-REPLICAS).map(Number) : Array<number>(REPLICAS).fill(0),
    steps: steps.split('; ').map(parseStep),
  };
  if (printHistory(history) !== line) throw new Error(`"${line}" would be played as "${printHistory(history)}".`);
  return history;
}

function printStep(step: Step): string {
  const parts = wordsOf(step.action).map((word) => {
    if (word === 'field') return step.field;
    if (word === 'field=value') return `${step.field}=${step.value}`;
    if (isFlag(word)) return step[FLAGS[word]] && word;
    const member = NUMBERS[word];
    return step[member] !== (PLAIN_STEP as Partial<Step>)[member] && `${word} ${step[member]}`;
  });
  return [step.action, ...parts].filter(Boolean).join(' ');
}

function parseStep(text: string): Step {
  const [action = '', ...given] = text.split(' ');
  const members = wordsOf(action).map((word) => {
    if (word === 'field' || word === 'field=value') {
      const [field = '', value = ''] = given[0]?.split('=') ?? [];
      return { field, value };
    }
    if (!given.includes(word)) return {};
    return isFlag(word) ? { [FLAGS[word]]: true } : { [NUMBERS[word]]: Number(given[given.indexOf(word) + 1]) };
  });
  return Object.assign({ action, at: 0, to: 0, field: '', value: '', waitMs: 0 }, PLAIN_STEP, ...members);
}

function wordsOf(action: string): readonly Word[] {
  const words = ACTIONS[action];
  if (!words) throw new Error(`There is no action called "${action}".`);
  return words;
}

function isFlag(word: Word): word is keyof typeof FLAGS {
  return word in FLAGS;
}
