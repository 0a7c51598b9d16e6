import { accessKeyId, displayName, structure } from '@lockholm/base/aws/operator-shapes';
import { validationError } from '@lockholm/base/errors';
import { type AccessKey, accessKeyTable } from '@lockholm/platform/auth/access-keys';
import { joinChanges } from '@lockholm/platform/database/table';
import { noSuchAccessKey } from '@lockholm/platform/service/operator/not-found';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { OperatorParts } from '../parts.ts';
import { withdrawAnnouncement } from './withdraw-announcement.ts';

const status = { type: 'string', enum: ['Active', 'Inactive'] } as const;
const members = { AccessKeyId: accessKeyId, Status: status, Name: displayName };

const output = structure({ ...members, AccountId: { type: 'string' } }, ['Name']);

/** Sets the status or name of an access key. An inactive key is refused from the next request on. */
export const updateAccessKey = (parts: OperatorParts) =>
  operatorOperation({
    name: 'UpdateAccessKey',
    input: structure(members, ['Status', 'Name']),
    output,
    readOnly: false,
    approval: {
      isExempt: ({ Status }) => Status !== 'Active',
      async describe({ AccessKeyId, Status, Name }) {
        if (Status !== 'Active' || Name !== undefined)
          throw validationError('Only the activation of an access key is requested.');
        const stored = await parts.rows.get(accessKeyTable, AccessKeyId);
        if (stored === undefined) throw noSuchAccessKey(AccessKeyId);
        const { principal, account } = stored.value;
        return {
          effects: [
            `Activate access key ${AccessKeyId}. Anyone who ever had its secret can then act as ${principal}.`,
          ],
          account,
          accounts: [account],
          boundTo: [stored.version],
        };
      },
    },
    audit: ['AccessKeyId', 'Status', 'Name'],
    async run({ AccessKeyId, Status, Name }, call) {
      const stored = await parts.rows.get(accessKeyTable, AccessKeyId);
      if (stored === undefined) throw noSuchAccessKey(AccessKeyId);
      call.record.resources.push(stored.value.principal);
      const value: AccessKey = {
        ...stored.value,
        ...(Status !== undefined && { status: Status }),
        ...(Name !== undefined && { name: Name }),
      };
      const { account, name } = value;
      const withdrawal =
        value.status === 'Inactive' && stored.value.status === 'Active'
          ? await withdrawAnnouncement(parts, account)
          : {};
      await call.commit(joinChanges(accessKeyTable.update(stored, value), withdrawal));
      return {
        AccessKeyId,
        AccountId: account,
        Status: value.status,
        ...(name !== undefined && { Name: name }),
      };
    },
  });
