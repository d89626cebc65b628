// A transcript has one command on each line, and its reply behind `=>`. A reply that ends in `...` only has to begin so. A command without
// a reply only has to succeed.
import { expect } from 'vitest';
import type { RespClient, RespReply } from '../../../../test/support/redis/resp-client.ts';
import { parseInlineCommand } from './protocol/inline.ts';
import { type Opening, openResp } from './resp.testing.ts';

/** The node's time can pass between two commands, so a TTL may be this much shorter than the transcript says. */
const TTL_SLACK_SECONDS = 5;

interface Line {
  readonly command: string;
  readonly expected: string | undefined;
}

/** Sends the commands one by one to a new node. */
export async function expectTranscript(transcript: string, opening?: Opening): Promise<void> {
  await expectReplies((await openResp(opening)).connect(), transcript);
}

/** Also sends them as one transaction, because many commands take another way there. */
export async function expectAloneAndInMulti(transcript: string): Promise<void> {
  const client = (await openResp()).connect();
  await expectReplies(client, transcript);
  const lines = linesOf(transcript);
  const replies = (await client.pipeline('FLUSHDB', 'MULTI', ...lines.map(wordsOf), 'EXEC')).at(-1);
  compare(lines, Array.isArray(replies) ? replies : lines.map(() => replies ?? null), 'in MULTI');
}

export async function expectReplies(client: RespClient, transcript: string): Promise<void> {
  const lines = linesOf(transcript);
  const replies: RespReply[] = [];
  for (const line of lines) replies.push(await client.send(wordsOf(line)));
  compare(lines, replies, 'one by one');
}

function linesOf(transcript: string): readonly Line[] {
  return transcript
    .trim()
    .split(/\s*\n\s*/)
    .map((line) => {
      const [command = '', expected] = line.split(' => ');
      return { command, expected };
    });
}

function wordsOf({ command }: Line): readonly string[] {
  return parseInlineCommand(command) ?? expect.unreachable(`A quote is not closed: ${command}`);
}

function compare(lines: readonly Line[], replies: readonly RespReply[], how: string): void {
  const wrong = lines.map((line, at) => ({ ...line, got: shown(replies[at]) })).filter((line) => !isRight(line));
  expect(wrong, how).toEqual([]);
}

function isRight({ command, expected, got }: Line & { readonly got: string }): boolean {
  if (expected === undefined) return !/^(?:-[A-Z]|"closed")/.test(got);
  if (command.startsWith('TTL ') && Number(expected) > TTL_SLACK_SECONDS)
    return Number(got) <= Number(expected) && Number(got) >= Number(expected) - TTL_SLACK_SECONDS;
  return expected.endsWith('...') ? got.startsWith(expected.slice(0, -3)) : got === expected;
}

function shown(reply: RespReply | undefined): string {
  if (Array.isArray(reply)) return `[${reply.map(shown).join(' ')}]`;
  if (reply instanceof Set) return `{${[...reply].map(shown).join(' ')}}`;
  if (reply instanceof Map) return `{${[...reply].map((entry) => entry.map(shown).join(':')).join(' ')}}`;
  return typeof reply === 'string' && !/^[-+][a-z]/i.test(reply) ? `"${reply}"` : String(reply);
}
