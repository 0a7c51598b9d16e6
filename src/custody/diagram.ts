/** Turns the proofs of an answer into graphs, which show how far the actor gets and where a remedy cuts in. */

import type { Diagram, DiagramNode, NodeKind } from '../core/shapes/lockholm.ts';
import type { Actor } from './actors.ts';
import type { Change } from './ask/advice.ts';
import { type AccessPath, isCut } from './collect/access-path.ts';
import { ANYBODY, credentialName } from './collect/names.ts';
import { explain, prove, type Step } from './explain.ts';
import { type Judged, type Question, questions } from './judge.ts';
import { cell } from './report/cell.ts';
import { actorWords, capitalize, joinWords, partyWords } from './report/party-names.ts';
import { type Ability, abilityOf } from './report/read-access.ts';
import { type Atom, member } from './rules/clause.ts';
import { callStep, gainWords, reasonsOf } from './sentences.ts';
import { verdictsOf } from './table.ts';

export interface Drawing {
  readonly judged: Judged;
  readonly actor: Actor;
  /** The question that decides the answer, and that answer. */
  readonly by: Question;
  readonly ability: Ability;
  /** The label of the data. */
  readonly what: string;
  readonly calls: readonly AccessPath[];
  readonly changes: readonly Change[];
}

/** Returns the diagram of the deciding question, then those of the other questions that the actor can contribute to. */
export function diagramsOf(drawing: Drawing): readonly Diagram[] {
  const { judged, actor, by } = drawing;
  const verdicts = verdictsOf(judged);
  return [by, ...questions.filter((each) => each !== by)].flatMap((Question) => {
    const Ability = Question === by ? drawing.ability : abilityOf(cell(verdicts(actor, Question), actor));
    if (Question !== by && (Ability === 'no' || Ability === 'not known')) return [];
    return { Question, Ability, Nodes: new Graph(drawing, Ability).draw(Question) };
  });
}

const ACTOR = 'actor';
/** The key is the relation of a step's atom. Other steps, such as reaching a process, are left out. */
const kinds: Readonly<Record<string, NodeKind>> = {
  at: 'machine',
  inside: 'memory',
  next: 'memory',
  reads: 'place',
  has: 'secret',
  use: 'use',
  pass: 'use',
};

const atomOf = ({ conclusion }: Step): Atom => conclusion.split(' by opening ')[0] as Atom;

class Graph {
  readonly #drawing: Drawing;
  readonly #ability: Ability;
  readonly #from: 'now' | 'nextStart';
  readonly #alone: (atom: Atom) => Step | undefined;
  readonly #nodes = new Map<string, DiagramNode>();
  /** Each change is shown at the first step that it removes. */
  readonly #unplaced: Set<Change>;

  constructor(drawing: Drawing, ability: Ability) {
    this.#drawing = drawing;
    this.#ability = ability;
    this.#from = ability === 'after restart' ? 'nextStart' : 'now';
    this.#alone = prove(drawing.judged[this.#from].clauses, drawing.actor.parties);
    this.#unplaced = new Set(drawing.changes);
  }

  draw(question: Question): readonly DiagramNode[] {
    const { judged, actor, what } = this.#drawing;
    this.#add({ Id: ACTOR, Kind: 'actor', Label: capitalize(actorWords(actor)), IsReached: true });
    const paths = explain(judged, actor, question, this.#from);
    const path = paths.find(({ brings }) => brings !== 'nothing') ?? paths[0];
    // The path of another party says nothing about why an answer is not known.
    const Needs = path && this.#ability !== 'not known' ? this.#visit(path.step) : [];
    const IsReached = this.#ability === 'yes' || this.#ability === 'after restart';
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
      const cut = this.#cut(({ cuts }) => call.permits.some((permit) => isCut(cuts, permit)));
      Needs = [this.#add({ ...node, Kind: 'call', ...cut })];
    }
    const Label = capitalize(gainWords(Id));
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
    if (actor.id === party) return ACTOR;
    const IsReached = actor.parties.includes(party);
    const Label = capitalize(partyWords(party));
    return this.#add({ Id: member(party), Kind: 'party', Label, Needs: IsReached ? [ACTOR] : [], IsReached });
  }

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

  /** A change that removes permits is shown at their call instead. */
  #removes({ cuts, after }: Change, step: Step): boolean {
    const [atom, premises] = [atomOf(step), step.because.map(atomOf).join()];
    const remains = after[this.#from].clauses.some(
      ({ head, body }) => head === atom && body.join() === premises,
    );
    return cuts.length === 0 && !remains;
  }
}

const isReach = ({ conclusion }: Step): boolean => conclusion.startsWith('reach(');
