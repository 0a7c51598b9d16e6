/**
 * Describes whether AWS can obtain and use each key. A key in CloudHSM and a key that was exported to KMS
 * both have the level "Yes, permanently", so only these two answers show the difference between them.
 */
import type { Protection } from '../collect/keys.ts';
import type { ProtectionText } from '../evaluate/encryption-setups.ts';
import type { EvaluatedKey } from '../evaluate/inventory.ts';
import type { AwsReport } from '../evaluate/report.ts';

export interface DescribedKey extends EvaluatedKey, Pick<ProtectionText, 'obtain' | 'use'> {
  /** The display name of the key's encryption option. */
  readonly option: string;
}

/** Returns the ARNs of the imported keys that may have come from CloudHSM. */
export const findExportedKeys = ({ findings }: AwsReport): ReadonlySet<string> =>
  new Set(findings.filter(({ kind }) => kind === 'exported-from-cloudhsm').map(({ arn }) => arn));

export function describeKeys(report: AwsReport): readonly DescribedKey[] {
  const exported = findExportedKeys(report);
  return report.keys.map((key) => {
    const { name, obtain, use } = report.protections[key.protection];
    return { ...key, obtain, use, option: exported.has(key.arn) ? 'Possibly exported from CloudHSM' : name };
  });
}

const caveats: Readonly<Partial<Record<Protection, string>>> = {
  cloudhsm:
    'AWS cannot extract a key from CloudHSM. In the worst case, it could restore a backup of your HSMs and keep using the key, so the data still counts as "Yes, permanently".',
  external: 'The answer for an external key store assumes that your key manager does not run on AWS.',
};

/** Returns the limits of the answer that AWS cannot obtain a key, for these kinds of protection. */
export const keyCaveats = (protections: readonly Protection[]): readonly string[] =>
  [...new Set(protections)].flatMap((protection) => caveats[protection] ?? []);
