/**
 * Describes a server's deployment (`SetUp`) in words: who runs it, whose machine it is, and which
 * jurisdictions apply. The console, the command line and the custody reports share these texts.
 */

import type { SetUp } from '@lockholm/base/aws/shapes/lockholm';
import { type Jurisdiction, jurisdictionAdjective, jurisdictionName } from './jurisdictions.ts';

const jurisdictionText = (jurisdiction: Jurisdiction): string => {
  const adjective = jurisdictionAdjective(jurisdiction);
  return adjective === undefined ? `the law of ${jurisdictionName(jurisdiction)}` : `${adjective} law`;
};

export const jurisdictionListText = (all: readonly string[]): string =>
  all.map((jurisdiction) => jurisdictionText(jurisdiction as Jurisdiction)).join(' and ') ||
  'any jurisdiction (not declared)';

/**
 * Returns the jurisdictions of the operating and hosting companies. The result is empty if either company has
 * no declared jurisdiction.
 */
export function providerJurisdictions({
  RunBy,
  Machine,
  OperatorJurisdictions,
  HostJurisdictions,
}: SetUp): readonly string[] {
  const lists = [
    ...(RunBy === 'provider' ? [OperatorJurisdictions] : []),
    ...(Machine === 'rented' ? [HostJurisdictions] : []),
  ];
  return lists.some(({ length }) => length === 0) ? [] : [...new Set(lists.flat())];
}

export const hasProvider = ({ RunBy, Machine }: SetUp): boolean =>
  RunBy === 'provider' || Machine === 'rented';

/** Whether the operator has declared nothing, so that the provider is only an assumption. */
export const isUndeclared = ({ RunBy, Machine, OperatorJurisdictions }: SetUp): boolean =>
  RunBy === 'provider' && Machine === 'undeclared' && OperatorJurisdictions.length === 0;

/** Whether the account's owner runs the server on a machine of its own. */
export const isOnYourMachine = ({ RunBy, Machine }: SetUp): boolean => RunBy === 'you' && Machine === 'own';

/** Describes the deployment. Anything that is not declared is marked as an assumption. */
export function setUpText(setUp: SetUp): string {
  const { RunBy, Machine, Host, YourJurisdictions } = setUp;
  const under = (who: string, jurisdictions: readonly string[]) =>
    jurisdictions.length > 0
      ? `${who} under ${jurisdictionListText(jurisdictions)}.`
      : `${who} assumed to be subject to every jurisdiction.`;
  const runner = RunBy === 'you' ? 'You run this server' : 'A provider runs this server';
  const machine = {
    own: RunBy === 'you' ? ' on your own premises' : ' on its own premises',
    rented: Host ? ` on a machine hosted by ${Host}` : ' on a machine that another company hosts',
    undeclared: ', on a machine that is assumed to be rented',
  }[Machine];
  if (isUndeclared(setUp))
    return `This server is assumed to be run by a provider that is subject to every jurisdiction. ${under('You are', YourJurisdictions)}`;
  const provider = hasProvider(setUp) ? [under('The provider is', providerJurisdictions(setUp))] : [];
  return [`${runner}${machine}.`, ...provider, under('You are', YourJurisdictions)].join(' ');
}

/**
 * If the deployment is not declared, returns what answers about the provider or a government assume, and how
 * to correct that. Otherwise returns undefined.
 */
export function setUpAssumption(setUp: SetUp): string | undefined {
  if (isUndeclared(setUp))
    return 'This assumes that a provider runs the server. If you run it yourself, declare that with lockholm custody declare.';
  return setUp.RunBy === 'you' && setUp.Machine === 'undeclared'
    ? 'This assumes that the machine is rented. If it is your own, and stands on your own premises, declare that with lockholm custody declare.'
    : undefined;
}
