// Random orders of addresses, so that clients spread over the nodes.

const ranksOfProcess = new Map<string, number>();

/** Returns the addresses in a new random order. */
export function shuffled(addresses: readonly string[]): string[] {
  return byRank(addresses, new Map());
}

/** Returns the addresses in a random order that is the same for all calls of this process. */
export function shuffledForProcess(addresses: readonly string[]): string[] {
  return byRank(addresses, ranksOfProcess);
}

function byRank(addresses: readonly string[], ranks: Map<string, number>): string[] {
  for (const address of addresses) if (!ranks.has(address)) ranks.set(address, Math.random());
  return [...addresses].sort((a, b) => ranks.get(a)! - ranks.get(b)!);
}
