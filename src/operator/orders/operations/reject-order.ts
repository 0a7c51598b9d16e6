import { displayName, structure } from '@lockholm/base/aws/operator-shapes';
import { validationError } from '@lockholm/base/errors';
import { joinChanges } from '@lockholm/platform/database/table';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { orderId } from '../checks.ts';
import type { OrderParts } from '../parts.ts';
import { orderTable, requireOrder, scheduleJob } from '../records.ts';

/**
 * Rejects a legal order, and records the reason. This stops an archive that is being produced, but the tenant
 * is still notified if the order was approved.
 */
export const rejectOrder = ({ rows }: OrderParts) =>
  operatorOperation({
    name: 'RejectOrder',
    input: structure({ OrderId: orderId, Reason: { ...displayName, max: 1024 } }),
    output: structure({}),
    readOnly: false,
    audit: ['OrderId', 'Reason'],
    async run({ OrderId, Reason }, call) {
      const stored = await requireOrder(rows, OrderId);
      const { state, terms } = stored.value;
      if (state === 'rejected' || state === 'produced')
        throw validationError(`Order ${OrderId} is already ${state}.`);
      await call.commit(
        joinChanges(
          orderTable.update(stored, { ...stored.value, state: 'rejected', rejection: Reason }),
          scheduleJob('clear-order', terms, call.time),
        ),
      );
      return {};
    },
  });
