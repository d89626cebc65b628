import { expect, it } from 'vitest';
import { escapeControls } from './control-characters.ts';

it('escapes all that can control a terminal, and keeps lines, tabs and letters', () => {
  expect(escapeControls('\x1b[2J\r\x7f\x9b\n\tä')).toBe('\\u001b[2J\\u000d\\u007f\\u009b\n\tä');
});
