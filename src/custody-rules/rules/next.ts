/**
 * Custody rule 18 (docs/internals/custody-model.md): a coalition (a group of people, companies or roles) that
 * can replace the software of a process gets that process's secrets at its next start or unlock.
 *
 * The rules below return clauses, each a conclusion (`head`) with its premises (`body`), for the facts about
 * the system in `world`.
 */

import { has, joined, member, next, pass, type Rule, ruleNumbers, use } from '../clause.ts';
import { isAttacker, TENANT } from '../facts.ts';

/**
 * A party that chooses a process's build controls its next start. The mode `tenant` also needs the tenant's
 * consent, although the tenant cannot detect a malicious build unless builds are reproducible and pinned.
 */
const choosesBuild: Rule = (world) => {
  const tenants = world.each('party').filter(({ kind, owner }) => kind === 'tenant' && owner === TENANT);
  return world.each('chooses').flatMap((chooses) => {
    const body = [member(chooses.party)];
    const head = next(chooses.process);
    return chooses.mode === 'auto'
      ? [{ rule: ruleNumbers.controlsNextStart, head, body, facts: [chooses] }]
      : tenants.map((tenant) => ({
          rule: ruleNumbers.controlsNextStart,
          head,
          body: [...body, member(tenant.party)],
          facts: [chooses, tenant],
        }));
  });
};

/**
 * A party that controls the host of a locked HSM can impersonate the HSM at the next unlock, because a locked
 * software HSM has no secret that its host lacks. Hypothetical attackers are assumed to be gone
 * by then.
 */
const replacesLockedHsm: Rule = (world) => {
  const attackers = new Set(
    world.each('party').flatMap(({ party, kind }) => (isAttacker(kind) ? [party] : [])),
  );
  // The parties that control a host or an operating system user.
  const there = [
    ...world.each('root'),
    ...world
      .each('provider')
      .filter(({ host }) => !world.each('sealedmem').some((sealed) => sealed.host === host)),
    ...world.each('account'),
  ].filter(({ party }) => !attackers.has(party));
  const lockable = new Set(world.each('unlocks').map(({ process }) => process));
  const closed = world.each('proc').filter(({ process, state }) => state !== 'run' && lockable.has(process));
  return joined(closed, there, (proc, who) =>
    'host' in who ? who.host === proc.host : who.user === proc.user,
  ).map(([proc, who]) => ({
    rule: ruleNumbers.controlsNextStart,
    head: next(proc.process),
    body: [member(who.party)],
    facts: [proc, who],
  }));
};

/** Rule 18: a coalition controls the next start if it chooses the build or can impersonate a locked HSM. */
export const controlsNextStart: Rule = (world) => [...choosesBuild(world), ...replacesLockedHsm(world)];

/**
 * A coalition that controls the next start gets the process's secrets, can use its keys, and sees its
 * plaintext.
 */
export const nextStartRevealsMemory: Rule = (world) => {
  const processes = [...new Map(world.each('proc').map((proc) => [proc.process, proc])).values()];
  const held = joined(processes, world.each('mem'), (a, b) => a.process === b.process);
  const live = joined(processes, world.each('live'), (a, b) => a.process === b.process);
  const passing = joined(processes, world.each('passes'), (a, b) => a.process === b.process);
  return [
    ...held.map(([{ process }, fact]) => ({ head: has(fact.secret), process, fact })),
    ...live.map(([{ process }, fact]) => ({ head: use(fact.key), process, fact })),
    ...passing.map(([{ process }, fact]) => ({ head: pass(fact.key), process, fact })),
  ].map(({ head, process, fact }) => ({
    rule: ruleNumbers.controlsNextStart,
    head,
    body: [next(process)],
    facts: [fact],
  }));
};
