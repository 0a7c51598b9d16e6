/**
 * Produces the custody report's facts (the input of its rules) about the attacker in a reported theft of the
 * server's seal and data. Unlike the report's hypothetical attackers, this one is real, and keeps what it
 * took. It is assumed to be able to obtain the stored files again, so each secret that it has counts as
 * access to the data under that secret.
 */

import { recorded, toIsoTime, withBasis } from '@lockholm/custody-rules/basis';
import { ASK_OPERATOR, NEW_DATA } from '@lockholm/custody-rules/doubts';
import type { Fact, FactWithoutBasis } from '@lockholm/custody-rules/facts';
import { credentialName, issuerOfParty, PAST_ATTACKER, UNENCRYPTED } from '@lockholm/custody-rules/names';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { Disks } from '../shared/disks.ts';
import type { Question } from '../shared/question.ts';
import type { Related } from '../shared/related.ts';
import type { StoredSecret } from '../shared/stored-secrets.ts';
import type { AccountCredentials } from './credentials.ts';
import type { Stolen } from './stolen.ts';

/**
 * Stands for the data keys of objects and volumes that the thief has, whichever KMS key protects them now.
 */
const STOLEN_DATA_KEY = 'stolen-data-key';

interface TheftContext {
  readonly rows: Rows;
  /** The pre-shared keys of other machines that the stolen copy may contain. */
  readonly presharedKeys: readonly { readonly secret: string }[];
  readonly disks: Disks;
  readonly related: Related;
  readonly secrets: readonly StoredSecret[];
  /** Every account that can access the evaluated key or data. */
  readonly accounts: readonly AccountCredentials[];
}

const keeps = (secret: string): FactWithoutBasis => ({ fact: 'holder', party: PAST_ATTACKER, secret });
/**
 * Returns a fact that limits the answer about the thief to "Not known" at best, with the reason and the step
 * that resolves it.
 */
const doubt = (because: string, settle: string): FactWithoutBasis => ({
  fact: 'unproven',
  party: PAST_ATTACKER,
  because,
  settle,
});

export async function theftFacts(stolen: Stolen, context: TheftContext): Promise<readonly Fact[]> {
  const { presharedKeys, related, secrets, accounts } = context;
  const materials = related.keys.flatMap((key) =>
    key.materials.filter(
      (each) => each.id === UNENCRYPTED || (!key.isSupposed && stolen.hasMaterial(key, each)),
    ),
  );
  const passwords = secrets.filter(
    ({ kind, periods }) =>
      kind === 'store-credential' && periods.some(({ begin }) => begin.time < stolen.before),
  );
  return withBasis(
    recorded('store', `the theft that was reported on ${toIsoTime(stolen.theft.reported)}`),
    { fact: 'party', party: PAST_ATTACKER, kind: PAST_ATTACKER, owner: 'nobody' },
    ...materials.map(({ id }) => keeps(id)),
    ...passwords.map(({ name }) => keeps(name)),
    ...presharedKeys.map(({ secret }) => keeps(secret)),
    ...accounts.flatMap((account) => credentialFacts(stolen, account)),
    ...(await contentFacts(stolen, context)),
  );
}

/**
 * Returns the facts about an account's stolen credentials. `id` may also stand for an OIDC issuer, the
 * callers of XKS proxies, or accounts that the viewer cannot see.
 */
function credentialFacts(
  stolen: Stolen,
  { id, credentials }: AccountCredentials,
): readonly FactWithoutBasis[] {
  if (stolen.isKnown(id)) return stolen.isSecured(id) ? [] : [keeps(credentialName(id))];
  // The server has only an issuer's public keys, and refuses the tokens from before the seal was rotated.
  if (issuerOfParty(id) !== undefined) return [];
  if (credentials.length === 0) return [doubt('may have the access keys of another account', ASK_OPERATOR)];
  const isStolen = credentials.some(({ account }) => !stolen.isSecured(account));
  return isStolen ? [keeps(credentialName(id))] : [];
}

/**
 * Returns the facts about content that was in the stolen copy, or could be read with its keys. No later
 * change of keys undoes that.
 */
async function contentFacts(stolen: Stolen, context: TheftContext): Promise<readonly FactWithoutBasis[]> {
  const { rows, disks, related } = context;
  const { subject, disk, earlier = [] } = related.question;
  const since = disk ? disks.firstWritten(disk) : contentSince(related.question);
  const rewrappedFromStolen = await Array.fromAsync(
    earlier,
    ({ isRewrapped, under }) => isRewrapped && stolen.hasMaterialOf(under?.key, under?.material ?? ''),
  );
  const hasDataKey =
    since < stolen.before ||
    rewrappedFromStolen.includes(true) ||
    (disk !== undefined && (await stolen.hasDisk(rows, disks, disk)));
  if ('object' in subject && hasDataKey)
    return [
      { fact: 'object', object: subject.object, material: STOLEN_DATA_KEY },
      { fact: 'came', material: STOLEN_DATA_KEY, from: 'inside' },
      keeps(STOLEN_DATA_KEY),
    ];
  const ended = Math.max(0, ...related.ownKeys.map(({ account }) => stolen.accessEnded(account)));
  return Number.isFinite(ended) && since < ended
    ? [doubt(`could use stolen access keys until ${toIsoTime(ended)}`, NEW_DATA)]
    : [];
}

/**
 * Returns the earliest time at which the content can have existed. If the time of writing is unknown, that is
 * the creation of its oldest bucket or, for a key, of the key.
 */
function contentSince({
  contentSince: written,
  bucketKeys = [],
  earlierBuckets = [],
  keys,
}: Question): number {
  if (written === undefined) return Math.min(...keys.map(({ record }) => record?.created ?? Infinity));
  const buckets = [...bucketKeys.map(({ bucket }) => bucket.value), ...earlierBuckets];
  return written > 0 ? written : Math.min(...buckets.map(({ created }) => created));
}
