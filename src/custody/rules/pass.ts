/** Rules 17 and 27: who sees plaintext without using a key. */
import { inside, member, pass, type Rule, ruleNumbers } from './clause.ts';

/** 17 pass(C,K) :- passes(Pr,K), inside(C,Pr). */
export const processSeesPlaintext: Rule = (world) =>
  world.each('passes').map((passes) => ({
    rule: ruleNumbers.processSeesPlaintext,
    head: pass(passes.key),
    body: [inside(passes.process)],
    facts: [passes],
  }));

/** 27 pass(C,K) :- disclosed(P,_), P in C, material(K,_). */
export const orderDisclosedContent: Rule = (world) =>
  world.each('disclosed').flatMap((disclosed) =>
    world.each('material').map(({ key }) => ({
      rule: ruleNumbers.orderDisclosedContent,
      head: pass(key),
      body: [member(disclosed.party)],
      facts: [disclosed],
    })),
  );
