/** Checks that the outcome of an order agrees with the custody report. */

import type { CompareEncryptionResponse } from '../../../src/base/aws/shapes/lockholm.ts';
import type { Report, SubjectReport } from '../../../src/custody-report/evaluate/model/report.ts';
import type { Arrangement } from '../common/arrangement.ts';
import type { Attempt, Gain } from '../order/attempt.ts';
import { expectedOf } from './expected.ts';
import { rowOf, subjectIn } from './reports.ts';

export interface Result {
  readonly arrangement: Arrangement;
  readonly obtained: Readonly<Record<Gain, boolean>>;
  readonly contradictions: readonly string[];
}

/**
 * The actors who can do what the tour does. Getting material needs the disk; using a key also needs the
 * machine.
 */
const able = {
  material: ['staff', 'service-account', 'operator-as-one', 'attacker-with-disk'],
  use: ['staff', 'service-account', 'operator-as-one'],
} as const;

/** Returns a contradiction if the report is too optimistic about something that the tour obtained. */
function findOptimisticVerdicts(subject: SubjectReport, gain: Gain): readonly string[] {
  const question = gain === 'material' ? 'M' : 'U';
  const better = able[gain].filter((actor) => rowOf(subject, actor).cells[question].answer !== 'alone');
  return better.length === 0
    ? []
    : [`${gain} was obtained, and the report does not answer "alone" for ${better.join(', ')}`];
}

export function resultOf(arrangement: Arrangement, attempts: readonly Attempt[], report: Report): Result {
  const subject = subjectIn(report, arrangement.subject);
  const expected = expectedOf(subject, report.validAt.time);
  const got = (gain: Gain) => attempts.some((attempt) => attempt.got.includes(gain));
  const obtained = { material: got('material'), use: got('use') };
  const contradictions = (['material', 'use'] as const).flatMap((gain) => [
    ...(obtained[gain] === expected[gain]
      ? []
      : [
          `${gain} was ${obtained[gain] ? '' : 'not '}obtained; by the rules the tour's own powers give: ${expected.text}`,
        ]),
    ...(obtained[gain] ? findOptimisticVerdicts(subject, gain) : []),
  ]);
  return { arrangement, obtained, contradictions };
}

/**
 * Returns a contradiction for each answer about the real key that differs from the comparison, which
 * simulates one.
 */
export function levelContradictions(
  { option, subject }: Arrangement,
  report: Report,
  { Parties, Options }: CompareEncryptionResponse,
): readonly string[] {
  const { answers } = subjectIn(report, subject);
  return Parties.flatMap(({ Actor }, index) => {
    // The comparison assumes that the secrets of HSMs on the server are saved there, where a thief finds
    // them. The tour's customer works from another machine.
    if (option === 'custom-key-store' && Actor === 'stolen-server') return [];
    const supposed = Options.find(({ Id }) => Id === option)?.Ratings[index]?.Level;
    const real = answers.find(({ actor }) => actor === Actor)?.level;
    return real === supposed
      ? []
      : `${option}: ${Actor} gets ${real} for the real key, and ${supposed} in the comparison`;
  });
}
