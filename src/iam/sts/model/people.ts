/**
 * Ties new STS sessions to the SSO user (a "person") from whom the caller's credentials derive, so that
 * offboarding the user ends those sessions. Each person has a database row with a `generation` counter, which
 * sessions copy and a removal increments (platform/auth/people.ts).
 */
import { hash } from 'node:crypto';
import type { Call, Caller, SessionClaims, SignedInPerson } from '@lockholm/base/aws/call';
import { providerName } from '@lockholm/base/aws/issuers';
import { personViaOf } from '@lockholm/base/aws/person-via';
import { DAY_MS } from '@lockholm/base/clock';
import type { ServiceError } from '@lockholm/base/errors';
import { accessKeyTable } from '@lockholm/platform/auth/access-keys';
import { findPersonRow, type PersonRow, personId, personTable } from '@lockholm/platform/auth/people';
import { unrecognized } from '@lockholm/platform/auth/signature-errors';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { parsePolicy } from '@lockholm/policy/document';
import { admitsEverybody, adviceOnOpenSignIn } from '@lockholm/policy/sso-trust';
import { cannotCall } from '../errors.ts';
import { SIGN_IN_SECONDS } from './sign-in-token.ts';

const MAX_SESSION_NAME = 64;
const HASH_DIGITS = 16;
const MAX_FORMER_NAMES = 16;

/**
 * Returns the person's name as a valid session name. If it must be altered, a hash is appended to keep it
 * unique.
 */
export function sessionNameOf({ name }: SignedInPerson): string {
  const allowed = name.replace(/[^\w+=,.@-]/g, '-');
  if (allowed === name && name.length >= 2 && name.length <= MAX_SESSION_NAME) return name;
  const digest = hash('sha256', name, 'hex').slice(0, HASH_DIGITS);
  return `${allowed.slice(0, MAX_SESSION_NAME - HASH_DIGITS - 1)}-${digest}`;
}

/** Returns the AccessDeniedException for the token of a removed person. */
export const wasRemoved = ({ name }: PersonRow): ServiceError =>
  cannotCall(`${name} was removed from this server. Only an administrator can undo that.`);

/**
 * Returns an error if the trust policy allows every user of the person's identity provider. IAM refuses such
 * a policy, but this one may predate the SSO configuration or the provider.
 */
export function openRoleRefusal(
  trust: string,
  { issuer }: SignedInPerson,
  nameClaim: string,
): ServiceError | undefined {
  const claims = { provider: providerName(issuer), nameClaim };
  const isOpen = parsePolicy(trust, 'trust').statements.some((each) => admitsEverybody(each, claims));
  return isOpen
    ? cannotCall(`Ask an administrator to correct this role. ${adviceOnOpenSignIn(claims)}`)
    : undefined;
}

type PersonClaims = Pick<SessionClaims, 'generation' | 'signInEnds' | 'personVia'>;

/**
 * Returns the claims (fields of the session token) by which a new session of this caller is tied to its
 * person. The call MUST already be authorized.
 */
export async function personClaims(
  rows: Rows,
  { caller, time }: Pick<Call, 'caller' | 'time'>,
): Promise<PersonClaims> {
  const { person, session, webIdentity } = caller;
  if (person === undefined) return {};
  const parent = session ?? webIdentity;
  if (parent === undefined) return claimsOfKey(rows, caller, person, time);
  const { signInEnds } = parent;
  const generation = session ? session.generation : await recordSignIn(rows, caller, person, time);
  const personVia = personViaOf(caller);
  return {
    ...(generation !== undefined && { generation }),
    ...(signInEnds !== undefined && { signInEnds }),
    ...(personVia && { personVia }),
  };
}

/** Writes the person's row if it is missing or out of date, and resolves with its generation. */
const recordSignIn = (
  rows: Rows,
  { account, webIdentity }: Caller,
  person: SignedInPerson,
  now: number,
): Promise<number> =>
  retryConflicts(async () => {
    const stored = await findPersonRow(rows, { person });
    if (stored === undefined) {
      const times = { firstSignIn: now, lastSignIn: now };
      const row = { ...person, account, ...times, generation: 0, validFrom: 0, validFromIn: {} };
      await rows.commit(personTable.insert(personId(person), row));
      return row.generation;
    }
    const { value } = stored;
    if (value.removed !== undefined) throw wasRemoved(value);
    // Accept a new name only from a newer token. Otherwise two tokens with different names could rewrite the
    // row in turn, and delay the person's removal.
    const issued = ((webIdentity?.signInEnds ?? 0) - SIGN_IN_SECONDS) * 1000;
    const isRenamed = value.name !== person.name && issued > value.lastSignIn;
    // A placeholder is the row that replaced a damaged one. It lacks the issuer and the name.
    const isPlaceholder = value.issuer !== person.issuer;
    // Authorization does not depend on these fields, so a failed write (a full disk) must not stop the
    // sign-in. The next sign-in retries it.
    if (isRenamed || isPlaceholder || now - value.lastSignIn >= DAY_MS) {
      const formerNames = isPlaceholder ? [] : formerNamesOf(value, person.name);
      const row = { ...value, ...person, ...(formerNames.length > 0 && { formerNames }), lastSignIn: now };
      await rows.commit(personTable.update(stored, row)).catch(() => {});
    }
    return value.generation;
  });

const formerNamesOf = ({ name, formerNames = [] }: PersonRow, newName: string): readonly string[] =>
  [...formerNames, name].filter((each) => each !== newName).slice(-MAX_FORMER_NAMES);

/**
 * Returns the claims for a session that is requested with an access key that a person created.
 *
 * A removal deactivates the key and increments the person's generation in one commit, which may happen after
 * this call was authenticated. So the key is read again after the generation, and both reads bypass the
 * cache.
 *
 * A removed person may know the secret of a key that is still active. Sessions from such a key therefore
 * expire like SSO sessions. Otherwise a role that renews itself would keep the person's access alive after
 * the key is replaced.
 */
async function claimsOfKey(
  rows: Rows,
  { accessKeyId = '' }: Caller,
  person: SignedInPerson,
  now: number,
): Promise<PersonClaims> {
  const [row] = await rows.getTogether([[personTable, personId(person)]]);
  const [key] = await rows.getTogether([[accessKeyTable, accessKeyId]]);
  if (row === undefined || key?.value.status !== 'Active') throw unrecognized();
  const { generation, removed } = row.value;
  return {
    generation,
    personVia: 'access-key',
    ...(removed !== undefined && { signInEnds: Math.floor(now / 1000) + SIGN_IN_SECONDS }),
  };
}
