/**
 * Converts the cells of a custody table to their JSON form. A cell has the verdict for one actor and one
 * question, such as "can the hosting provider obtain the key material?". A verdict lists the "ways" in which
 * the actor can succeed, each of which is a minimal set of helpers.
 */

import type { Actor } from './actors.ts';
import { cellText, fullText, isUnknown, type NoticedBy, type Verdict, type Way } from './answers.ts';
import type { Cell } from './table.ts';

/** Converts a table cell to its form in the report, from which the HTML and terminal output are rendered. */
export const cell = ({ now, fromNextStart }: Cell, actor: Actor): CellReport => ({
  ...verdict(now, actor),
  ...(fromNextStart && { fromNextStart: verdict(fromNextStart, actor) }),
});

const verdict = (given: Verdict, actor: Actor): VerdictReport => ({
  text: cellText(given, actor),
  answer: given.answer,
  ways: 'ways' in given ? given.ways.filter((way) => !isUnknown(way)) : [],
  inFull: fullText(given),
  ...(given.answer === 'not known' || ('ways' in given && given.ways.some(isUnknown))
    ? { notKnown: true as const }
    : {}),
  ...leastDetection(given),
});

const detectionOrder = ['nobody', "the operator's log only", 'the tenant independently'] as const;

/**
 * Returns who would notice if the actor used its least detectable way. Ways that need the tenant's help are
 * skipped, because the tenant is aware of those anyway.
 */
function leastDetection(given: Verdict): Pick<VerdictReport, 'seenBy'> {
  const ways = 'ways' in given ? given.ways : [];
  const waysWithoutTenant = ways.filter(({ needs }) => needs.every(({ letter }) => letter !== 'T'));
  const seenBy = detectionOrder.find((sight) => waysWithoutTenant.some((way) => way.seenBy === sight));
  return seenBy === undefined ? {} : { seenBy };
}

export interface VerdictReport {
  /** The short form of the verdict: see `cellText`. */
  readonly text: string;
  readonly answer: Verdict['answer'];
  readonly ways: readonly Way[];
  /** Each way in words. */
  readonly inFull: readonly string[];
  /**
   * Set if an unknown party may have the material. A `--fail-if` check then assumes that the actor needs no
   * help.
   */
  readonly notKnown?: true;
  /**
   * Who would notice if the actor used its least detectable way. Absent if there is no known way, or if every
   * way needs the tenant.
   */
  readonly seenBy?: NoticedBy;
}

export interface CellReport extends VerdictReport {
  /** The verdict after the server's next start, if replacing the software would change it. */
  readonly fromNextStart?: VerdictReport;
}
