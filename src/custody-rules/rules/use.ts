/**
 * The custody rules that derive which keys a coalition (a group of people, companies or roles) can use. From
 * the facts about the system (`world`), each rule builds clauses: a conclusion (`head`) and its premises
 * (`body`). The rule numbers are those in docs/internals/custody-model.md.
 */
import { has, inside, joined, type Rule, reach, ruleNumbers, use } from '../clause.ts';

/**
 * Rule 13: a coalition can use a key if it can connect to a process that offers the key, and has the
 * credential for that. The process must be running, or the coalition must be able to unlock it.
 */
export const credentialAllowsUse: Rule = (world) =>
  joined(
    world.each('accepts').filter((accepts) => accepts.for === 'use'),
    world.answering(),
    (accepts, proc) => accepts.process === proc.process,
  ).map(([accepts, { body, facts }]) => ({
    rule: ruleNumbers.credentialAllowsUse,
    head: use(accepts.key),
    body: [has(accepts.credential), reach(accepts.process), ...body],
    facts: [accepts, ...facts],
  }));

/** Rule 14: a coalition that can read a process's memory can use the keys that the process can use. */
export const processAllowsUse: Rule = (world) =>
  world.each('live').map((live) => ({
    rule: ruleNumbers.processAllowsUse,
    head: use(live.key),
    body: [inside(live.process)],
    facts: [live],
  }));

/** Rule 15: a coalition that has a key's material can use the key. */
export const materialAllowsUse: Rule = (world) =>
  world.each('material').map((material) => ({
    rule: ruleNumbers.materialAllowsUse,
    head: use(material.key),
    body: [has(material.material)],
    facts: [material],
  }));
