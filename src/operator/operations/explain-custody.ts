import type { Operation } from '../../core/call.ts';
import type { Explanation, Reporter } from '../../custody/report/reporter.ts';
import { operatorOperation } from '../../platform/service/operator/operation.ts';
import { flag, listOf, structure, text, type ValueOf } from '../../platform/service/operator/shapes.ts';
import { refuseUnknown, subject } from './report-custody.ts';

export type CustodyExplanation = ValueOf<typeof output>;
export interface CustodyPath {
  /** The parties whose help the actor needs. */
  readonly Others: readonly string[];
  /** Conclusions with their rules, and the facts that they rest on, indented. */
  readonly Lines: readonly string[];
}

const paths = listOf(structure({ Others: listOf(text), Lines: listOf(text) }));

const output = structure(
  {
    Subject: text,
    /** Whether the answer assumes that this machine's server and HSMs are stopped. */
    Stopped: flag,
    /** The verdict as it appears in the JSON report. */
    Cell: text,
    /** The same in plain words. */
    Answer: text,
    InFull: listOf(text),
    Paths: paths,
    /** The paths after the next start, if another build of the software would change them. */
    FromNextStart: paths,
  },
  ['FromNextStart'],
);

/** Returns the rules and facts from which one cell of the custody report is derived. */
export const explainCustody = (reporter: Reporter): Operation =>
  operatorOperation({
    name: 'ExplainCustody',
    input: structure(
      { Subject: subject, Actor: subject, Question: { type: 'string', min: 1, max: 20 }, Stopped: flag },
      ['Stopped'],
    ),
    output,
    readOnly: true,
    audit: ['Subject', 'Actor', 'Question', 'Stopped'],
    async run({ Subject, Actor, Question, Stopped = false }) {
      const asked = Stopped ? reporter.whenStopped() : reporter;
      return { ...shown(await asked.explain(Subject, Actor, Question).catch(refuseUnknown)), Stopped };
    },
  });

const shown = ({
  subject: name,
  cell,
  answer,
  inFull,
  paths: now,
  fromNextStart,
}: Explanation): Omit<CustodyExplanation, 'Stopped'> => ({
  Subject: name,
  Cell: cell,
  Answer: answer,
  InFull: inFull,
  Paths: now.map(pathOf),
  ...(fromNextStart && { FromNextStart: fromNextStart.map(pathOf) }),
});

const pathOf = ({ others, lines }: Explanation['paths'][number]): CustodyPath => ({
  Others: others,
  Lines: lines,
});
