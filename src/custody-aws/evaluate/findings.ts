/**
 * Builds and ranks the findings of the custody report on AWS: imported keys, unencrypted data, public or
 * cross-account access, and data whose key is about to become unusable.
 */
import type { Topic } from '../collect/calls.ts';
import type { Access, KeyRisk } from '../collect/keys.ts';
import type { KindName } from '../collect/lifetimes.ts';
import type { Opening } from '../collect/openings.ts';
import { Permissions } from '../collect/permissions.ts';
import type { AccountSurvey, AwsRole } from '../collect/survey.ts';
import { hsmExportFinder } from './hsm-export.ts';
import type { AwsInventory, EvaluatedKey, EvaluatedResource } from './inventory.ts';

/** The kinds of finding. `exported-from-cloudhsm` is a key that may have been exported from CloudHSM. */
export const findingKinds = [
  'exported-from-cloudhsm',
  'imported',
  'unencrypted',
  'public',
  'other-accounts',
  'key-at-risk',
] as const;
export type FindingKind = (typeof findingKinds)[number];

/** The display text of one kind of finding: its title, why it matters, and the recommended step. */
interface FindingRow {
  readonly title: string;
  readonly why: string;
  readonly next: string;
  /**
   * The parts of the examination that this kind depends on. If any part is incomplete, findings may be
   * missing.
   */
  readonly needs: readonly Topic[];
}

export const findingRows: Readonly<Record<FindingKind, FindingRow>> = {
  'exported-from-cloudhsm': {
    title: 'Keys possibly exported from CloudHSM',
    why: 'A key can be generated in CloudHSM, exported, and imported into KMS. That avoids the cost of the HSMs, but also removes their protection, because KMS then holds the key material. AWS does not report where imported key material came from, so this is evidence, not proof.',
    next: 'Ask the person who imported the key where it came from. If the key must stay in HSMs, re-encrypt the data under a key in a custom key store.',
    needs: ['keys', 'data', 'hsms'],
  },
  imported: {
    title: 'Other imported keys',
    why: 'KMS holds imported key material in the same way as any other key. In addition, an unknown person may have a copy.',
    next: 'Find out who has copies of the imported keys, and prevent new imports with a service control policy.',
    // A resource that could not be read may name an imported key of another account.
    needs: ['keys', 'data'],
  },
  unencrypted: {
    title: 'Not encrypted',
    why: 'Anyone who obtains a copy of this data can read it.',
    next: 'Encrypt the unencrypted resources. Volumes, databases and file systems can only be encrypted by copying them.',
    needs: ['data'],
  },
  public: {
    title: 'Publicly accessible',
    why: 'This access is public by the definition of AWS: it is not limited to specific accounts or networks, and no Block Public Access setting prevents it.',
    next: 'Remove the public access, unless it is intended.',
    needs: ['access'],
  },
  'other-accounts': {
    title: 'Accessible to external principals',
    why: 'Accounts outside this report, or callers from certain networks, can use these keys, access this data or assume these roles.',
    next: 'Check that you know each of the other accounts. If an account is yours, add it to the report with --profile or --role.',
    needs: ['access', 'backups'],
  },
  'key-at-risk': {
    title: 'Data at risk of loss',
    why: 'Data cannot be read while its key is unusable. If the key is deleted, the data is lost permanently.',
    next: 'Restore the keys that are disabled, expiring or about to be deleted, or re-encrypt their data under another key. Data whose key no longer exists is unreadable, unless someone has a copy of the key.',
    needs: ['keys', 'expiry', 'data'],
  },
};

export interface AwsFinding {
  readonly kind: FindingKind;
  /** The ARN of the key, resource, role or backup. */
  readonly arn: string;
  /** One sentence, which begins with the name of the key, resource, role or backup. */
  readonly text: string;
  readonly evidence: readonly string[];
  /**
   * Phrases such as `is disabled`, one for each means of access or risk. They are compared with those of a
   * baseline report.
   */
  readonly causes: readonly string[];
  /** For a finding about access, what each cause permits. It is not part of the report's JSON. */
  readonly permissions?: Permissions<[cause: string]>;
  /**
   * Whether the finding may turn out to be harmless. Such findings are listed after the others of their kind.
   */
  readonly isDoubtful: boolean;
  /** The day on which data becomes unreadable. */
  readonly due?: string;
  /** For a finding about a key, the resources that are encrypted under it. */
  readonly data: readonly { readonly name: string; readonly arn: string }[];
}

export const resourceName = ({ kind, name }: EvaluatedResource): string => `${kind} ${name}`;

/** Returns the findings in the order of `rankFindings`. */
export function collectFindings(
  { keys, resources }: AwsInventory,
  surveys: readonly AccountSurvey[],
): readonly AwsFinding[] {
  const backups = surveys.flatMap((each) => each.backups);
  const events = surveys.flatMap((each) => each.events);
  const uses = resources.flatMap((resource) =>
    resource.keys.map((key) => ({ key, name: resourceName(resource), arn: resource.arn })),
  );
  const byKey = Map.groupBy(uses, ({ key }) => key);
  const under = (...arns: readonly string[]) =>
    arns.flatMap((key) => byKey.get(key) ?? []).map(({ name, arn }) => ({ name, arn }));

  const findHsmExport = hsmExportFinder(backups, events);
  const ofImport = (key: EvaluatedKey): AwsFinding => {
    const signs = findHsmExport(key);
    const about = { arn: key.arn, data: under(key.arn), causes: [], isDoubtful: false };
    if (signs === undefined)
      return { ...about, kind: 'imported', text: `Key ${key.name} has imported key material.`, evidence: [] };
    return {
      ...about,
      kind: 'exported-from-cloudhsm',
      text: `Key ${key.name} ${signs.summary}.`,
      evidence: signs.evidence,
    };
  };
  const plain = { evidence: [], causes: [], data: [], isDoubtful: false };
  const found: AwsFinding[] = [
    ...keys.filter(({ protection }) => protection === 'imported').map(ofImport),
    ...resources
      .filter(({ protection }) => protection === 'none')
      .map(
        (each): AwsFinding => ({
          ...plain,
          kind: 'unencrypted',
          arn: each.arn,
          text: `${resourceName(each)} is not encrypted.`,
        }),
      ),
    // A replica has the same key material, so it also decrypts the data under the other replicas.
    ...keys.flatMap((key) => ofAccess(`Key ${key.name}`, key, under(key.arn, ...key.replicas))),
    ...resources.flatMap((resource) => ofAccess(resourceName(resource), resource)),
    ...backups.flatMap((backup) => ofAccess(`HSM backup ${backup.id}`, backup)),
    ...rolesOf(surveys).flatMap((role) => ofAccess(`Role ${role.name}`, role)),
    ...keys.flatMap((key) => (key.risk ? ofRisk(key, key.risk, under(key.arn)) : [])),
  ];
  return rankFindings(found, resources);
}

