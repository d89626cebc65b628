// Parsers for each type of setting value, such as a number of bytes or a list of hosts. They are used for flags,
// environment variables, meridian.yaml, and the parameters of database URLs.

import { isIP } from 'node:net';

/** A parser for the text of a setting. `expected` completes the sentence "expected ...". */
export interface SettingParser<Value> {
  readonly expected: string;
  /** Returns `undefined` if the text is not a valid value. */
  parse(text: string): Value | undefined;
}

export function text(expected = 'a text'): SettingParser<string> {
  return { expected, parse: (input) => (input === '' ? undefined : input) };
}

export function textMatching(pattern: RegExp, expected: string): SettingParser<string> {
  return { expected, parse: (input) => (pattern.test(input) ? input : undefined) };
}

export function integer(min: number, max: number): SettingParser<number> {
  return {
    expected: `a whole number from ${min} to ${max}`,
    parse: (input) => inRange(/^\d{1,15}$/.test(input) ? Number(input) : Number.NaN, min, max),
  };
}

const BYTE_UNITS: Readonly<Record<string, number>> = { '': 1, KiB: 1_024, MiB: 1_024 ** 2, GiB: 1_024 ** 3 };

/** A number of bytes, also written as `64KiB`, `8MiB` or `1GiB`. */
export function bytes(min: number, max: number): SettingParser<number> {
  return {
    expected: `bytes, KiB, MiB or GiB, from ${bytesText(min)} to ${bytesText(max)}`,
    parse: (input) => {
      const [, digits, unit] = /^(\d{1,15})(|KiB|MiB|GiB)$/.exec(input) ?? [];
      return inRange(Number(digits) * (BYTE_UNITS[unit ?? ''] ?? Number.NaN), min, max);
    },
  };
}

export function bytesText(count: number): string {
  const unit = Object.entries(BYTE_UNITS).findLast(([, size]) => count >= size && count % size === 0);
  return unit ? `${count / unit[1]}${unit[0]}` : String(count);
}

export function flag(): SettingParser<boolean> {
  const values = new Map([
    ['true', true],
    ['false', false],
  ]);
  return { expected: 'true or false', parse: (input) => values.get(input.toLowerCase()) };
}

export function choice<const Choice extends string>(...choices: readonly Choice[]): SettingParser<Choice> {
  return {
    expected: `one of ${choices.join(', ')}`,
    parse: (input) => choices.find((candidate) => candidate === input),
  };
}

function list(expected: string, isValid: (parts: readonly string[]) => boolean): SettingParser<readonly string[]> {
  return {
    expected,
    parse: (input) => {
      const parts = input.split(',').map((part) => part.trim());
      return isValid(parts) ? parts : undefined;
    },
  };
}

/** Names separated by commas. */
export function names(expected: string): SettingParser<readonly string[]> {
  return list(expected, (parts) => !parts.includes('') && new Set(parts).size === parts.length);
}

const HOST_AND_PORT = /^(?:[\w.-]+|\[[\da-f:.]+\]):\d{1,5}\/?$/i;

/** Origins as browsers send them, separated by commas, or `*`. */
export function origins(): SettingParser<readonly string[]> {
  const isOrigin = (part: string) => part === '*' || (URL.canParse(part) && new URL(part).origin === part);
  return list('origins such as https://app.example, separated by commas, or *', (parts) => parts.every(isOrigin));
}

const HOST_PATTERN = /^(?:\*|(?:\*\.)?[\w-]+(?:\.[\w-]+)*\.?|\[[\da-f:.]+\])$/i;

/** Hosts as in URLs, separated by commas. `*.example` matches all subdomains of `example`, and `*` matches any host. */
export function hosts(): SettingParser<readonly string[]> {
  return list('hosts without a port, such as db.example or *.db.example, separated by commas, or *', (parts) =>
    parts.every((part) => HOST_PATTERN.test(part)),
  );
}

/** IP addresses and subnets, separated by commas. */
export function subnets(): SettingParser<readonly string[]> {
  return list('IP addresses or subnets such as 10.0.0.0/8, separated by commas', (parts) => parts.every(isSubnet));
}

function isSubnet(text: string): boolean {
  const [address = '', bits, ...extraParts] = text.split('/');
  const version = address.includes('%') ? 0 : isIP(address);
  if (version === 0 || extraParts.length > 0) return false;
  return bits === undefined || (/^\d{1,3}$/.test(bits) && Number(bits) <= (version === 4 ? 32 : 128));
}

/** `HOST:PORT`, or `off`. */
export function listenAddress(canBeOff = true): SettingParser<string> {
  return {
    expected: canBeOff ? 'HOST:PORT, such as 127.0.0.1:6379, or off' : 'HOST:PORT, such as 0.0.0.0:8001',
    parse: (input) => {
      const isAddress = HOST_AND_PORT.test(input) && integer(1, 65_535).parse(input.slice(input.lastIndexOf(':') + 1));
      return isAddress || (canBeOff && input === 'off') ? input : undefined;
    },
  };
}

export function httpUrl(): SettingParser<string> {
  return {
    expected: 'an http or https URL, or HOST:PORT',
    parse: (input) => {
      const text = HOST_AND_PORT.test(input) ? `http://${input}` : input;
      const url = URL.canParse(text) ? new URL(text) : undefined;
      return url?.protocol === 'http:' || url?.protocol === 'https:' ? text.replace(/\/+$/, '') : undefined;
    },
  };
}

function inRange(value: number, min: number, max: number): number | undefined {
  return value >= min && value <= max ? value : undefined;
}
