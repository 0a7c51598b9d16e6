/**
 * Simulates a stopped server for `lockholm custody report --stopped`, by rewriting the facts (the input of
 * the report's rules) about the running server. Only disks and backups then give access.
 */
import { assumed } from '@lockholm/custody-rules/basis';
import type { Fact, Facts } from '@lockholm/custody-rules/facts';
import { DEVICE_ROLE } from '@lockholm/custody-rules/names';

const supposed = assumed('the report was requested for a stopped server');

const ROOT_ATTACKER = 'attacker-on-running-machine';

/**
 * Marks every process on the host as stopped, including HSMs. The rules then ignore their memory and the
 * calls that they accept. Processes on other or unknown hosts keep running.
 */
export const factsWhileStopped = ({ at, facts }: Facts, host: string): Facts => ({
  at,
  facts: facts.flatMap((fact) => whenOff(fact, host)),
});

function whenOff(fact: Fact, host: string): readonly Fact[] {
  // A hardware HSM works without the server.
  if (fact.fact === 'proc' && fact.host === host && fact.role !== DEVICE_ROLE)
    return [{ ...fact, state: 'stop', basis: supposed }];
  // An attacker with root needs a running machine. The attacker with a stolen server is modelled separately,
  // and stays.
  if ('party' in fact && fact.party === ROOT_ATTACKER) return [];
  return [fact];
}
