/**
 * Turns the proofs of a custody answer into graphs for the console. A proof is the tree of steps by which an
 * actor (the person, company or group in question) gets to the data. The graph shows which steps the actor
 * can take alone, and which step each recommended change would block.
 */

import type { Diagram, DiagramNode, NodeKind } from '@lockholm/base/aws/shapes/lockholm';
import { member, withoutOpening } from '@lockholm/custody-rules/clause';
import type { Step } from '@lockholm/custody-rules/explain';
import { isYes } from '@lockholm/custody-rules/levels';
import { ANYBODY, credentialName } from '@lockholm/custody-rules/names';
import { capitalize, joinWords, partyText } from '@lockholm/custody-rules/party-names';
import {
  type AccessStep,
  type AnnotatedProof,
  type BlockingChange,
  type FoundSubject,
  labelOfActor,
} from '../../evaluate/results.ts';
import { shortName } from '../report/text.ts';
import { callStep, gainText, reasonsOf } from '../words/proof-steps.ts';

/** Returns the diagram of one proof about a subject. */
export const diagramOf = (annotated: AnnotatedProof, found: FoundSubject): Diagram => ({
  Question: annotated.question,
  Level: annotated.rating.level,
  Answer: annotated.rating.answer,
  Nodes: new Graph(annotated).draw(shortName(found)),
});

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

/** Builds the nodes of one diagram. */
class Graph {
  readonly #annotated: AnnotatedProof;
  readonly #nodes = new Map<string, DiagramNode>();
  /** The changes that are not drawn yet. Each is shown at the first step that it removes. */
  readonly #unplaced: Set<BlockingChange>;

  constructor(annotated: AnnotatedProof) {
    this.#annotated = annotated;
    this.#unplaced = new Set(annotated.changes);
  }

  /** Returns the nodes. `what` is the label of the data. */
  draw(what: string): readonly DiagramNode[] {
    const { evaluation, actor, rating, proof } = this.#annotated;
    this.#add({
      Id: ACTOR,
      Kind: 'actor',
      Label: capitalize(labelOfActor(evaluation, actor)),
      IsReached: true,
    });
    const Needs = proof ? this.#visit(proof) : [];
    const IsReached = isYes(rating.level);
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
    const Id = withoutOpening(step.conclusion);
    if (this.#nodes.has(Id)) return [Id];
    const accepts = step.facts.find((fact) => fact.fact === 'accepts');
    const path = this.#annotated.calls.find(({ origin }) => credentialName(origin) === accepts?.credential);
    const premises = step.because.filter((each) => path?.origin !== ANYBODY && !isReach(each));
    const before = [
      ...step.members.map((party) => this.#party(party)),
      ...premises.flatMap((each) => this.#visit(each)),
    ];
    const Kind = kinds[Id.slice(0, Id.indexOf('('))];
    if (Kind === undefined) return before;
    const IsReached = this.#annotated.reached.has(step);
    let Needs = before.length > 0 ? before : [ACTOR];
    for (const call of path?.steps ?? []) {
      const { Gain, Because } = callStep(call, step.rule);
      const node = { Id: `call(${call.to})`, Label: capitalize(Gain), Needs, IsReached, Because };
      Needs = [this.#add({ ...node, Kind: 'call', ...this.#cut(call) })];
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
        ...this.#cut(step),
      }),
    ];
  }

  #party(party: string): string {
    const { actor } = this.#annotated;
    if (actor.kind !== 'authority' && actor.parties.join() === party) return ACTOR;
    const IsReached = actor.parties.includes(party);
    const Label = capitalize(partyText(party));
    return this.#add({ Id: member(party), Kind: 'party', Label, Needs: IsReached ? [ACTOR] : [], IsReached });
  }

  /** Labels a node with the recommended changes that would block it, unless they are already drawn. */
  #cut(step: Step | AccessStep): Pick<DiagramNode, 'CutBy'> {
    const cutting = [...this.#unplaced].filter(({ blocks }) => blocks.has(step));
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
}

const isReach = ({ conclusion }: Step): boolean => conclusion.startsWith('reach(');
