import { open } from 'node:fs/promises';
import { validationError } from '../../../core/errors.ts';
import { MIB } from '../../../core/lru-cache.ts';
import { ignoreMissing } from '../../../platform/database/missing-files.ts';
import { operatorOperation } from '../../../platform/service/operator/operation.ts';
import { count, structure } from '../../../platform/service/operator/shapes.ts';
import { orderId, requireArchiveHere } from '../checks.ts';
import type { OrderParts } from '../parts.ts';

/** Returns the next 512 KiB of an archive, or nothing at its end. Confined staff cannot read the data folder. */
export const readOrderArchive = (parts: OrderParts) =>
  operatorOperation({
    name: 'ReadOrderArchive',
    input: structure({ OrderId: orderId, Offset: { ...count, min: 0 } }),
    output: structure({ Bytes: { type: 'blob' } }),
    readOnly: true,
    approval: 'none',
    audit: ['OrderId', 'Offset'],
    async run({ OrderId, Offset }) {
      const path = await requireArchiveHere(parts, OrderId);
      await using file = await open(path).catch(ignoreMissing);
      if (file === undefined)
        throw validationError(
          'The archive was discarded, or this server was restored without it. Open the order again.',
        );
      const { buffer, bytesRead } = await file.read(Buffer.alloc(MIB / 2), { position: Offset });
      return { Bytes: buffer.subarray(0, bytesRead) };
    },
  });
