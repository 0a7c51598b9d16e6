/**
 * The entry point of the custody report on a running server. The report shows which actors (people, companies
 * or groups of them) can read each subject (a key, bucket, object, volume or HSM cluster). The API calls a
 * `Reporter` to build a report, to answer one question, or to explain one answer.
 *
 * These three must agree with each other, so all of them take the same steps:
 *
 * 1. Open a `Collector`, which reads the data that all subjects share.
 * 2. Look up the subject by its name (subjects/).
 * 3. Collect the facts (statements such as "this person is root on that host") about it, including those
 *    about copies of its data (ask/evidence.ts).
 * 4. Evaluate the facts, and give each actor an answer level (rate/level-rater.ts).
 *
 * A server can have thousands of keys, so the full report comes in pages. Within a page, subjects with
 * equivalent facts are evaluated only once. Facts are not cached between calls, with one exception: the next
 * page of a report reuses the graph of IAM principals, if that page is requested soon enough.
 */

import { setImmediate as turn } from 'node:timers/promises';
import type { Diagram, OptionId, Step, WhatIf } from '../../../base/aws/shapes/lockholm.ts';
import { FIRST_ACCOUNT } from '../../../base/ids.ts';
import { TooManyWays } from '../../../custody/evaluate/fixpoint.ts';
import type { Question } from '../../../custody/evaluate-facts.ts';
import { explain } from '../../../custody/explain.ts';
import { isSafe, isYes, WHY_HSMS_DO_NOT_HELP } from '../../../custody/levels.ts';
import type { Reach, RemovedPermits } from '../collect/access.ts';
import { type Permitted, whoCan } from '../collect/access.ts';
import { type Collected, Collector } from '../collect/index.ts';
import {
  countObjects,
  type FoundSubject,
  findWithHistory,
  pageOfSubjects,
  SubjectError,
  transferredKeySubjects,
  UnknownContentError,
} from '../collect/subjects.ts';
import { adviseOrAsk } from '../evaluate/advise/open-questions.ts';
import { findCaller } from '../evaluate/ask/find-caller.ts';
import { collectEvidence } from '../evaluate/evidence/evidence.ts';
import type { Omitted, ReportPage, SubjectReport } from '../evaluate/model/report.ts';
import type { ReporterParts } from '../evaluate/parts.ts';
import { findActors } from '../evaluate/rate/find-actors.ts';
import { LevelRater } from '../evaluate/rate/level-rater.ts';
import { rateEverybody, ratingOf } from '../evaluate/rate/rating.ts';
import { type BuildParts, subjectReport } from '../evaluate/report/build.ts';
import { audienceOf } from '../evaluate/simulate/encryption-option-text.ts';
import { optionNamed, optionSubject } from '../evaluate/simulate/encryption-options.ts';
import { simulatedNotes, simulatedSentences, simulateSubject } from '../evaluate/simulate/what-if.ts';
import { theftReport, withTheftAdvice } from '../evaluate/theft/report.ts';
import type { Group } from '../format/packed.ts';
import { type Answer, inUseNotes } from '../present/answer/answer.ts';
import { diagramsOf } from '../present/answer/diagram.ts';
import { caveatsOf, keyHostCaveats, stolenServerCaveats } from '../present/notes/caveats.ts';
import { custodianNotes } from '../present/notes/custodian-notes.ts';
import { diskNotes } from '../present/notes/disk-notes.ts';
import { unsavedSecretsNotes } from '../present/notes/notes.ts';
import { withQuorumReason } from '../present/notes/quorum-notes.ts';
import { shortName } from '../present/report/text.ts';
import { pathSteps } from '../present/words/proof-steps.ts';
import { assemblePage, missingOf } from './assemble-page.ts';
import { inCallOrder, mapInBatches } from './batches.ts';
import { describeLog, witnessNotes } from './checkpoint.ts';

export interface FullAnswer extends Answer {
  readonly subject: string;
  /** The id of the actor that the answer is about. */
  readonly actor: string;
  /** The encryption option that the next step leads to. */
  readonly option: OptionId | undefined;
  /** The assumption that the answer makes because something is not declared, and how to declare it. */
  readonly assumed: string | undefined;
  /** Reasons why the answer is less certain than it looks. */
  readonly warnings: readonly string[];
  /** The caveats that could overturn the level. */
  readonly caveats: readonly string[];
  /** Details that belong with the proof. */
  readonly notes: readonly string[];
  /** Sentences about the changes that the question simulates. Empty if it is about the real server. */
  readonly supposed: readonly string[];
  diagrams(): Promise<readonly Diagram[]>;
}

