import { listOf, structure, text } from '@lockholm/base/aws/operator-shapes';
import { aliasArn, assertDefined, keyArn, parseAccountId, parseRegion } from '@lockholm/base/ids';
import { scanSkippingDamage } from '@lockholm/platform/database/scan-all';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { Kms } from '../dependencies.ts';
import { aliasTable } from '../model/aliases.ts';

const output = structure({ Aliases: listOf(structure({ Arn: text, KeyArn: text })) });

/**
 * Lists the aliases of all accounts and Regions. The audit commands need them, to resolve an alias that the
 * user gives, because audit events name keys only by ARN.
 */
export const findAliases = ({ rows }: Pick<Kms, 'rows'>) =>
  operatorOperation({
    name: 'FindAliases',
    input: structure({}),
    output,
    readOnly: true,
    audit: [],
    run: async () => ({
      Aliases: await Array.fromAsync(scanSkippingDamage(rows, aliasTable, ''), ({ id, value }) => {
        const [account = '', region = ''] = id.split('/');
        const accountRegion = {
          account: assertDefined(parseAccountId(account), 'account id'),
          region: assertDefined(parseRegion(region), 'Region'),
        };
        return { Arn: aliasArn(accountRegion, value.name), KeyArn: keyArn(accountRegion, value.target) };
      }),
    }),
  });