/** Returns the roles, without the access that they grant to the accounts' own EKS clusters. */
function rolesOf(surveys: readonly AccountSurvey[]): readonly AwsRole[] {
  const own = new Set<string | undefined>(surveys.flatMap(({ clusterIssuers }) => clusterIssuers));
  return surveys
    .flatMap(({ roles }) => roles)
    .map(({ access, ...role }) => {
      const openings = access.openings.filter(({ clusterIssuer }) => !own.has(clusterIssuer));
      return { ...role, access: { ...access, openings } };
    });
}

/**
 * The amount of data that a resource is assumed to have, for ranking. Contents and sizes are not read, so it
 * depends only on the kind of resource.
 */
const weightOfKind: Readonly<Record<KindName, number>> = {
  'S3 bucket': 100,
  'RDS instance': 100,
  'RDS cluster': 100,
  'DynamoDB table': 100,
  'Redshift cluster': 100,
  'EFS file system': 100,
  'OpenSearch domain': 100,
  'EBS volume': 10,
  'EBS snapshot': 10,
  'RDS snapshot': 10,
  'RDS cluster snapshot': 10,
  'Backup vault': 10,
  'Recovery point': 10,
  Secret: 10,
  'ElastiCache group': 10,
  'SSM parameter': 1,
  'Lambda function': 1,
  'SQS queue': 1,
  'SNS topic': 1,
  'Kinesis stream': 1,
  'Log group': 1,
  'ECR repository': 1,
  'EKS cluster': 1,
};

/**
 * Sorts the findings. The kind of finding with the most data at stake comes first. Within a kind, certain
 * findings come first, then the earliest dates, and then those with the most data.
 */
function rankFindings(
  found: readonly AwsFinding[],
  resources: readonly EvaluatedResource[],
): readonly AwsFinding[] {
  const weights = new Map(resources.map((each) => [each.arn, weightOfKind[each.kind]]));
  const weigh = (findings: readonly AwsFinding[]) => {
    const arns = new Set(findings.flatMap((each) => [each, ...each.data].map(({ arn }) => arn)));
    return [...arns].reduce((sum, arn) => sum + (weights.get(arn) ?? 0), 0);
  };
  const stakes = new Map(found.map((each) => [each, weigh([each])]));
  const stake = (finding: AwsFinding) => stakes.get(finding) ?? 0;
  const day = ({ due }: AwsFinding) => (due ? Date.parse(due) : Number.MAX_VALUE);
  return findingKinds
    .map((kind) => found.filter((each) => each.kind === kind))
    .sort((a, b) => weigh(b) - weigh(a))
    .flatMap((ofKind) =>
      ofKind.sort(
        (a, b) => Number(a.isDoubtful) - Number(b.isDoubtful) || day(a) - day(b) || stake(b) - stake(a),
      ),
    );
}

const ofRisk = (
  { arn, name }: EvaluatedKey,
  { what, on }: KeyRisk,
  data: AwsFinding['data'],
): AwsFinding => ({
  kind: 'key-at-risk',
  arn,
  text: `Key ${name} ${what}${on ? ` on ${on}` : ''}.`,
  ...(on && { due: on }),
  causes: [what],
  evidence:
    data.length > 0
      ? []
      : ['No examined resource uses this key, but older objects or other accounts may use it.'],
  isDoubtful: data.length === 0,
  data,
});

const describe = ({ to, by, doubt }: Opening): string =>
  doubt ? `may be accessible to ${to} through ${by}, ${doubt}` : `is accessible to ${to} through ${by}`;

/**
 * Returns at most two findings about an item's external access: one for the public, one for other accounts.
 */
function ofAccess(
  name: string,
  { arn, access }: { arn: string; access: Access | undefined },
  data: AwsFinding['data'] = [],
): AwsFinding[] {
  const certainFirst =
    access?.openings.toSorted((a, b) => Number(Boolean(a.doubt)) - Number(Boolean(b.doubt))) ?? [];
  return [
    ...Map.groupBy(certainFirst, ({ isPublic }): FindingKind => (isPublic ? 'public' : 'other-accounts')),
  ].map(([kind, openings]) => {
    const causes = [...new Set(openings.map(describe))];
    const [first, ...others] = causes;
    const isDoubtful = openings.every(({ doubt }) => doubt);
    return {
      kind,
      arn,
      text: `${name} ${first}.`,
      evidence: others.map((text) => `It ${text}.`),
      causes,
      permissions: new Permissions((cause: string) =>
        openings.flatMap((each) => (describe(each) === cause && each.permissions?.rules()) || []),
      ),
      data,
      isDoubtful,
    };
  });
}
