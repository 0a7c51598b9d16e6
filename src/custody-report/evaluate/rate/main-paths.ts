/** Finds the access paths that the HTML custody report draws, from the facts in a finished report. */

import type { Level } from '@lockholm/base/aws/shapes/lockholm/custody';
import type { Actor } from '@lockholm/custody-rules/actors';
import type { Path } from '@lockholm/custody-rules/explain';
import { nameOfActor } from '../model/actor-names.ts';
import type { SubjectReport } from '../model/report.ts';
import { LevelRater, pathOf } from './level-rater.ts';
import { mainParties } from './main-parties.ts';

/** The path of one of the parties that the report shows by default. */
export interface MainPath extends Path {
  readonly actor: Actor;
  /** The actor's name within a sentence. */
  readonly name: string;
  readonly level: Level;
}

/** Returns a path for each main party that has one. `at` is the report's time. */
export function findMainPaths(subject: SubjectReport, at: string): readonly MainPath[] {
  const levelRater = new LevelRater({ facts: { at, facts: subject.facts } }, subject.evaluated);
  return mainParties(levelRater.evaluation).flatMap((actor) => {
    const standing = levelRater.withoutYou(actor);
    const { level } = standing;
    const path = level === 'no' || level === 'not-known' ? undefined : pathOf(standing);
    return path ? [{ ...path, actor, name: nameOfActor(levelRater.evaluation, actor), level }] : [];
  });
}
