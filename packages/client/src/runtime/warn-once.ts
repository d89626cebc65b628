/** Caps the warnings, so that they flood neither the log nor the memory. */
const WARNINGS_MAX = 100;
const warnedSubjects = new Set<string>();

/** Warns of a problem that no call fails with, once per process and `subject`. */
export function warnOnce(subject: string, warning: string): void {
  if (warnedSubjects.has(subject) || warnedSubjects.size >= WARNINGS_MAX) return;
  warnedSubjects.add(subject);
  console.warn(`Meridian: ${warning}`);
}
