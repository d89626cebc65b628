import { describe, expect, it } from 'vitest';
import { finish } from './finish.testing.ts';
import { JsonWriter } from './writer.ts';

function* written(text: string, pauses: number): Generator<void, JsonWriter> {
  for (let pause = 0; pause < pauses; pause++) yield;
  const json = new JsonWriter();
  json.ascii(text);
  return json;
}

const textOf = (json: JsonWriter) => json.finishedParts().join('');

describe('JsonWriter', () => {
  it('adds finished work at once', () => {
    const json = new JsonWriter();
    json.appendDeferred(written('1', 0), 10);
    expect([json.isFinished, textOf(json)]).toEqual([true, '1']);
  });

  it('writes long base64 in steps', () => {
    const [json, bytes] = [new JsonWriter(), Buffer.alloc(1_000_000, 'seven b')];
    expect(finish(json.base64(bytes)).pauses).toBe(5);
    expect(textOf(json)).toBe(`"${bytes.toString('base64')}"`);
  });

  it('finishes work that paused, and keeps the order', () => {
    const json = new JsonWriter();
    json.ascii('[');
    json.appendDeferred(written('1', 2), 10);
    json.ascii(',');
    json.appendDeferred(written('2', 0), 10);
    json.appendDeferred(written(',3', 1), 10);
    json.ascii(']');
    expect([json.isFinished, json.byteLength]).toEqual([false, 24]);
    const { result, pauses } = finish(json.finish());
    expect([result.isFinished, result.byteLength, textOf(result), pauses]).toEqual([true, 7, '[1,2,3]', 1]);
  });
});
