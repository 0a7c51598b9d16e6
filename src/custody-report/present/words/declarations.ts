/**
 * Turns the facts that the operator has declared for the custody report, such as `jurisdiction(staff, EU)`,
 * into English sentences. custody-rules/facts.ts defines the facts.
 */

import { type FactName, OPERATOR, vocabulary } from '@lockholm/custody-rules/facts';
import { parseJurisdiction } from '@lockholm/custody-rules/jurisdictions';
import { OWNER, THIS } from '@lockholm/custody-rules/names';
import { capitalize, partyText } from '@lockholm/custody-rules/party-names';
import { jurisdictionListText } from '@lockholm/custody-rules/set-up-text';
import { machineText, thingText } from './proof-steps.ts';

const groups = new Map([
  [OPERATOR, 'the operator'],
  [OWNER, 'the owner of each account'],
  [THIS, 'this server’s machine'],
]);

/** Returns the words for the name of a person or company, a machine, a process, a place or a secret. */
export const nameText = (name: string): string =>
  groups.get(name) ?? (partyText(name) === name ? thingText(name) : partyText(name));

/**
 * The sentence for each kind of fact. The arguments are in the order of the fact's fields, and an absent
 * argument is `-`.
 */
const sentences: Readonly<Partial<Record<FactName, (...names: readonly string[]) => string>>> = {
  party: (party, kind) =>
    party === kind ? `${party} is not declared by name` : `${party} has the role of ${kind}`,
  jurisdiction: (party, jurisdiction) =>
    `${party} is under ${jurisdictionListText([parseJurisdiction(jurisdiction) ?? []].flat())}`,
  selfhosted: (account) => `account ${account} runs this server itself`,
  hosted: () => 'the operator runs this server only for customers',
  root: (party, host) =>
    party === partyText('root')
      ? `${host} has administrators who are not named`
      : `${party} has root access to ${host}`,
  provider: (party, host) => `${party} hosts ${host}`,
  issuer: (party, issuer) => `${party} runs the identity provider ${issuer}`,
  account: (party, user) => `${party} can act as ${user}`,
  confined: (party) => `${party} can run only the lockholm command`,
  net: (party, process) => `${party} can reach ${process}`,
  holder: (party, secret) => `${party} has ${secret}`,
  share: (party, secret) => `${party} has a share of ${secret}`,
  quorum: (secret, k) => `${k} shares yield ${secret}`,
  sole: (party, material) => `${party} has the only outside copy of ${material}`,
  chooses: (party, process, mode) =>
    `${party} chooses the program of ${process}${mode === 'auto' ? '' : ', with your consent'}`,
  place: (place, _, host, until) => `${place} is on ${host}${until === '-' ? '' : ` until ${until}`}`,
  reader: (party, place) => `${party} can read ${place}`,
  retention: (place, days) => `${place} keeps deleted rows for at most ${days} days`,
  pruned: (place, until) => `${place} has nothing from before ${until}`,
  strong: (secret) => `${secret} withstands guessing`,
  remote: (secret) => `${secret} needs another machine, which refuses a stolen one`,
  hardware: (place, host, party) =>
    `${place} on ${host} is hardware whose PIN cannot extract a key or make a backup, and ${party} holds its backups`,
  tls: (process) => `calls to ${process} are encrypted`,
};

/**
 * Turns a fact such as `root(Ann, host)` into a sentence. Returns the text unchanged if it is not a known
 * fact, or if a name in it contains a comma.
 */
export function declarationText(text: string): string {
  const [, name = '', list = ''] = /^([a-z]+)\((.*)\)$/s.exec(text) ?? [];
  if (!Object.hasOwn(sentences, name)) return text;
  const fact = name as FactName;
  const fields = Object.keys(vocabulary[fact]);
  const names = (list === '' ? [] : list.split(', ')).map((each, i) =>
    fields[i] === 'host' ? machineText(each) : nameText(each),
  );
  const isComplete = names.length === fields.length;
  return isComplete ? capitalize(sentences[fact]?.(...names) ?? text) : text;
}
