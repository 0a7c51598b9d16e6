/** Combines an actor's three verdicts into one answer: whether it can read the data that a subject protects. */
import type { Actor } from '../actors.ts';
import type { NoticedBy, Way } from '../answers.ts';
import { type Judged, type Question, questions } from '../judge.ts';
import { verdictsOf } from '../table.ts';
import { cell as reportCell } from './cell.ts';
import type { CellReport, RowReport } from './report.ts';

/** Ordered from most access to least. `not known` never counts as `no`, because an unknown party may have the key. */
export const abilities = ['yes', 'after restart', 'not known', 'with others', 'no'] as const;
export type Ability = (typeof abilities)[number];

export interface ReadAccess {
  readonly ability: Ability;
  /**
   * How the actor reads the data. M: it has the key material. U: it can use the key. P: it sees plaintext in transit.
   */
  readonly by: Question;
  /** The parties that are needed. Empty unless `ability` is `with others`. */
  readonly ways: readonly Way[];
  /** The party that would notice the best-hidden way. Absent if there is no way, or every way needs the tenant. */
  readonly seenBy?: NoticedBy;
}

/** Classifies one cell. An actor that contributes nothing to any way gets `no`. */
export function abilityOf({ answer, ways, notKnown, fromNextStart }: CellReport): Ability {
  if (answer === 'alone') return 'yes';
  if (fromNextStart?.answer === 'alone') return 'after restart';
  if (notKnown === true) return 'not known';
  return ways.some(contributes) ? 'with others' : 'no';
}

/** The actor has something that the others lack. */
const contributes = ({ brings }: Way): boolean => brings !== 'nothing';

const openness = (cell: CellReport): number => abilities.indexOf(abilityOf(cell));

/** Returns the greatest access that any of the three questions gives. */
export function readAccessOf(cells: RowReport['cells']): ReadAccess {
  const min = Math.min(...questions.map((question) => openness(cells[question])));
  const all = questions.filter((question) => openness(cells[question]) === min);
  const ability = abilities[min] ?? 'yes';
  // An actor with the material can also use the key, so the ways to use it include those to the material.
  const by = ability === 'with others' && all.includes('U') ? 'U' : (all[0] ?? 'M');
  return readAccessBy(cells[by], by);
}

/** Reads the answer to one question. */
export function readAccessBy(cell: CellReport, by: Question): ReadAccess {
  const ability = abilityOf(cell);
  const { seenBy } = ability === 'after restart' ? (cell.fromNextStart ?? cell) : cell;
  return {
    ability,
    by,
    ways: ability === 'with others' ? cell.ways.filter(contributes) : [],
    ...(ability === 'no' || ability === 'not known' || seenBy === undefined ? {} : { seenBy }),
  };
}

/** Evaluates all three questions for an actor, and combines them into one answer. */
export function readAccessOfActor(judged: Judged, actor: Actor): ReadAccess {
  return accessBy(verdictsOf(judged), actor);
}

/** Like `readAccessOfActor`, but the actors share the evaluation of who would notice. */
export function readAccessOfActors(judged: Judged, actors: readonly Actor[]) {
  const verdicts = verdictsOf(judged);
  return actors.map((actor) => ({ actor, access: accessBy(verdicts, actor) }));
}

function accessBy(verdicts: ReturnType<typeof verdictsOf>, actor: Actor): ReadAccess {
  const of = (question: Question) => reportCell(verdicts(actor, question), actor);
  return readAccessOf({ M: of('M'), U: of('U'), P: of('P') });
}
