import { bytesOf } from '../../platform/database/charges.ts';
import { noResource } from '../../platform/service/resolvers.ts';
import { operation } from './operation.ts';

/**
 * Reads the account's sums in the ledger. The default share is not given in bytes, which would reveal what
 * others store.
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
