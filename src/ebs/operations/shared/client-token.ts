/**
 * Makes CreateVolume and StartSnapshot idempotent for a day (EC2 developer guide, "Ensuring idempotency").
 */
import { hash } from 'node:crypto';
import { DAY_MS } from '@lockholm/base/clock';
import { ServiceError } from '@lockholm/base/errors';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import type { ServiceCall } from '@lockholm/platform/service/operation';
import { scheduleFor } from '../../lifecycle/cleanup.ts';
import { requestTable } from '../../model/rows.ts';
import { rowId } from '../../resources.ts';

/**
 * Claims the request's ClientToken for the new resource `id`.
 *
 * @param mismatch The error code to reject with if an earlier call used the token with other parameters.
 * @returns In `earlier`, the id that an earlier call with this token created. Otherwise `change` MUST be
 *   committed with the new resource.
 */
export async function claimToken(
  rows: Rows,
  call: ServiceCall,
  input: { readonly ClientToken?: string | undefined },
  id: string,
  mismatch: string,
): Promise<{ readonly earlier?: string; readonly change: RowsChange }> {
  if (!input.ClientToken) return { change: {} };
  const { account, region, operation, time } = call;
  const token = hash('sha256', `${operation} ${input.ClientToken}`);
  const inputHash = hash('sha256', JSON.stringify(input));
  const found = (await rows.get(requestTable, rowId(call, token)))?.value;
  if (found === undefined)
    return {
      change: joinChanges(
        requestTable.insert(rowId(call, token), { volumeId: id, inputHash }),
        scheduleFor('forget-volume-request', { account, region, id: token }, time + DAY_MS),
      ),
    };
  if (found.inputHash === inputHash) return { earlier: found.volumeId, change: {} };
  throw new ServiceError(mismatch, 'The client token was already used with other parameters.');
}
