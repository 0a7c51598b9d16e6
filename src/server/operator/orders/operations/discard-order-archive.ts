import { structure } from '../../../../base/aws/operator-shapes.ts';
import { operatorOperation } from '../../../platform/service/operator/operation.ts';
import { orderId, requireProduced } from '../checks.ts';
import type { OrderParts } from '../parts.ts';

/** Deletes the server's copy of a legal order's archive. The records of the order remain. */
export const discardOrderArchive = (parts: OrderParts) =>
  operatorOperation({
    name: 'DiscardOrderArchive',
    input: structure({ OrderId: orderId }),
    output: structure({}),
    readOnly: false,
    audit: ['OrderId'],
    async run({ OrderId }) {
      await parts.archives.remove(await requireProduced(parts.rows, OrderId));
      return {};
    },
  });
