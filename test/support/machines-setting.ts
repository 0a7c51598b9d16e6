/** Builds the setting `machines` for the servers of tests. */
import type { MachineEntry } from '../../src/settings/machine-entries.ts';

/** Returns the flag that lists these machines. Its value has no spaces, unless a path has one. */
export const machinesFlag = (...entries: readonly MachineEntry[]): readonly string[] => [
  '--machines',
  JSON.stringify(entries),
];

/** Joins the lists of all `--machines` flags in `args`, because a server uses only the last one. */
export function joinMachinesFlags(args: readonly string[]): readonly string[] {
  const isList = (at: number) => args[at - 1] === '--machines';
  const entries = args.filter((_, at) => isList(at)).flatMap((list): MachineEntry[] => JSON.parse(list));
  // Of two machines for the same purpose, keep the later one.
  const byPurpose = new Map(
    entries.map((entry) => [entry.kind === 'hsm-host' && !entry.exclusive ? entry : entry.kind, entry]),
  );
  const others = args.filter((arg, at) => arg !== '--machines' && !isList(at));
  return [...others, ...machinesFlag(...byPurpose.values())];
}
