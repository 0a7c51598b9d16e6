/**
 * The custody rules that derive when a coalition (a group of people, companies or roles) sees plaintext
 * without using a key. Each clause that a rule returns has a conclusion (`head`) and its premises (`body`).
 * The rule numbers are those in docs/internals/custody-model.md.
 */
import { inside, member, pass, type Rule, ruleNumbers } from '../clause.ts';

/**
 * Rule 17: a coalition that can read a process's memory sees the plaintext that passes through the process.
 */
export const processSeesPlaintext: Rule = (world) =>
  world.each('passes').map((passes) => ({
    rule: ruleNumbers.processSeesPlaintext,
    head: pass(passes.key),
    body: [inside(passes.process)],
    facts: [passes],
  }));

/** Rule 27: a coalition has seen plaintext if a member has received content under a legal order. */
export const orderDisclosedContent: Rule = (world) =>
  world.each('disclosed').flatMap((disclosed) =>
    world.each('material').map(({ key }) => ({
      rule: ruleNumbers.orderDisclosedContent,
      head: pass(key),
      body: [member(disclosed.party)],
      facts: [disclosed],
    })),
  );
