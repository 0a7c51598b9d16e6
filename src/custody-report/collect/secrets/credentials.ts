/**
 * Produces the custody report's facts (the input of its rules) about an account's access keys: which parties
 * (people, companies and roles) have them, and where they are stored in plaintext.
 */
import { FIRST_ACCOUNT } from '@lockholm/base/ids';
import { assumed, enforced, recorded, withBasis } from '@lockholm/custody-rules/basis';
import { CLEAR, type Fact, type FactWithoutBasis } from '@lockholm/custody-rules/facts';
import {
  API_PROCESS,
  credentialName,
  DATA_FOLDER,
  externalParty,
  RECOVERY_FOLDER,
} from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import { accessKeyTable } from '@lockholm/platform/auth/access-keys';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import type { Credentials, Machine } from '../../sources/index.ts';
import { tenantPartyFacts } from '../shared/party-facts.ts';

/** Returns the active access keys of all accounts, without their secrets. */
export async function activeCredentials(rows: Rows): Promise<readonly Credentials[]> {
  const found: Credentials[] = [];
  for await (const { id, value } of scanAll(rows, accessKeyTable, ''))
    if (value.status === 'Active')
      found.push({
        account: value.account,
        accessKeyId: id,
        principal: value.principal,
        created: value.created,
      });
  return found;
}

export interface AccountCredentials {
  readonly id: string;
  /** The name of the account's owner in the report. */
  readonly tenant: string;
  readonly credentials: readonly Credentials[];
}

/**
 * Returns the facts about the access keys of the account that owns the evaluated data. All its access keys
 * are modelled as a single secret.
 */
export function credentialFacts(
  people: People,
  machine: Machine,
  account: AccountCredentials,
): readonly Fact[] {
  const { id, tenant, credentials } = account;
  const secret = credentialName(id);
  return [
    ...withBasis(recorded('store'), { fact: 'holder', party: tenant, secret }),
    ...(credentials.length === 0
      ? []
      : [
          ...tenantPartyFacts(people, 'root-credential'),
          ...people
            .of('root-credential')
            .flatMap((party) =>
              withBasis(
                enforced('the API process, which accepts calls signed with it', machine.host),
                { fact: 'holder', party, secret },
                { fact: 'net', party, process: API_PROCESS },
              ),
            ),
        ]),
    ...placesOf(people, machine, account),
  ];
}

/** Returns the facts about another account that the key policy or a grant allows to use a key. */
export function otherAccountFacts(
  people: People,
  machine: Machine,
  account: AccountCredentials,
): readonly Fact[] {
  const { id, tenant: party } = account;
  const secret = credentialName(id);
  const isDeclared = people.each('party').some((known) => known.party === party);
  return [
    ...withBasis(
      recorded('store'),
      ...(isDeclared ? [] : [externalParty(party)]),
      { fact: 'holder', party, secret },
      { fact: 'net', party, process: API_PROCESS },
    ),
    ...placesOf(people, machine, account),
  ];
}

/**
 * Returns facts about where the account's access keys are stored in plaintext. Staff count as holders too,
 * because they can create new access keys.
 */
function placesOf(
  people: People,
  machine: Machine,
  { id, credentials }: AccountCredentials,
): readonly Fact[] {
  const secret = credentialName(id);
  const inFolder = credentials.some(({ accessKeyId }) => machine.accessKeysInFolder.includes(accessKeyId));
  const inRecovery =
    machine.hasRecoveryKey &&
    credentials.some(
      ({ account }) => account === FIRST_ACCOUNT || machine.companyAccounts?.includes(account),
    );
  const storedIn = (place: string): FactWithoutBasis => ({ fact: 'stored', secret, place, under: CLEAR });
  return [
    ...(inFolder ? withBasis(recorded('store', 'the file credentials'), storedIn(DATA_FOLDER)) : []),
    ...(inRecovery
      ? withBasis(
          assumed('the recovery folder is not known to be out of the machine'),
          { fact: 'place', place: RECOVERY_FOLDER, kind: 'secrets', host: machine.host },
          ...people.serversUser.map((party) => ({ fact: 'reader', party, place: RECOVERY_FOLDER }) as const),
          storedIn(RECOVERY_FOLDER),
        )
      : []),
    ...people
      .of('staff')
      .flatMap((party) =>
        withBasis(
          enforced(
            'the API process, which makes access keys for staff (account create-access-key)',
            machine.host,
          ),
          { fact: 'holder', party, secret },
        ),
      ),
  ];
}