export interface Explanation {
  readonly subject: string;
  readonly actor: string;
  readonly question: Question;
  /** The result as it appears in the JSON report. */
  readonly cell: string;
  /** The result in plain words. */
  readonly answer: string;
  readonly inFull: readonly string[];
  readonly paths: readonly ExplainedPath[];
  /** The paths after the next start, if replacing the software would change them. */
  readonly fromNextStart?: readonly ExplainedPath[];
}
export interface ExplainedPath {
  readonly others: readonly string[];
  readonly steps: readonly Step[];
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
    const present = await Collector.open(this.#parts);
    const parts = { ...this.#buildParts(present), now: this.#parts.now(), objects: undefined };
    const real = await this.#findSubjectOrOption(name);
    const subject = await subjectReport(real, parts);
    const found = this.#simulate(real);
    const collected = await this.#collecting(present)(found);
    return {
      report: await this.#page(present, [subject], this.#missing(present)),
      subject,
      readers: this.#parts.whatIf ? rateEverybody(new LevelRater(collected, found.subject)) : subject.answers,
      supposed: this.#supposed(found, collected),
    };
  }

  #simulate(found: FoundSubject): FoundSubject {
    const { whatIf, now } = this.#parts;
    return whatIf ? simulateSubject(found, whatIf, now()) : found;
  }

