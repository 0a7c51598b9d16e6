/**
 * The operation OpenOrder, the first step of a legal order to disclose a tenant's content. It records the
 * order and lists the items that it covers. Nothing is disclosed until ProduceOrder is called with
 * multi-party approval.
 */

import type { ValueOf } from '@lockholm/base/aws/operator-shapes';
import { accountId, displayName, listOf, oneOf, structure, text } from '@lockholm/base/aws/operator-shapes';
import { DAY_MS } from '@lockholm/base/clock';
import { isAgeRecipient } from '@lockholm/base/crypto/age';
import { randomUUID } from '@lockholm/base/crypto/random';
import { validationError } from '@lockholm/base/errors';
import type { GivenCiphertext } from '@lockholm/kms';
import { accountTable } from '@lockholm/platform/auth/accounts';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import type { OrderTerms } from '@lockholm/platform/service/custodians/notices';
import { noSuchAccount } from '@lockholm/platform/service/operator/not-found';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { checkRules, noticeDate, parseNoticeDate } from '../checks.ts';
import type { OrderParts } from '../parts.ts';
import type { ListedItem } from '../records.ts';
import { itemRowId, itemTable, MAX_ITEMS, orderTable, scheduleJob, summariseList } from '../records.ts';
import { listCiphertext, listEntry, normaliseScope } from '../scope.ts';

const ciphertext = structure(
  {
    KeyId: { ...text, max: 256 },
    CiphertextBlob: { ...text, min: 4, max: 8192, pattern: '[A-Za-z0-9+/=]+' },
    EncryptionContext: { type: 'map', key: text, value: text },
    EncryptionAlgorithm: oneOf('SYMMETRIC_DEFAULT', 'RSAES_OAEP_SHA_1', 'RSAES_OAEP_SHA_256'),
  },
  ['EncryptionContext', 'EncryptionAlgorithm'],
);

const input = structure(
  {
    AccountId: accountId,
    Authority: displayName,
    Jurisdiction: displayName,
    Basis: { ...displayName, max: 512 },
    DocumentHash: { ...text, pattern: '[0-9a-f]{64}' },
    Recipient: { ...text, max: 2048 },
    Scope: { ...listOf({ ...displayName, max: 1100 }), max: 50 },
    // Limited because the approval request has one sentence for each ciphertext.
    Ciphertexts: { ...listOf(ciphertext), max: 50 },
    NoticeDate: noticeDate,
  },
  ['Ciphertexts', 'NoticeDate'],
);

/** The maximum size of the scope, which must fit in a request for approval, and in one audit log entry. */
const MAX_SCOPE_BYTES = 4096;
const ITEMS_PER_COMMIT = 200;

/**
 * Records an order and freezes its list of items. Nothing about that list is returned or logged before
 * approval.
 */
export const openOrder = (parts: OrderParts) =>
  operatorOperation({
    name: 'OpenOrder',
    input,
    output: structure({ OrderId: text }),
    readOnly: false,
    audit: [
      'AccountId',
      'Authority',
      'Jurisdiction',
      'Basis',
      'DocumentHash',
      'Recipient',
      'Scope',
      'NoticeDate',
    ],
    async run(given, call) {
      const { NoticeDate, Ciphertexts = [] } = given;
      const delay = NoticeDate === undefined ? {} : { noticeDue: parseNoticeDate(NoticeDate, call.time) };
      await checkRules(parts.rows, call.time, delay.noticeDue);
      const terms = await parseTerms(parts, given);
      await storeList(parts, terms, listItems(parts, terms, Ciphertexts));
      const list = await summariseList(parts.rows, terms.id);
      call.record.responseElements = { orderId: terms.id };
      await call.commit(
        orderTable.insert(terms.id, { terms, list, state: 'open', opened: call.time, actions: [], ...delay }),
      );
      return { OrderId: terms.id };
    },
  });

async function parseTerms({ rows }: OrderParts, given: ValueOf<typeof input>): Promise<OrderTerms> {
  const account = await rows.get(accountTable, given.AccountId);
  if (account === undefined) throw noSuchAccount(given.AccountId);
  if (!(await isAgeRecipient(given.Recipient)))
    throw validationError(
      'The recipient must be the public key (age1...) that age-keygen printed for the authority.',
    );
  const scope = normaliseScope(given.Scope);
  const ciphertexts = given.Ciphertexts?.length ?? 0;
  if (scope.length + ciphertexts === 0)
    throw validationError('Name what the order covers: s3://BUCKET/PREFIX, an ARN or a ciphertext.');
  if (Buffer.byteLength(JSON.stringify(scope)) > MAX_SCOPE_BYTES)
    throw validationError(`The scope is longer than ${MAX_SCOPE_BYTES} bytes. Split it into several orders.`);
  return {
    id: randomUUID().slice(-12),
    account: account.value.id,
    authority: given.Authority,
    jurisdiction: given.Jurisdiction,
    basis: given.Basis,
    documentHash: given.DocumentHash,
    recipient: given.Recipient,
    scope,
    ciphertexts,
  };
}

async function* listItems(
  parts: OrderParts,
  { account, scope }: OrderTerms,
  given: readonly GivenCiphertext[],
) {
  for (const entry of scope) yield* listEntry(parts, account, entry);
  for (const [index, each] of given.entries()) yield listCiphertext(parts, account, each, index + 1);
}

/**
 * Stores the items in batches. The first commit also schedules a job that removes them if the order is never
 * recorded.
 */
async function storeList({ rows, clock }: OrderParts, terms: OrderTerms, items: AsyncIterable<ListedItem>) {
  const batch: RowsChange[] = [scheduleJob('clear-order', terms, clock.now() + DAY_MS)];
  let number = 0;
  for await (const listed of items) {
    if (++number > MAX_ITEMS)
      throw validationError(`The scope has more than ${MAX_ITEMS} items. Split it into several orders.`);
    if (batch.length === ITEMS_PER_COMMIT) await rows.commit(joinChanges(batch.splice(0)));
    batch.push(itemTable.insert(itemRowId(terms.id, number), { listed }));
  }
  await rows.commit(joinChanges(batch));
}
