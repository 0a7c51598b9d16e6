/** The wording of the plan and the result of `lockholm migrate`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planLines, resultLines } from '../../../src/cli/commands/migrate/text.ts';
import { problemLines } from '../../../src/cli/terminal/copy-problems.ts';
import { Problems } from '../../../src/client-tools/copier/problems.ts';
import type { Outcome } from '../../../src/client-tools/migration/contract.ts';
import { problemOf } from '../../../src/client-tools/migration/problems.ts';

const problems = new Problems();
problems.report(problemOf('cut-over', 'arn:aws:s3:::open'));
const plan = { comes: {}, deletions: {}, removals: [], isCutover: false, mirrored: 0, bytes: 0, feesUsd: 0 };
const outcome: Outcome = {
  plan,
  decisions: [],
  copied: { versions: 0, markers: 0, bytes: 0, archived: 0 },
  deleted: 0,
  updated: 0,
  opened: [],
  adopted: {},
  problems: problems.groups,
  keysToKeep: [],
};

test('keys and buckets that are cut over are not called a closed mirror', () => {
  assert.doesNotMatch(resultLines(outcome, []).join('\n'), /up to date|closed/);
  assert.doesNotMatch(planLines('a', 'b', { ...plan, isCutover: true }).join('\n'), /open/);
  assert.match(resultLines({ ...outcome, plan: { ...plan, mirrored: 1 } }, []).join('\n'), /closed/);
});

test('notes have no number, which would look like their position', () => {
  assert.match(problemLines(problems.groups)[1] ?? '', /^Note: /);
});
