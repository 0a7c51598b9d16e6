import { structure } from '@lockholm/base/aws/operator-shapes';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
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
