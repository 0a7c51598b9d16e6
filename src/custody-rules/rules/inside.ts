/**
 * The custody rules that derive which hosts and processes a coalition (a group of people, companies or roles)
 * controls or can connect to. The rule numbers are those in docs/internals/custody-model.md.
 *
 * Each rule reads facts about the system from `world`, and returns clauses: a conclusion (`head`) with its
 * premises (`body`). `at` means "controls the host", and `inside` means "can read the process's memory".
 */
import { at, inside, joined, member, type Rule, reach, ruleNumbers } from '../clause.ts';

/** Rule 1: a coalition controls a host if a member is root on it. */
export const rootControlsHost: Rule = (world) =>
  world.each('root').map((root) => ({
    rule: ruleNumbers.rootControlsHost,
    head: at(root.host),
    body: [member(root.party)],
    facts: [root],
  }));

/**
 * Rule 2: a coalition controls a host if a member is its hosting provider, unless the host has sealed
 * (confidential) memory.
 */
export const providerControlsHost: Rule = (world) =>
  world
    .each('provider')
    .filter(({ host }) => !world.each('sealedmem').some((sealed) => sealed.host === host))
    .map((provider) => ({
      rule: ruleNumbers.providerControlsHost,
      head: at(provider.host),
      body: [member(provider.party)],
      facts: [provider],
    }));

/** Rule 3: a coalition that controls a host can read the memory of the processes that run on it. */
export const hostControlsProcess: Rule = (world) =>
  world.running().flatMap((proc) =>
    proc.host === undefined
      ? []
      : [
          {
            rule: ruleNumbers.hostControlsProcess,
            head: inside(proc.process),
            body: [at(proc.host)],
            facts: [proc],
          },
        ],
  );

/** Rule 4: a coalition can read a running process's memory if a member can act as the process's user. */
export const accountControlsProcess: Rule = (world) =>
  joined(world.running(), world.each('account'), (proc, account) => proc.user === account.user).map(
    ([proc, account]) => ({
      rule: ruleNumbers.accountControlsProcess,
      head: inside(proc.process),
      body: [member(account.party)],
      facts: [proc, account],
    }),
  );

/**
 * A coalition can connect to a process if the process is reachable by all, if a member has network access to
 * it, or if the coalition can read its memory. This definition has no rule number.
 */
export const networkReachesProcess: Rule = (world) => [
  ...world.each('reachable').map((fact) => ({ rule: 0, head: reach(fact.process), body: [], facts: [fact] })),
  ...world
    .each('net')
    .map((net) => ({ rule: 0, head: reach(net.process), body: [member(net.party)], facts: [net] })),
  ...world
    .each('proc')
    .map(({ process }) => ({ rule: 0, head: reach(process), body: [inside(process)], facts: [] })),
];
