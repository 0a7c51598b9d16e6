/**
 * The changes that custody answers recommend about secrets that are kept off the server, such as the access
 * keys in the recovery folder.
 */

import { shellCommand as sh } from '@lockholm/base/text/printable';
import { partiesIn } from '@lockholm/custody-rules/defaults';
import { type Fact, factsOfKind } from '@lockholm/custody-rules/facts';
import { credentialName, KEPT_RECOVERY_FOLDER, SEAL } from '@lockholm/custody-rules/names';
import { accessKeysOfKeepers, type Credentials, type Machine, trackedSecrets } from '../../collect/state.ts';

interface AccountKeys {
  readonly machine: Machine;
  /** The active access keys of the account that has the data. */
  readonly credentials: readonly Credentials[];
}

export const deactivate = (id: string): string => sh`lockholm account access-key deactivate ${id}`;

export const revokeSessions = {
  what: trackedSecrets['session-key'].endedBy,
  impact: ['The sessions of all accounts end, and URLs that were presigned with a session stop working.'],
  steps: ['lockholm admin domain revoke-sessions --yes'],
};

const ENDS_EMERGENCY_ACCESS =
  'Deactivating the access keys ends the access of everyone who uses them, and your emergency access. In an emergency, the operator can create a new root access key on the server.';

/** A new root access key is no replacement, because it would count as being in the folder too. */
const KEEP_ACCESS =
  'Give your administrators single sign-on, and check that they can administer the account that way. The access keys below include those that were created with a root access key or by the user administrator. Sign in, and create new ones for the applications that use them.';

/**
 * Returns the remediation after which the present and former keepers of the recovery folder cannot call the
 * server. The sessions end last, because an active access key could obtain another.
 */
export function deactivateRecoveryKeys(
  { machine, credentials }: AccountKeys,
  account: string,
  facts: readonly Fact[],
) {
  const secret = credentialName(account);
  const keepers = onlyKeepers(facts);
  const isInFolder = (fact: Fact) =>
    fact.fact === 'stored' && fact.place === KEPT_RECOVERY_FOLDER && fact.secret === secret;
  if (!facts.some(isInFolder)) return [];
  const isKept = (fact: Fact) => fact.fact === 'ever' && keepers.has(fact.party) && fact.material === secret;
  const changeFacts = (all: readonly Fact[]) => all.filter((fact) => !isInFolder(fact) && !isKept(fact));
  const commands = accessKeysOfKeepers(machine, credentials).map(({ accessKeyId }) =>
    deactivate(accessKeyId),
  );
  if (commands.length === 0) return [{ ...revokeSessions, changeFacts }];
  return [
    {
      what: 'deactivate the access keys in the recovery folder, and all credentials that were obtained with them',
      impact: [ENDS_EMERGENCY_ACCESS, ...revokeSessions.impact],
      steps: [KEEP_ACCESS, ...commands, ...revokeSessions.steps],
      changeFacts,
    },
  ];
}

/**
 * Returns the present and former keepers of the folder who never had access to the server. The others could
 * also copy every other access key.
 */
function onlyKeepers(facts: readonly Fact[]): ReadonlySet<string> {
  const keepers = factsOfKind(facts, 'holder').filter(({ secret }) => secret === SEAL);
  const onServer = factsOfKind(facts, 'ever').filter(({ material }) => material === SEAL);
  return new Set(partiesIn(keepers)).difference(new Set(partiesIn(onServer)));
}
