/** Returns the entry of `known` that is most similar to `word`, within an edit distance of `distanceMax`. */
export function findClosestWord(
  word: string,
  known: Iterable<string>,
  distanceMax = Math.ceil(word.length / 3),
): string | undefined {
  let best: string | undefined;
  let bestDistance = distanceMax + 1;
  for (const candidate of known) {
    const distance = editDistance(word.toLowerCase(), candidate.toLowerCase());
    if (distance < bestDistance) [best, bestDistance] = [candidate, distance];
  }
  return best;
}

/** Returns `, did you mean 'x'?`, or an empty string. */
export function didYouMeanSuffix(word: string, known: Iterable<string>): string {
  const suggestion = findClosestWord(word, known);
  return suggestion === undefined ? '' : `, did you mean '${suggestion}'?`;
}

/**
 * The Levenshtein distance: how many letters must be added, removed or changed to turn one word into
 * the other (Wagner and Fischer, 1974).
 */
function editDistance(from: string, to: string): number {
  let row = Array.from({ length: to.length + 1 }, (_, at) => at);
  for (let i = 1; i <= from.length; i++) {
    const next = [i];
    for (let j = 1; j <= to.length; j++) {
      const substitutionCost = (row[j - 1] as number) + (from[i - 1] === to[j - 1] ? 0 : 1);
      next.push(Math.min(substitutionCost, (row[j] as number) + 1, (next[j - 1] as number) + 1));
    }
    row = next;
  }
  return row[to.length] as number;
}
