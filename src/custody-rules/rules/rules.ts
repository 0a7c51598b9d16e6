/**
 * The complete set of custody rules. Each rule turns facts about the system into clauses, which state what a
 * coalition (a group of people, companies or roles) can do. docs/internals/custody-model.md explains each
 * rule.
 */
import type { Clause, FactIndex } from '../clause.ts';
import {
  clearCopyRevealsSecret,
  holderHasSecret,
  lockedCopyRevealsSecret,
  memoryRevealsSecret,
  sharesRevealSecret,
  wrappingRevealsMaterial,
} from './has.ts';
import {
  accountControlsProcess,
  hostControlsProcess,
  networkReachesProcess,
  providerControlsHost,
  rootControlsHost,
} from './inside.ts';
import { controlsNextStart, nextStartRevealsMemory } from './next.ts';
import { orderDisclosedContent, processSeesPlaintext } from './pass.ts';
import { credentialReadsPlace, hostReadsPlace, readerReadsPlace } from './reads.ts';
import { unknownPartyHasMaterial } from './unknown.ts';
import { credentialAllowsUse, materialAllowsUse, processAllowsUse } from './use.ts';

/** The rules for the software that is running now. */
const now = [
  ...[
    rootControlsHost,
    providerControlsHost,
    hostControlsProcess,
    accountControlsProcess,
    readerReadsPlace,
    hostReadsPlace,
    credentialReadsPlace,
    holderHasSecret,
    memoryRevealsSecret,
    clearCopyRevealsSecret,
    lockedCopyRevealsSecret,
    sharesRevealSecret,
    wrappingRevealsMaterial,
  ],
  ...[
    credentialAllowsUse,
    processAllowsUse,
    materialAllowsUse,
    processSeesPlaintext,
    orderDisclosedContent,
    unknownPartyHasMaterial,
    networkReachesProcess,
  ],
];

/** Returns the clauses for what a coalition can do now. */
export const clausesNow = (world: FactIndex): readonly Clause[] => now.flatMap((rule) => rule(world));

/** Like `clausesNow`, plus what a coalition gains by replacing a process's software before its next start. */
export const clausesFromNextStart = (world: FactIndex): readonly Clause[] =>
  [...now, controlsNextStart, nextStartRevealsMemory].flatMap((rule) => rule(world));
