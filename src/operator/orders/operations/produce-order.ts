import { hash } from 'node:crypto';
import { isoTime, structure, text } from '@lockholm/base/aws/operator-shapes';
import { validationError } from '@lockholm/base/errors';
import { assertDefined } from '@lockholm/base/ids';
import { joinChanges } from '@lockholm/platform/database/table';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { checkRules, orderId } from '../checks.ts';
import type { OrderParts } from '../parts.ts';
import { itemRowId, itemTable, type Order, orderTable, requireOrder, scheduleJob } from '../records.ts';

/**
 * Carries out a legal order to disclose a tenant's content, once it has multi-party approval. One commit
 * consumes the approval, and schedules the jobs that produce the archive and notify the tenant.
 */
export const produceOrder = (parts: OrderParts) =>
  operatorOperation({
    name: 'ProduceOrder',
    input: structure({ OrderId: orderId }),
    output: structure({ OrderId: text }),
    readOnly: false,
    audit: ['OrderId'],
    approval: {
      async describe({ OrderId }) {
        const { value } = await requireOpen(parts, OrderId);
        return {
          effects: effectsOf(value, await ciphertextEffects(parts, value)),
          account: value.terms.account,
          accounts: value.noticeDue === undefined ? [value.terms.account] : [],
          boundTo: [],
        };
      },
    },
    async run({ OrderId }, call) {
      const stored = await requireOpen(parts, OrderId);
      const { terms, noticeDue = call.time } = stored.value;
      const actions = [assertDefined(call.approved, 'approval').statement.id];
      await call.commit(
        joinChanges(
          orderTable.update(stored, { ...stored.value, state: 'approved', approved: call.time, actions }),
          scheduleJob('produce-order', terms, call.time),
          scheduleJob('notice-order', terms, noticeDue),
        ),
      );
      parts.wakeJobs();
      return { OrderId };
    },
  });

async function requireOpen({ rows, clock }: OrderParts, id: string) {
  const stored = await requireOrder(rows, id);
  const { state, noticeDue } = stored.value;
  if (state !== 'open') throw validationError(`Order ${id} is already ${state}.`);
  await checkRules(rows, clock.now(), noticeDue);
  return stored;
}

/**
 * Describes each ciphertext of the order by its hash, which approvers compare with the ciphertexts that the
 * authority supplied. The ciphertexts are the last items of the list.
 */
async function ciphertextEffects({ rows }: OrderParts, { terms, list }: Order): Promise<readonly string[]> {
  if (terms.ciphertexts === 0) return [];
  const after = itemRowId(terms.id, list.content + list.statements - terms.ciphertexts);
  const items = await rows.scan(itemTable, `${terms.id}/`, { after, limit: terms.ciphertexts });
  return items.map(({ value }) => {
    const { CiphertextBlob, KeyId } = assertDefined(value.listed.ciphertext, 'ciphertext');
    const digest = hash('sha256', Buffer.from(CiphertextBlob, 'base64'));
    return `The order covers the ciphertext with the SHA-256 ${digest}, under ${KeyId}.`;
  });
}

/**
 * Returns the sentences that approvers read. They omit the count and the hash of the items: a single operator
 * can draft a request, and could use those to confirm guessed object names.
 */
const effectsOf = (
  { terms, opened, noticeDue }: Order,
  ciphertexts: readonly string[],
): readonly string[] => [
  `Content of account ${terms.account} is decrypted for ${JSON.stringify(terms.authority)}, an authority under the law of ${JSON.stringify(terms.jurisdiction)}, whatever the account's policies say.`,
  `The legal basis is ${JSON.stringify(terms.basis)}. The served document has the SHA-256 ${terms.documentHash}.`,
  ...terms.scope.map((entry) =>
    entry.startsWith('s3://')
      ? `The order covers all versions of all objects whose names begin with ${JSON.stringify(entry)}.`
      : `The order covers ${entry}.`,
  ),
  ...ciphertexts,
  `Only items that existed at ${isoTime(opened)} are disclosed, and operators then see their names and sizes.`,
  `The holder of ${terms.recipient} can open the archive. Confirm this key with the authority yourself.`,
  noticeDue === undefined
    ? 'The account gets notice at once.'
    : `The account gets no notice until ${isoTime(noticeDue)}.`,
];
