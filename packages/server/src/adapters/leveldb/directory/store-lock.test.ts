import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../temporary-directory.testing.ts';
import { lockStore } from './store-lock.ts';

it('names the directory of a store that is in use', () => {
  const path = temporaryDirectory();
  const lock = lockStore(path);
  onTestFinished(() => lock.release());
  expect(() => lockStore(path)).toThrow(`the store at ${path} is in use`);
});
