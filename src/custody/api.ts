/** The custody operations, which the operator's socket and the service `lockholm` share. */

import { randomUUID } from 'node:crypto';
import { validationError } from '../core/errors.ts';
import type { Path } from '../core/shapes/lockholm.ts';
import type { CustodyApi } from '../services/lockholm/index.ts';
import { TooManyWays } from './evaluate/fixpoint.ts';
import type { ReportTree } from './report/checkpoint.ts';
import { SubjectError } from './report/found-subject.ts';
import { packReport } from './report/packed.ts';
import type { ExplainedPath, Reporter } from './report/reporter.ts';
import { signPage } from './report/signed.ts';

/** Subjects per page. Equivalent subjects of a page are evaluated only once. */
export const PAGE = 200;
/** Each cursor of a report is unique, so that a signed page continues only the one that it was requested after. */
const CURSOR_NONCE = /^[0-9a-f-]{36}:/;

export type SharedApi = Pick<CustodyApi, 'AskCustody' | 'ExplainCustody' | 'ReportCustody'>;

/** `account` is the tenant whose view the reporter has, or undefined for the operator. */
export function custodyApi(reporter: Reporter, tree: ReportTree, account?: string): SharedApi {
  const asked = (isStopped: boolean) => (isStopped ? reporter.whenStopped() : reporter);
  return {
    async AskCustody({ Who, Subject, Stopped = false, WhatIf = [], WithDiagrams = false }) {
      const found = await asked(Stopped).supposing(WhatIf).ask(Who, Subject).catch(refuseUnknown);
      const isHypothetical = WhatIf.length > 0;
      return {
        Subject: found.subject,
        Actor: found.actor,
        Stopped,
        Ability: found.ability,
        Answer: isHypothetical ? `Hypothetically: ${found.answer}` : found.answer,
        Because: found.because,
        Noticed: found.noticed,
        Stops: found.stops,
        Steps: found.steps,
        Notes: found.notes,
        Supposed: isHypothetical ? found.supposed : undefined,
        Diagrams: WithDiagrams ? await found.diagrams().catch(refuseUnknown) : undefined,
      };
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

/** Rethrows an error, as a validation error if the subject does not exist or cannot be evaluated. */
export function refuseUnknown(error: unknown): never {
  const isRefused = error instanceof SubjectError || error instanceof TooManyWays;
  throw isRefused ? validationError(error.message) : error;
}
