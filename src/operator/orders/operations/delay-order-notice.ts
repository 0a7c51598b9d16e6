import { isoTime, structure, text, type ValueOf } from '@lockholm/base/aws/operator-shapes';
import { validationError } from '@lockholm/base/errors';
import { assertDefined } from '@lockholm/base/ids';
import { joinChanges } from '@lockholm/platform/database/table';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { checkRules, noticeDate, orderId, parseNoticeDate } from '../checks.ts';
import type { OrderParts } from '../parts.ts';
import { orderTable, requireOrder, scheduleJob } from '../records.ts';

const input = structure({ OrderId: orderId, NoticeDate: noticeDate });

/**
 * Postpones the date on which the tenant is notified of a legal order. It needs multi-party approval. The job
 * for the earlier date still runs, but finds that nothing is due.
 */
export const delayOrderNotice = (parts: OrderParts) =>
  operatorOperation({
    name: 'DelayOrderNotice',
    input,
    output: structure({ OrderId: text, NoticeDate: text }),
    readOnly: false,
    audit: ['OrderId', 'NoticeDate'],
    approval: {
      async describe(given) {
        const { stored, from, to } = await planDelay(parts, given);
        const { id, account, authority } = stored.value.terms;
        const effect = `Account ${account} gets notice of order ${id} by ${JSON.stringify(authority)} at ${isoTime(to)} instead of ${isoTime(from)}.`;
        // `accounts` is empty, so that the tenant's log does not show the approval before the notice.
        return { effects: [effect], account, accounts: [], boundTo: [] };
      },
    },
    async run(given, call) {
      const { stored, to } = await planDelay(parts, given);
      const actions = [...stored.value.actions, assertDefined(call.approved, 'approval').statement.id];
      await call.commit(
        joinChanges(
          orderTable.update(stored, { ...stored.value, noticeDue: to, actions }),
          scheduleJob('notice-order', stored.value.terms, to),
        ),
      );
      return { OrderId: given.OrderId, NoticeDate: isoTime(to) };
    },
  });

async function planDelay({ rows }: OrderParts, { OrderId, NoticeDate }: ValueOf<typeof input>) {
  const stored = await requireOrder(rows, OrderId);
  const { approved, noticed, noticeDue: from } = stored.value;
  if (approved === undefined)
    throw validationError(`Order ${OrderId} is not approved. To change its date, open it again.`);
  if (noticed !== undefined || from === undefined)
    throw validationError(`The account already has notice of order ${OrderId}.`);
  const to = parseNoticeDate(NoticeDate, from);
  await checkRules(rows, approved, to);
  return { stored, from, to };
}
