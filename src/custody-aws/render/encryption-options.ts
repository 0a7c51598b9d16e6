/**
 * Builds the table that compares AWS's six encryption options in the custody report. The table
 * always has all six, whether or not the accounts use them.
 */
import { prices } from '@lockholm/custody-rules/prices';
import {
  evaluateEncryptionSetup,
  type ProtectionText,
  protectionText,
  type TwoLevels,
} from '../evaluate/encryption-setups.ts';
import { type EvaluatedResource, hasUnknownKeys } from '../evaluate/inventory.ts';
import type { AwsReport } from '../evaluate/report.ts';
import { findExportedKeys } from './keys.ts';

/**
 * One encryption option. Its answers to "can AWS read it?" apply to the key itself, and not to the data in a
 * service.
 */
export interface ComparedOption extends ProtectionText, TwoLevels {
  /** The number of the report's resources that use it. */
  readonly resources: number;
  /** Whether a gap may hide resources that use it. */
  readonly mayBeHidden: boolean;
  /** Set if `resources` is inferred from evidence, because AWS does not report this option. */
  readonly isInferred?: true;
  readonly price: string;
}

const PER_KEY = `$${prices.key.usd} a month for each key`;

/** Returns the options, ordered from the most access for AWS to the least. */
export function compareOptions(report: AwsReport): readonly ComparedOption[] {
  const { resources, remedies } = report;
  const exportedKeys = findExportedKeys(report);
  const optionOf = ({ protection, keys }: EvaluatedResource) => {
    if (protection === 'imported' && keys.some((key) => exportedKeys.has(key))) return 'exported';
    return protection === 'aws-managed' ? 'aws-owned' : protection;
  };
  const users = Map.groupBy(resources, optionOf);
  const hasUnknownData = hasUnknownKeys(report);
  const mayHideExports = report.mayHide.includes('exported-from-cloudhsm');
  const option = (id: ReturnType<typeof optionOf>, price: string): ComparedOption => {
    const protection = id === 'exported' ? 'imported' : id;
    return {
      ...protectionText[protection],
      ...evaluateEncryptionSetup(protection, 'stated'),
      resources: users.get(id)?.length ?? 0,
      mayBeHidden: hasUnknownData || (id === 'exported' && mayHideExports),
      price,
    };
  };
  const priceOfStore = (wanted: string) =>
    remedies.find(({ store }) => store === wanted)?.price ?? 'Not offered in this partition of AWS';
  return [
    {
      ...option('aws-owned', 'Free'),
      name: 'Default encryption (AWS owned or AWS managed key)',
      material: 'AWS',
      seen: 'Only for an AWS managed key, and only if AWS records the use in CloudTrail',
    },
    option('kms', PER_KEY),
    option('imported', PER_KEY),
    {
      ...option('exported', `${PER_KEY}, and $${prices.hsm.usd.toFixed(2)} for each hour that the HSM ran`),
      name: 'Key exported from CloudHSM',
      isInferred: true,
      material: 'AWS, in KMS, and anyone who has a copy. The HSM no longer protects the key',
    },
    option('cloudhsm', priceOfStore('cloudhsm')),
    option('external', priceOfStore('external')),
  ];
}
