/** All control characters except line feeds and tabs. */
const CONTROLS = /[^\P{Cc}\n\t]/gu;

/**
 * Escapes control characters in the form `\u001b`, so that the text cannot control a terminal. Line feeds and tabs are kept. JSON
 * text keeps its meaning, and needs this too, because JSON allows the controls from U+007F to U+009F unescaped.
 */
export function escapeControls(text: string): string {
  return text.replace(CONTROLS, (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
