/**
 * Turns the proofs of a custody answer into graphs for the console. A proof is the tree of steps by which an
 * actor (the person, company or group in question) gets to the data. The graph shows which steps the actor
 * can take alone, and which step each recommended change would block.
 */

import type { Diagram, DiagramNode, NodeKind } from '../../../../base/aws/shapes/lockholm.ts';
import type { Actor } from '../../../../custody/actors.ts';
import { type Atom, member } from '../../../../custody/clause.ts';
import { withoutOpening } from '../../../../custody/evaluate/verdict.ts';
import { questions } from '../../../../custody/evaluate-facts.ts';
import { prove, type Step } from '../../../../custody/explain.ts';
import { isYes } from '../../../../custody/levels.ts';
import { ANYBODY, credentialName } from '../../../../custody/names.ts';
import { capitalize, joinWords, partyText } from '../../../../custody/party-names.ts';
import { type AccessPath, isRemoved } from '../../collect/access.ts';
import type { Change } from '../../evaluate/advise/advice.ts';
import { type LevelRater, pathOf, type Standing } from '../../evaluate/rate/level-rater.ts';
import { labelOfActor } from '../../evaluate/rate/main-parties.ts';
import { ratingOf } from '../../evaluate/rate/rating.ts';
import { callStep, gainText, reasonsOf } from '../words/proof-steps.ts';

/** The input of a diagram. */
export interface Drawing {
  readonly levelRater: LevelRater;
  readonly actor: Actor;
  /** The actor's answer, and the evaluation behind it. */
  readonly standing: Standing;
  /** The label of the data. */
  readonly what: string;
  /** The sequences of API calls by which principals can reach the data. */
  readonly calls: readonly AccessPath[];
  /** The recommended changes. */
  readonly changes: readonly Change[];
}

/**
 * Returns the diagram for the question that decides the answer (key material, key use or plaintext), followed
 * by those for the other questions to which the actor can contribute.
 */
export function diagramsOf(drawing: Drawing): readonly Diagram[] {
  const { levelRater, standing } = drawing;
  const actor = levelRater.withoutYours(drawing.actor);
  const others = questions
    .filter((question) => question !== standing.by)
    .map((question) => levelRater.own(actor, question))
    .filter(({ level }) => level !== 'no' && level !== 'not-known');
  return [standing, ...others].map((each) => ({
    Question: each.by,
    Level: each.level,
    Answer: ratingOf(each).answer,
    Nodes: new Graph({ ...drawing, actor, standing: each }).draw(),
  }));
}

const ACTOR = 'actor';
/**
 * The kind of node for each relation of a conclusion, such as `has` in `has(m)`. Other steps, such as
 * reaching a process, are not drawn.
 */
const kinds: Readonly<Record<string, NodeKind>> = {
  at: 'machine',
  inside: 'memory',
  next: 'memory',
  reads: 'place',
  has: 'secret',
  use: 'use',
  pass: 'use',
};

const atomOf = ({ conclusion }: Step): Atom => withoutOpening(conclusion);

/** Builds the nodes of one diagram. */
class Graph {
  readonly #drawing: Drawing;
  /** Returns the proof of a conclusion if the actor can reach that conclusion without help. */
  readonly #alone: (atom: Atom) => Step | undefined;
  readonly #nodes = new Map<string, DiagramNode>();
  /** The changes that are not drawn yet. Each is shown at the first step that it removes. */
  readonly #unplaced: Set<Change>;

  constructor(drawing: Drawing) {
    this.#drawing = drawing;
    this.#alone = prove(drawing.levelRater.evaluation[drawing.standing.from].clauses, drawing.actor.parties);
    this.#unplaced = new Set(drawing.changes);
  }

  draw(): readonly DiagramNode[] {
    const { levelRater, actor, standing, what } = this.#drawing;
    this.#add({
      Id: ACTOR,
      Kind: 'actor',
      Label: capitalize(labelOfActor(levelRater.evaluation, actor)),
      IsReached: true,
    });
    // Draw no path for "Not known", because another party's path would not explain that answer.
    const path = standing.level === 'not-known' ? undefined : pathOf(standing);
    const Needs = path ? this.#visit(path.step) : [];
    const IsReached = isYes(standing.level);
    this.#add({ Id: 'data', Kind: 'data', Label: what, Needs, IsReached });
    return [...this.#nodes.values()];
  }

  #add(node: Omit<DiagramNode, 'Needs' | 'Because'> & Partial<DiagramNode>): string {
    if (!this.#nodes.has(node.Id))
      this.#nodes.set(node.Id, { Because: [], ...node, Needs: [...new Set(node.Needs)] });
    return node.Id;
  }

  /** Adds a step after its premises. Returns the ids of the nodes that stand for it. */
  #visit(step: Step): readonly string[] {
    const Id = atomOf(step);
    if (this.#nodes.has(Id)) return [Id];
    const accepts = step.facts.find((fact) => fact.fact === 'accepts');
    const path = this.#drawing.calls.find(({ origin }) => credentialName(origin) === accepts?.credential);
    const premises = step.because.filter((each) => path?.origin !== ANYBODY && !isReach(each));
    const before = [
      ...step.members.map((party) => this.#party(party)),
      ...premises.flatMap((each) => this.#visit(each)),
    ];
    const Kind = kinds[Id.slice(0, Id.indexOf('('))];
    if (Kind === undefined) return before;
    const IsReached = this.#alone(Id) !== undefined;
    let Needs = before.length > 0 ? before : [ACTOR];
    for (const call of path?.steps ?? []) {
      const { Gain, Because } = callStep(call, step.rule);
      const node = { Id: `call(${call.to})`, Label: capitalize(Gain), Needs, IsReached, Because };
      const cut = this.#cut(({ cuts }) => call.permits.some((permit) => isRemoved(cuts, permit)));
      Needs = [this.#add({ ...node, Kind: 'call', ...cut })];
    }
    const Label = capitalize(gainText(Id));
    return [
      this.#add({
        Id,
        Kind,
        Label,
        Needs,
        IsReached,
        Because: reasonsOf(step.facts),
        ...this.#cut((change) => this.#removes(change, step)),
      }),
    ];
  }

  #party(party: string): string {
    const { actor } = this.#drawing;
    if (actor.kind !== 'authority' && actor.parties.join() === party) return ACTOR;
    const IsReached = actor.parties.includes(party);
    const Label = capitalize(partyText(party));
    return this.#add({ Id: member(party), Kind: 'party', Label, Needs: IsReached ? [ACTOR] : [], IsReached });
  }

  /** Labels a node with the recommended changes that would block it, unless they are already drawn. */
  #cut(isRemovedBy: (change: Change) => boolean): Pick<DiagramNode, 'CutBy'> {
    const cutting = [...this.#unplaced].filter(isRemovedBy);
    for (const change of cutting) this.#unplaced.delete(change);
    return cutting.length === 0
      ? {}
      : {
          CutBy: capitalize(
            joinWords(
              cutting.map(({ what }) => what),
              'or',
            ),
          ),
        };
  }

  /**
   * Whether the change removes this step. A change that removes permissions is drawn at the API call instead.
   */
  #removes({ cuts, after }: Change, step: Step): boolean {
    const atom = atomOf(step);
    const premises = step.because.map(atomOf).join();
    const remains = after[this.#drawing.standing.from].clauses.some(
      ({ head, body }) => head === atom && body.join() === premises,
    );
    return cuts.length === 0 && !remains;
  }
}

const isReach = ({ conclusion }: Step): boolean => conclusion.startsWith('reach(');
