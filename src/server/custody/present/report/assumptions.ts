/** Names the topics of the custody report's assumptions, and the options that would replace them. */

import { tenantKinds } from '../../../../custody/party-names.ts';
import { SERVER_ROLES } from '../../../../custody/placeholders.ts';
import type { Assumption } from '../../evaluate/model/assumptions.ts';
import { ABOUT_HOSTING, ABOUT_JURISDICTIONS } from '../../evaluate/model/assumptions.ts';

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
