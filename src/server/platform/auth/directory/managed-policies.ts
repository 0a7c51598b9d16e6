/**
 * Read-only copies of the most common AWS managed policies, as AWS publishes them. Their ARNs are accepted
 * wherever a policy ARN is. test/vectors/README.md says what is known of the data's origin.
 */
import data from './aws-managed-policies.json' with { type: 'json' };

export interface AwsPolicy {
  readonly arn: string;
  readonly name: string;
  readonly path: string;
  readonly version: string;
  /** Milliseconds since the epoch. */
  readonly created: number;
  readonly updated: number;
  readonly document: string;
}

const rows = data as unknown as readonly (readonly [string, string, string, string, string, object])[];

/** Keyed by ARN, in the order of their names. */
export const awsPolicies: ReadonlyMap<string, AwsPolicy> = new Map(
  rows.map(([name, path, version, created, updated, document]) => {
    const arn = `arn:aws:iam::aws:policy${path}${name}`;
    const dates = { created: Date.parse(created), updated: Date.parse(updated) };
    return [arn, { arn, name, path, version, ...dates, document: JSON.stringify(document) }];
  }),
);
