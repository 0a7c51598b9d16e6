/**
 * Produces the custody report's facts (the input of its rules) about the authorities that have received
 * content under a legal order (rule 27 in docs/internals/custody-model.md). If the order covered the
 * evaluated object or bucket itself, the authority has seen its plaintext. If it covered only a source of the
 * content, or other data under the key, the authority gets a "doubt", which limits its answer to "Not known"
 * at best.
 */

import { recorded, withBasis } from '@lockholm/custody-rules/basis';
import { NEW_DATA } from '@lockholm/custody-rules/doubts';
import type { Fact, FactWithoutBasis } from '@lockholm/custody-rules/facts';
import { sseS3Name } from '@lockholm/custody-rules/names';
import { ORDER_SUFFIX } from '@lockholm/custody-rules/placeholders';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import {
  type Disclosed,
  disclosedPrefix,
  disclosedTable,
  noticeTable,
  resourcesName,
  serviceKeyName,
} from '@lockholm/platform/service/custodians/notices';
import { bucketArn } from '@lockholm/s3';
import type { RelatedPlace, RelatedPlaces } from '../shared/related.ts';

/** Whether any disclosure under a legal order is on record. */
export const hasDisclosures = async (rows: Rows): Promise<boolean> =>
  (await rows.scan(noticeTable, '', { limit: 1 })).length > 0;

/** Returns the facts about each authority whose order concerns the evaluated key or data. */
export async function disclosureFacts(rows: Rows, related: RelatedPlaces) {
  const { subject, bucketKeys = [] } = related.question;
  const subjectArns = 'object' in subject ? [subject.object.replace(/^s3:\/\//, bucketArn(''))] : [];
  const doubt =
    'key' in subject
      ? 'has received content that is encrypted under this key, but not the key'
      : 'has received content of which this may be a copy';
  const facts: FactWithoutBasis[] = [];
  // Check the order's account too, because the name of a deleted bucket can pass to another account.
  for await (const order of ordersOn(rows, subjectArns))
    if (bucketKeys.every(({ account }) => account === order.account))
      facts.push(...authorityFacts(order), {
        fact: 'disclosed',
        party: partyOf(order),
        order: order.id,
      });
  for await (const order of ordersOn(rows, namesInOrders(related)))
    facts.push(...authorityFacts(order), {
      fact: 'unproven',
      party: partyOf(order),
      because: doubt,
      settle: NEW_DATA,
    });
  return withBasis(recorded('store'), ...facts);
}

/**
 * Returns doubts if an order covered `arn`, which once had a copy of the data. The doubts apply in every
 * jurisdiction.
 */
export async function disclosedCopyFacts(rows: Rows, arn: string): Promise<readonly Fact[]> {
  const because = `may have received a copy from ${arn}`;
  return (await Array.fromAsync(ordersOn(rows, [arn]), partyOf)).flatMap((party) =>
    withBasis(recorded('store'), partyFact(party), { fact: 'unproven', party, because, settle: NEW_DATA }),
  );
}

/**
 * Returns the names to look up in the orders: those of a key, or those of the places from which the content
 * may have been copied.
 */
function namesInOrders({ question, keys, places }: RelatedPlaces): readonly string[] {
  const { subject, earlierBuckets, disk, relatives = [] } = question;
  const topics = (kind: RelatedPlace['kind'], relation: RelatedPlace['relation']) =>
    places.flatMap((place) => (place.kind === kind && place.relation === relation ? place.topic : []));
  if ('key' in subject)
    return [
      ...topics('key', 'own'),
      ...keys.flatMap(({ nameInFacts, account }) =>
        nameInFacts === sseS3Name(account) ? serviceKeyName(account) : [],
      ),
    ];
  // Only buckets and objects have `earlierBuckets`. For other data, look up the accounts that have had it.
  return earlierBuckets === undefined
    ? [...question.keys, ...relatives, ...(disk?.earlier ?? [])].map(({ account }) => resourcesName(account))
    : topics('bucket', 'source');
}

async function* ordersOn(rows: Rows, names: readonly string[]): AsyncGenerator<Disclosed> {
  for (const name of new Set(names))
    for await (const { value } of scanAll(rows, disclosedTable, disclosedPrefix(name))) yield value;
}

const partyOf = ({ authority }: Disclosed): string => authority + ORDER_SUFFIX;
const partyFact = (party: string) =>
  ({ fact: 'party', party, kind: 'order-recipient', owner: party }) as const;

/**
 * Returns the facts that describe an order's authority. The order's jurisdiction is free text. If the text is
 * not a valid jurisdiction, the authority is subject to every jurisdiction.
 */
function authorityFacts(order: Disclosed): readonly FactWithoutBasis[] {
  const party = partyOf(order);
  return [partyFact(party), { fact: 'jurisdiction', party, jurisdiction: order.jurisdiction }];
}
