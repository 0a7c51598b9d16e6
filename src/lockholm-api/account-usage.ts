import { bytesOf } from '@lockholm/platform/database/charges';
import { noResource } from '@lockholm/platform/service/resolvers';
import { operation } from './operation.ts';

/**
 * Returns the account's storage and HSM usage, with its limits. By default, an account's storage limit is a
 * share of the server's disk. That share is not given in bytes, because that would reveal how much other
 * accounts store.
 */
export const getAccountUsage = operation('GetAccountUsage', {
  on: noResource,
  accepts: 'all',
  readOnly: true,
  audit: [],
  async run(_input, { account }, _, { ledger }) {
    const { used, limits } = await ledger.describe(account);
    const { bytes, processes } = limits;
    return {
      Bytes: bytesOf(used),
      RowBytes: used.rowBytes,
      ContentBytes: used.contentBytes,
      VolumeBytes: used.provisionedBytes,
      ...(bytes !== 'share' && Number.isFinite(bytes) && { Limit: bytes }),
      HasDefaultShare: bytes === 'share',
      Hsms: used.processes,
      ...(Number.isFinite(processes) && { HsmLimit: processes }),
    };
  },
});
