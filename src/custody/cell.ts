import type { CellReport, VerdictReport } from '../server/custody/report/report.ts';
import type { Actor } from './actors.ts';
import { cellText, fullText, isUnknown, type Verdict } from './answers.ts';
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

/** Returns who would notice the least noticeable way. Ways that need the tenant are skipped, since it takes part. */
function leastDetection(given: Verdict): Pick<VerdictReport, 'seenBy'> {
  const ways = 'ways' in given ? given.ways : [];
  const unaware = ways.filter(({ needs }) => needs.every(({ letter }) => letter !== 'T'));
  const seenBy = detectionOrder.find((sight) => unaware.some((way) => way.seenBy === sight));
  return seenBy === undefined ? {} : { seenBy };
}
