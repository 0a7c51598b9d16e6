/**
 * Lists the machines that work with a server, such as key hosts and volume hosts, for the custody report.
 * platform/machines/register.ts defines the register, the server's list of these machines.
 */

import type { KindName } from '@lockholm/platform/machines/names';
import type { RegisteredMachine } from '@lockholm/platform/machines/register';
import { registeredKeyHosts } from '../records/key-hosts.ts';
import type { Machine } from '../sources.ts';

/**
 * Returns the server's registered machines. Key hosts are taken from `keyHosts`, where a simulation can
 * replace them.
 */
export const registerOf = ({ registered = [], keyHosts }: Machine): readonly RegisteredMachine[] => [
  ...registeredKeyHosts(keyHosts),
  ...registered.filter(({ kind }) => kind !== 'key-host'),
];

/**
 * Returns every name that a machine of this kind has had. Removed machines count, because they may have kept
 * copies.
 */
export const hostsOf = (
  machines: readonly Pick<RegisteredMachine, 'kind' | 'names'>[],
  kind: KindName,
): readonly string[] => [...new Set(machines.flatMap((each) => (each.kind === kind ? each.names : [])))];
