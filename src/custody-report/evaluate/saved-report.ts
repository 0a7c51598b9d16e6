/** Evaluates the facts in a finished custody report. Commands use this file, so it loads no collector. */

export { breachesOf, type Condition, ConditionError, parseCondition } from './rate/fail-if.ts';
export { findMainPaths } from './rate/main-paths.ts';
