/**
 * The entry point of the custody report on a running server. The report shows which actors (people, companies
 * or groups of them) can read each subject (a key, bucket, object, volume or HSM cluster). The API calls a
 * `Reporter` to build a report, to answer one question, or to explain one answer.
 *
 * These three must agree with each other, so all of them take the same steps:
 *
 * 1. Open a `Collector`, which reads the data that all subjects share.
 * 2. Look up the subject by its name, and collect the facts (statements such as "this person is root on that
 *    host") about it, including those about copies of its data.
 * 3. Evaluate the facts, and give each actor an answer level (../evaluate/).
 * 4. Put the reasons, notes and caveats into words (../present/).
 *
 * A server can have thousands of keys, so the full report comes in pages. Within a page, subjects with
 * equivalent facts are evaluated only once. Facts are not cached between calls, with one exception: the next
 * page of a report reuses the graph of IAM principals, if that page is requested soon enough.
 */

import { setImmediate as turn } from 'node:timers/promises';
import type { Diagram, OptionId, WhatIf } from '@lockholm/base/aws/shapes/lockholm';
import { TooManyWays } from '@lockholm/custody-rules/evaluate-facts';
import type { Question } from '@lockholm/custody-rules/questions';
import { SubjectError } from '@lockholm/custody-rules/subject-name';
import type { Reach } from '../collect/access.ts';
import { Collector } from '../collect/index.ts';
import {
  countObjects,
  type FoundSubject,
  findWithHistory,
  pageOfSubjects,
  transferredKeySubjects,
  UnknownContentError,
} from '../collect/subjects.ts';
import {
  type BuildParts,
  collectEvidence,
  evaluateAnswer,
  evaluatePaths,
  evaluateSubject,
  evaluateWhatIf,
  findSubjectOrOption,
  type ReporterParts,
  reviewSafeguards,
  theftReport,
} from '../evaluate/index.ts';
import type { Group, Omitted, Rating, ReportPage, SubjectReport } from '../evaluate/results.ts';
import {
  type AnswerText,
  describeAnswer,
  diagramOf,
  type Explanation,
  explanationOf,
  subjectNotes,
  supposedSentences,
  warningText,
} from '../present/index.ts';
import { assemblePage, missingOf } from './assemble-page.ts';
import { inCallOrder, mapInBatches } from './batches.ts';
import { describeLog } from './checkpoint.ts';

export interface FullAnswer extends Rating, AnswerText {
  readonly subject: string;
  /** The id of the actor that the answer is about. */
  readonly actor: string;
  /** The answer after the next step. Absent if no step is known to improve the answer. */
  readonly after?: Rating;
  /** The encryption option that the next step leads to. */
  readonly option: OptionId | undefined;
  /** Reasons why the answer is less certain than it looks. */
  readonly warnings: readonly string[];
  diagrams(): Promise<readonly Diagram[]>;
}

/**
 * The maximum number of subjects in one response. A cluster can export any number of keys; the rest must be
 * requested by name.
 */
const MAX_SUBJECTS = 500;
/** The next page reuses the graph of principals only if it is requested within this time. */
const NEXT_PAGE_MS = 5000;
const TOO_MANY = 'too many at once: ask for it by its name';

/** Builds reports, explains their answers and answers single questions. Each call collects fresh facts. */
export class Reporter {
  readonly #parts: ReporterParts;
  /** The graph of the report in progress, and the cursor of its next page. */
  #continued: { readonly cursor: string; readonly reach: Reach; readonly until: number } | undefined;

  constructor(parts: ReporterParts) {
    this.#parts = parts;
  }

