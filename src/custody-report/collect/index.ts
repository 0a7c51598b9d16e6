/** Collects the facts and notes about a subject. See README.md. */

// `Collector.open` reads what all subjects share, and `collect` returns the facts about one subject.

export { type Collected, Collector, type FactsOfCopies } from './collector.ts';
export { Stolen, type TheftParts } from './secrets/stolen.ts';
export type { Note, Warning } from './shared/notes.ts';

// The collector's input, which a simulation may replace.

export { type Declared, declaredFacts, type HsmFacts, type Sources } from '../sources/index.ts';

// Facts that the caller adds, for a simulated seal or for a copy of the data.

export { disclosedCopyFacts } from './copies/disclosures.ts';
export { slotHolderFacts } from './machines/machine.ts';

// Notes that follow from the subject alone.

export { migrationNotes } from './copies/migrated.ts';
