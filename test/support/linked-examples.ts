/** The files in `examples/` that a page of the guide links to, in its order, with paths from the repository's root. */
export function examplesLinkedBy(page: string): string[] {
  return [...new Set(page.match(/(?<=\]\(\.\.\/\.\.\/)examples\/[^)]+/g))];
}
