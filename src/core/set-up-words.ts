/** The sentence that describes the set-up of a server, for the console, the command line and the reports. */
import { type Law, lawAdjective, lawName } from './laws.ts';
import type { MachineOwner, RunBy, SetUp } from './shapes/lockholm.ts';

const lawWords = (law: Law): string => {
  const adjective = lawAdjective(law);
  return adjective === undefined ? `the law of ${lawName(law)}` : `${adjective} law`;
};

export const lawsWords = (all: readonly string[]): string =>
  all.map((law) => lawWords(law as Law)).join(' and ') || 'any law (not declared)';

/** Returns the laws of all companies that take part, or none if those of one are not declared. */
export function providerLaws({ RunBy, Machine, OperatorLaws, HostLaws }: SetUp): readonly string[] {
  const lists = [
    ...(RunBy === 'provider' ? [OperatorLaws] : []),
    ...(Machine === 'rented' ? [HostLaws] : []),
  ];
  return lists.some(({ length }) => length === 0) ? [] : [...new Set(lists.flat())];
}

export const hasProvider = ({ RunBy, Machine }: SetUp): boolean =>
  RunBy === 'provider' || Machine === 'rented';

export const runnerWords: Record<RunBy, string> = {
  provider: 'A provider runs this server',
  you: 'We run this server',
};

export const machineWords = ({ RunBy, Host }: SetUp): Record<MachineOwner, string> => ({
  own: RunBy === 'you' ? 'our own machine' : 'its own machine',
  rented: Host ? `a machine of ${Host}` : 'a rented machine',
  undeclared: 'an undeclared machine',
});

/** Returns the sentence as text. */
export function setUpWords(setUp: SetUp): string {
  const under = hasProvider(setUp) ? ` under ${lawsWords(providerLaws(setUp))}` : '';
  return `${runnerWords[setUp.RunBy]} on ${machineWords(setUp)[setUp.Machine]}${under}, and we are under ${lawsWords(setUp.YourLaws)}.`;
}