  /** Returns a reporter that answers as if this machine's server and HSMs were stopped. */
  whenStopped(): Reporter {
    return new Reporter({ ...this.#parts, isStopped: true });
  }

  /** Returns a reporter whose `ask` and `describe` answer as if these changes had been made. */
  simulating(whatIf: readonly WhatIf[]): Pick<Reporter, 'ask' | 'describe'> {
    return whatIf.length === 0 ? this : new Reporter({ ...this.#parts, whatIf });
  }

  /**
   * Reports on one subject. Rejects with SubjectError if it is unknown, or with TooManyWays if the evaluation
   * is too large.
   */
  async about(name: string): Promise<ReportPage> {
    const { rows, now } = this.#parts;
    // Open the collector first. It records HSM exports, which `findWithHistory` needs to trace imports.
    const collector = await Collector.open(this.#parts);
    const found = await findWithHistory(this.#parts, name);
    const objects = await countObjects(rows);
    const parts = { ...this.#buildParts(collector), now: now(), objects };
    const subject = await subjectReport(found, parts);
    const { subjects, omitted } = await this.#evaluateAll(await transferredKeySubjects(rows, found), parts);
    return this.#page(collector, [subject, ...subjects], [...omitted, ...this.#missing(collector)]);
  }

  /**
   * Returns the report on a subject as it is now. `readers` has each actor's answer after the simulated
   * changes.
   */
  async describe(name: string) {
    const collector = await Collector.open(this.#parts);
    const parts = { ...this.#buildParts(collector), now: this.#parts.now(), objects: undefined };
    const real = await findSubjectOrOption(this.#parts, name);
    const subject = await subjectReport(real, parts);
    const {
      found,
      circumstances,
      readers = subject.answers,
    } = await evaluateWhatIf(this.#parts, collector, real);
    return {
      report: await this.#page(collector, [subject], this.#missing(collector)),
      subject,
      readers,
      supposed: supposedSentences(this.#parts, found, circumstances),
    };
  }

  /** Returns the page of the full report that starts at `cursor`, with about `limit` subjects. */
  async page(cursor: string | undefined, limit: number, omitsKeysAtRisk = false): Promise<ReportPage> {
    const { rows, now } = this.#parts;
    const collector = await Collector.open(this.#parts, cursor !== undefined, this.#takeGraph(cursor));
    const { names, next } = await pageOfSubjects(rows, cursor, limit);
    const parts = { ...this.#buildParts(collector), now: now(), objects: undefined };
    const { found, missing } = await this.#find(names);
    const { subjects, omitted } = await this.#evaluateAll(found, parts);
    if (next !== undefined)
      this.#continued = { cursor: next, reach: collector.callers.reach, until: now() + NEXT_PAGE_MS };
    const lost = next === undefined ? this.#missing(collector) : [];
    const assembled = await this.#page(collector, subjects, [...missing, ...omitted, ...lost]);
    const atRisk = cursor === undefined && !omitsKeysAtRisk ? await this.#parts.keyWarnings() : [];
    const page = { ...assembled, warnings: [...atRisk, ...assembled.warnings] };
    if (next !== undefined) return { ...page, next };
    return collector.theft ? { ...page, theft: await theftReport(collector.theft) } : page;
  }

  #takeGraph(cursor: string | undefined): Reach | undefined {
    const previous = this.#continued;
    this.#continued = undefined;
    return previous && previous.cursor === cursor && this.#parts.now() <= previous.until
      ? previous.reach
      : undefined;
  }

  #buildParts(collector: Collector) {
    const collect = (found: FoundSubject) => collectEvidence(this.#parts, collector, found);
    return { ...this.#parts, collect, groups: new Map<string, Group>() };
  }

  async #find(names: readonly string[]) {
    const { rows } = this.#parts;
    const find = async (
      name: string,
    ): Promise<{ readonly found: readonly FoundSubject[]; readonly missing?: Omitted }> => {
      try {
        const subject = await findWithHistory(this.#parts, name);
        return { found: [subject, ...(await transferredKeySubjects(rows, subject))] };
      } catch (error) {
        if (!(error instanceof SubjectError)) throw error;
        const empty = !(error instanceof UnknownContentError);
        return { found: [], missing: { name, reason: error.message, empty } };
      }
    };
    const all = await mapInBatches(names, find);
    return {
      found: all.flatMap(({ found }) => found),
      missing: all.flatMap(({ missing }) => missing ?? []),
    };
  }

  async #evaluateAll(found: readonly FoundSubject[], given: BuildParts) {
    const parts = { ...given, collect: inCallOrder(given.collect) };
    const evaluate = async (
      each: FoundSubject,
    ): Promise<{ readonly subject?: SubjectReport; readonly omitted?: Omitted }> => {
      // Evaluation is slow, so yield to the event loop to let other questions proceed.
      await turn();
      try {
        return { subject: await subjectReport(each, parts) };
      } catch (error) {
        if (!(error instanceof TooManyWays || error instanceof SubjectError)) throw error;
        return { omitted: { name: each.name, reason: error.message, empty: false } };
      }
    };
    const all = await mapInBatches(found.slice(0, MAX_SUBJECTS), evaluate);
    const excess = found.slice(MAX_SUBJECTS).map(({ name }) => ({ name, reason: TOO_MANY, empty: false }));
    return {
      subjects: all.flatMap(({ subject }) => subject ?? []),
      omitted: [...excess, ...all.flatMap(({ omitted }) => omitted ?? [])],
    };
  }

  /**
   * Returns the proof of the answer for one actor and one question. Rejects like `about`, and also for an
   * unknown actor or question.
   */
  async explain(subject: string, actor: string, question?: Question): Promise<Explanation> {
    const collector = await Collector.open(this.#parts);
    return explanationOf(await evaluatePaths(this.#parts, collector, { actor, subject }, question), actor);
  }

  /**
   * Answers whether an actor can read a subject. With `question`, the next step concerns only that kind of
   * access. Rejects like `about`, and also for an unknown actor.
   */
  async ask(actor: string, subject: string, question?: Question): Promise<FullAnswer> {
    const parts = this.#parts;
    const collector = await Collector.open(parts);
    const { answer, findProofs } = await evaluateAnswer(parts, collector, { actor, subject }, question);
    const { found, outcome, nextStep } = answer;
    const log = await describeLog(parts.tree);
    const now = parts.now();
    const safeguards = answer.custodians && (await reviewSafeguards(collector, parts));
    return {
      subject: found.name,
      actor: answer.actor.id,
      ...describeAnswer(answer, parts, { now, log, safeguards }),
      ...outcome.rating,
      ...(nextStep.kind === 'change' && nextStep.after && { after: nextStep.after }),
      option: answer.option,
      warnings: [...this.#warnings(collector), ...log.warnings],
      diagrams: async () => (await findProofs()).map((proof) => diagramOf(proof, found)),
    };
  }

  #warnings(collector: Collector): readonly string[] {
    return [...this.#missing(collector).map(({ reason }) => reason), ...collector.warnings.map(warningText)];
  }

  #missing({ lostDeclarations }: Collector): readonly Omitted[] {
    return lostDeclarations.map(missingOf);
  }

  #page(collector: Collector, subjects: readonly SubjectReport[], omitted: ReportPage['omitted']) {
    return assemblePage(this.#parts, collector, { subjects, omitted, warnings: this.#warnings(collector) });
  }
}

/** Evaluates a subject, and adds its notes. */
async function subjectReport(found: FoundSubject, parts: BuildParts): Promise<SubjectReport> {
  const { heading, circumstances, results } = await evaluateSubject(found, parts);
  return { ...heading, ...subjectNotes(found, circumstances), ...results };
}
