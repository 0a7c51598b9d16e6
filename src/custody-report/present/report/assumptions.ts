/** Names the topics of the custody report's assumptions, and the options that would replace them. */

import { factsOfKind } from '@lockholm/custody-rules/facts';
import { tenantKinds } from '@lockholm/custody-rules/party-names';
import { SERVER_ROLES } from '@lockholm/custody-rules/placeholders';
import {
  ABOUT_HOSTING,
  ABOUT_JURISDICTIONS,
  type Assumption,
  type Report,
  type SubjectReport,
} from '../../evaluate/results.ts';

export type DeclareOption = '--jurisdiction COUNTRY' | '--provider NAME' | '--jurisdiction owner=COUNTRY';

const displayedTopics = new Map([
  [ABOUT_JURISDICTIONS, 'which jurisdictions apply'],
  [ABOUT_HOSTING, 'who the hosting provider is'],
  ['who the people are', 'who holds each role'],
]);

/** Returns the displayed text for an `about`, whose value identifies the topic in saved reports. */
export const topicText = (about: string): string => displayedTopics.get(about) ?? about;

/**
 * Returns the options of `lockholm custody declare` that are still needed for the operator, the hosting
 * provider and the data's owner, the most important first.
 */
export function missingOptions(all: readonly Assumption[]): readonly DeclareOption[] {
  const withoutJurisdiction = all.find(({ about }) => about === ABOUT_JURISDICTIONS)?.names ?? [];
  const options = [
    // Skip `root`. Once administrators are named, the placeholder `root` stands for their predecessors, to
    // whom a new jurisdiction does not apply.
    ['--jurisdiction COUNTRY', SERVER_ROLES.filter((role) => role !== 'root')],
    ['--provider NAME', ['host-provider']],
    ['--jurisdiction owner=COUNTRY', tenantKinds],
  ] as const;
  return options.flatMap(([option, parties]) =>
    parties.some((party) => withoutJurisdiction.includes(party)) ? option : [],
  );
}

/**
 * Returns the assumptions on which an answer may depend. A party whose answer is "No" contributes to no
 * access path, so an assumption is left out if it concerns only such parties, or the secrets that only they
 * hold.
 */
export const relevantAssumptions = ({ unknown, subjects }: Report): readonly Assumption[] => {
  const distinct = [...new Map(subjects.map((subject) => [subject.group, subject])).values()];
  return unknown.filter(({ names }) =>
    names.some((name) => distinct.some((each) => mayGiveAccess(each, name))),
  );
};

/** Whether a party or a secret may give access to the subject. Any other name, such as a machine's, may. */
function mayGiveAccess({ answers, facts }: SubjectReport, name: string): boolean {
  const holders = factsOfKind(facts, 'holder').flatMap(({ party, secret }) => (secret === name ? party : []));
  const parties = holders.length > 0 ? holders : [name];
  return parties.some((party) => answers.find(({ actor }) => actor === party)?.level !== 'no');
}
