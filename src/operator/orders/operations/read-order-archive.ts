import { count, structure } from '@lockholm/base/aws/operator-shapes';
import { validationError } from '@lockholm/base/errors';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { orderId, requireProduced } from '../checks.ts';
import type { OrderParts } from '../parts.ts';

/**
 * Returns up to 512 KiB of a legal order's archive, or no bytes at its end. The archive is read through the
 * API because staff who only run the `lockholm` command cannot read the data folder.
 */
export const readOrderArchive = (parts: OrderParts) =>
  operatorOperation({
    name: 'ReadOrderArchive',
    input: structure({ OrderId: orderId, Offset: { ...count, min: 0 } }),
    output: structure({ Bytes: { type: 'blob' } }),
    readOnly: true,
    audit: ['OrderId', 'Offset'],
    async run({ OrderId, Offset }) {
      const Bytes = await parts.archives.read(await requireProduced(parts.rows, OrderId), Offset);
      if (Bytes === undefined)
        throw validationError(
          'The archive was discarded, or this server was restored without it. Open the order again.',
        );
      return { Bytes };
    },
  });
