/**
 * The API operations of the custody report, which answers "who can read this data without its owner?". The
 * operator's socket and the tenant-facing service `lockholm` share them. A "subject" is the key, bucket,
 * object, volume or cluster that a question is about.
 */

import type { Path } from '@lockholm/base/aws/shapes/lockholm';
import { randomUUID } from '@lockholm/base/crypto/random';
import { ServiceError, validationError } from '@lockholm/base/errors';
import { TooManyWays } from '@lockholm/custody-rules/evaluate-facts';
import { SubjectError } from '@lockholm/custody-rules/subject-name';
import type { CustodyApi } from '@lockholm/lockholm-api';
import { EmptyBucketError } from './collect/subjects.ts';
import { type ReporterParts, withSetUp } from './evaluate/index.ts';
import { toApiRating } from './evaluate/results.ts';
import { packReport } from './format/packed.ts';
import { signPage } from './format/signed.ts';
import type { ExplainedPath } from './present/index.ts';
import { compareEncryption } from './reporter/compare.ts';
import { Reporter } from './reporter/reporter.ts';

/** Subjects per page. Within a page, subjects that are protected identically share one evaluation. */
export const PAGE = 200;
/**
 * Matches the random prefix of a pagination cursor. The signatures of two consecutive pages both cover the
 * cursor, so the prefix prevents mixing pages from different reports.
 */
const CURSOR_NONCE = /^[0-9a-f-]{36}:/;

const OTHER_SET_UP = 'This answer is for a hypothetical deployment, and not for the declared one.';

export type SharedApi = Pick<
  CustodyApi,
  'AskCustody' | 'CompareEncryption' | 'ExplainCustody' | 'ReportCustody'
>;

/** Returns the operations. `sources` is either the operator's view of the server, or one tenant's. */
export function custodyApi(sources: ReporterParts, reporter: Reporter): SharedApi {
  const { tree, viewer: account } = sources;
  // With `isStopped`, the question is answered as if the server were stopped.
  const asked = (isStopped: boolean, given = reporter) => (isStopped ? given.whenStopped() : given);
  return {
    async AskCustody({ Who, Subject, Question, Stopped = false, WhatIf = [], SetUp, WithDiagrams = false }) {
      const given = SetUp && new Reporter(await withSetUp(sources, SetUp));
      const found = await asked(Stopped, given)
        .simulating(WhatIf)
        .ask(Who, Subject, Question)
        .catch(refuseUnknown);
      return {
        Subject: found.subject,
        Actor: found.actor,
        Stopped,
        ...toApiRating(found),
        Because: found.because,
        Noticed: found.noticed,
        Assumed: found.assumed,
        Next: found.next,
        After: found.after && toApiRating(found.after),
        Option: found.option,
        Impact: found.impact ?? [],
        Steps: found.steps,
        Proof: found.proof,
        Notes: found.notes,
        Warnings: found.warnings,
        Caveats: found.caveats,
        Supposed: [...(SetUp ? [OTHER_SET_UP] : []), ...found.supposed],
        Diagrams: WithDiagrams ? await found.diagrams().catch(refuseUnknown) : undefined,
      };
    },

    async CompareEncryption({ SetUp }) {
      const comparison = await compareEncryption(SetUp ? await withSetUp(sources, SetUp) : sources).catch(
        refuseUnknown,
      );
      const Supposed = [...(SetUp ? [OTHER_SET_UP] : []), ...comparison.Supposed];
      return { ...comparison, Supposed, SetUp: SetUp ?? comparison.SetUp };
    },

    async ExplainCustody({ Subject, Actor, Question, Stopped = false }) {
      const found = await asked(Stopped).explain(Subject, Actor, Question).catch(refuseUnknown);
      return {
        Subject: found.subject,
        Stopped,
        Cell: found.cell,
        Answer: found.answer,
        InFull: found.inFull,
        Paths: found.paths.map(pathOf),
        FromNextStart: found.fromNextStart?.map(pathOf),
      };
    },

    async ReportCustody({ Subject, After, Stopped = false }) {
      const after = After?.replace(CURSOR_NONCE, '');
      const page = Subject === undefined ? asked(Stopped).page(after, PAGE) : asked(Stopped).about(Subject);
      const { next: last, ...report } = await page.catch(refuseUnknown);
      const next = last && `${randomUUID()}:${last}`;
      const Report = JSON.stringify(packReport(report));
      const scope = { account, subject: Subject, stopped: Stopped || undefined, after: After, next };
      return { Report, Next: next, ...(report.validAt.checkpoint && (await signPage(tree, Report, scope))) };
    },
  };
}

const pathOf = ({ others, steps }: ExplainedPath): Path => ({ Others: others, Steps: steps });

/**
 * Rethrows an error. It becomes a validation error if the subject does not exist or cannot be evaluated, and
 * `EmptyBucketException` for an empty bucket.
 */
export function refuseUnknown(error: unknown): never {
  if (error instanceof EmptyBucketError) throw new ServiceError('EmptyBucketException', error.message);
  const isRefused = error instanceof SubjectError || error instanceof TooManyWays;
  throw isRefused ? validationError(error.message) : error;
}