  #supposed(found: FoundSubject, collected: Collected): readonly string[] {
    const { whatIf = [], isStopped } = this.#parts;
    const stopped = 'The server is switched off.';
    // A question about an encryption option names no account, so the answer states which one was used.
    const isAccountUnnamed = optionNamed(found.name) !== undefined && this.#parts.viewer === undefined;
    return [
      ...(isAccountUnnamed ? [`The key is new, and belongs to account ${found.account}.`] : []),
      ...simulatedSentences(whatIf, found, collected),
      ...(isStopped ? [stopped] : []),
    ];
  }

  /** Returns the page of the full report that starts at `cursor`, with about `limit` subjects. */
  async page(cursor: string | undefined, limit: number): Promise<ReportPage> {
    const { rows, now } = this.#parts;
    const collector = await Collector.open(this.#parts, cursor !== undefined, this.#takeGraph(cursor));
    const { names, next } = await pageOfSubjects(rows, cursor, limit);
    const parts = { ...this.#buildParts(collector), now: now(), objects: undefined };
    const { found, missing } = await this.#find(names);
    const { subjects, omitted } = await this.#evaluateAll(found, parts);
    if (next !== undefined)
      this.#continued = { cursor: next, reach: collector.callers.reach, until: now() + NEXT_PAGE_MS };
    const lost = next === undefined ? this.#missing(collector) : [];
    const page = await this.#page(collector, subjects, [...missing, ...omitted, ...lost]);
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
    return { ...this.#parts, collect: this.#collecting(collector), groups: new Map<string, Group>() };
  }

  #collecting(collector: Collector) {
    return (found: FoundSubject, cuts?: RemovedPermits) =>
      collectEvidence(this.#parts, collector, found, cuts);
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
  async explain(name: string, actorId: string, question?: Question): Promise<Explanation> {
    const { collector, found, who } = await this.#openQuestion(actorId, name);
    const collected = await this.#collecting(collector)(found);
    const { levelRater, actors } = findActors(collected, found.subject, who);
    const { actor, standing } = levelRater.placeWorst(actors);
    const own = question === undefined ? standing : levelRater.place(actor, question);
    const cell = own.cells[own.by];
    const { answer, how, level } = ratingOf(own);
    const paths = (from: 'now' | 'nextStart'): readonly ExplainedPath[] =>
      explain(own.evaluation, own.actor, own.by, from).map(({ others, step }) => ({
        others,
        steps: pathSteps(step, collected.paths),
      }));
    return {
      subject: found.name,
      actor: actorId,
      question: own.by,
      cell: cell.text,
      answer: [
        `${answer}: ${how}.`,
        ...keyHostCaveats(own),
        ...caveatsOf(level, found, collected, collector),
        ...(isSafe(level) ? unsavedSecretsNotes(collected) : []),
      ].join(' '),
      inFull: cell.inFull,
      paths: paths('now'),
      ...(cell.fromNextStart && { fromNextStart: paths('nextStart') }),
    };
  }

  /** Answers whether `who` can read a subject. Rejects like `about`, and also for an unknown actor. */
  async ask(actorName: string, name: string): Promise<FullAnswer> {
    const { collector, found, who } = await this.#openQuestion(actorName, name);
    const collect = this.#collecting(collector);
    const collected = await collect(found);
    const named = findActors(collected, found.subject, who);
    const { actor, standing } = named.levelRater.placeWorst(named.actors);
    const pause = () => this.#parts.admit?.(found, collected) ?? turn();
    const audience = await audienceOf(this.#parts, this.#parts.viewer ?? found.account, collector.machine);
    const request = {
      ...named,
      found,
      collected,
      collect,
      pause,
      level: standing.level,
      machine: collector.machine,
      people: collector.custodianContext.people,
      credentials: collector.credentialsOf(found.account),
      audience,
    };
    const calls = [...collected.paths, ...(collected.pathsInUse ?? [])];
    const sources = this.#parts;
    const { advice, assumed, ...advised } = await adviseOrAsk(
      { ...request, sources, collector },
      actor,
      standing,
      calls,
    );
    const explained = withQuorumReason(advised, collected, standing);
    const answer = await withTheftAdvice(explained, collector.theft, found, standing);
    const log = await describeLog(this.#parts.tree);
    // A simulated answer must stay short, so the caveat about a stolen server moves to its notes.
    const aboutStolenServer = stolenServerCaveats(answer.level, actor);
    const isWhatIf = Boolean(this.#parts.whatIf?.length);
    return {
      subject: found.name,
      actor: actor.id,
      ...answer,
      option: advice?.option,
      assumed,
      supposed: this.#supposed(found, collected),
      async diagrams() {
        await pause();
        const changes = (await advice?.changes()) ?? [];
        return diagramsOf({
          levelRater: named.levelRater,
          actor,
          standing,
          what: shortName(found),
          calls,
          changes,
        });
      },
      warnings: [...this.#warnings(collector), ...log.warnings],
      caveats: [
        ...keyHostCaveats(standing),
        ...(isWhatIf ? [] : aboutStolenServer),
        ...caveatsOf(answer.level, found, collected, collector),
      ],
      notes: [
        ...(isWhatIf ? aboutStolenServer : []),
        ...witnessNotes(answer, log, this.#parts.now()),
        ...simulatedNotes(this.#parts.whatIf ?? [], found),
        ...(collected.holdings.length > 0 && isYes(answer.level) ? [WHY_HSMS_DO_NOT_HELP] : []),
        ...(isSafe(answer.level) ? [] : collected.readNotes),
        ...collected.proxyNotes,
        ...diskNotes(found, collected),
        ...named.notes,
        ...(collector.custodianContext.custodians ? await custodianNotes(collector, this.#parts) : []),
        ...(isSafe(answer.level) ? unsavedSecretsNotes(collected) : []),
        ...inUseNotes(actor, standing, collector.accessPeriods),
      ],
    };
  }

  /**
   * Lists who can perform an action on a key, bucket or object, or could grant themselves that permission.
   */
  whoCan(action: string, name: string): Promise<Permitted> {
    return whoCan(this.#parts, action, name);
  }

  /**
   * Looks up a subject. The name of an encryption option yields a simulated new key of the viewer, or of the
   * first account if the operator asks.
   */
  async #findSubjectOrOption(name: string): Promise<FoundSubject> {
    const { viewer = FIRST_ACCOUNT, now } = this.#parts;
    const option = optionNamed(name);
    return option ? optionSubject(option, viewer, now()) : findWithHistory(this.#parts, name);
  }

  async #openQuestion(actorName: string, name: string) {
    const collector = await Collector.open(this.#parts);
    const found = {
      ...this.#simulate(await this.#findSubjectOrOption(name)),
      caller: await findCaller(this.#parts, actorName),
    };
    return { collector, found, who: collector.callers.askedParty(found) ?? actorName };
  }

  #warnings(collector: Collector): readonly string[] {
    return [...this.#missing(collector).map(({ reason }) => reason), ...collector.warnings];
  }

  #missing({ lostDeclarations }: Collector): readonly Omitted[] {
    return lostDeclarations.map(missingOf);
  }

  #page(collector: Collector, subjects: readonly SubjectReport[], omitted: ReportPage['omitted']) {
    return assemblePage(this.#parts, collector, { subjects, omitted, warnings: this.#warnings(collector) });
  }
}
