/** Checks and combines the HSM hosts in the setting `machines` (docs/deployment/hosts.md). */
import type { HsmHostSetting } from './rows/machines.ts';
import type { Settings } from './table.ts';

/** Returns the hosts of `hsmHost` and `hsmHosts` as one list. */
export const remoteHsmHosts = ({ hsmHost, hsmHostKey, hsmHosts }: Settings): readonly HsmHostSetting[] =>
  hsmHost === null ? hsmHosts : [{ address: hsmHost, key: hsmHostKey }, ...hsmHosts];

/** Returns an error message for each address, or availability zone of an account, that two hosts share. */
export function hsmHostProblems(settings: Settings): readonly string[] {
  const uses = remoteHsmHosts(settings).flatMap(({ address, zones = ['all other zones'], account }) => [
    `at ${address.host}:${address.port}`,
    ...zones.map((zone) => `for ${zone}${account === undefined ? '' : ` of account ${account}`}`),
  ]);
  const repeated = new Set(uses.filter((use, index) => uses.indexOf(use) !== index));
  return [...repeated].map((use) => `the settings name two hosts ${use}`);
}
