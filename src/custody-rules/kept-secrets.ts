/**
 * Accounts for past access in the custody report's results, or "verdicts" (rule 22 in
 * docs/internals/custody-model.md). A party (a person, company or role) that could once copy a secret may
 * have kept it, even if the party has lost its access or the secret has been deleted. If the kept secrets
 * would let an actor (one or more parties) succeed alone, the actor's verdict is at best "not known".
 */

import type { Actor } from './actors.ts';
import { has, reach } from './clause.ts';
import { coversAny } from './evaluate/coalition.ts';
import { type Evaluation, goal } from './evaluate-facts.ts';
import type { FactOf } from './facts.ts';
import { encryptedCopyName, LOCKED_COPY, OBJECT_KEY, SEAL, VOLUME_KEY } from './names.ts';
import type { Question } from './questions.ts';

/** Returns the `ever` facts of these parties: the periods in which they could have copied a secret. */
export const exposuresTo = ({ world }: Evaluation, parties: readonly string[]): readonly FactOf<'ever'>[] =>
  world.each('ever').filter(({ party }) => parties.includes(party));

/** Whether the secret decrypts the subject's data without any other secret. */
export const decryptsSubject = ({ materials }: Evaluation, secret: string): boolean =>
  secret === OBJECT_KEY || secret === VOLUME_KEY || materials.includes(secret);

/** Returns a check of whether an actor could succeed alone with the secrets that it may have kept. */
export function createKeptSecretsCheck(
  evaluation: Evaluation,
): (actor: Actor, question: Question) => boolean {
  const solved = new Map<string, ReturnType<Evaluation['solve']>>();
  return ({ parties }, question) => {
    const kept = [...new Set(exposuresTo(evaluation, parties).map(({ material }) => material))].sort();
    // Kept secrets do not affect question P, which asks whether the actor sees plaintext in transit.
    if (kept.length === 0 || question === 'P') return false;
    if (kept.some((secret) => decryptsSubject(evaluation, secret))) return true;
    const cacheKey = JSON.stringify(kept);
    const ways = solved.get(cacheKey) ?? solveWith(evaluation, kept);
    solved.set(cacheKey, ways);
    return coversAny(evaluation.classes.of(parties), ways.get(goal(question)) ?? []);
  };
}

/** Solves the rules as if every party had these secrets, and could connect to every process to use them. */
function solveWith({ world, materials, now, solve }: Evaluation, kept: readonly string[]) {
  const locked = kept.filter((secret) => secret.startsWith(LOCKED_COPY));
  // An encrypted copy of HSM files is not a credential, so it is no reason to assume access to a process.
  const reached = locked.length < kept.length ? world.each('proc') : [];
  const given = [...kept.map(has), ...reached.map(({ process }) => reach(process))];
  const opened = materials.filter((material) => kept.includes(encryptedCopyName(material)));
  return solve([
    ...now.clauses,
    ...given.map((head) => ({ rule: 0, head, body: [], facts: [] })),
    ...opened.map((material) => ({ rule: 0, head: has(material), body: [has(SEAL)], facts: [] })),
    ...locked.flatMap((copy) => {
      const body = [has(copy.slice(LOCKED_COPY.length))];
      return materials.map((material) => ({ rule: 0, head: has(material), body, facts: [] }));
    }),
  ]);
}
