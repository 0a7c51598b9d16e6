/**
 * The reference texts of the custody report on AWS: AWS's own statements and the relevant laws, each with a
 * source and a date, and the list of what the report never examines.
 */

import { REGIONS_WITHOUT_CLOUDHSM } from '../collect/availability.ts';
import { lifetimes } from '../collect/lifetimes.ts';

/** A quotation or summary, with its source. */
export interface DatedFact {
  readonly about: string;
  readonly says: string;
  readonly source: string;
  /** The address of the source, or of the first source if there are several. */
  readonly url: string;
  /** The date of the source, or the month in which it was read if it is undated. */
  readonly dated: string;
}

const READ = 'read in December 2026';
const DOCS = 'https://docs.aws.amazon.com';
const KMS_GUIDE = `${DOCS}/kms/latest/developerguide`;

export const awsStatements: readonly DatedFact[] = [
  {
    about: 'KMS',
    says: 'No one, including AWS employees, can obtain keys in plaintext.',
    source: 'KMS developer guide, "Data protection"',
    url: `${KMS_GUIDE}/data-protection.html`,
    dated: READ,
  },
  {
    about: 'KMS and CloudHSM under a legal order',
    says: "AWS's own access to KMS keys needs a quorum and is audited, and AWS discloses customer content under a binding order. AWS has no access to keys in CloudHSM, so it could not hand them over.",
    source:
      'An AWS employee in the AWS discussion forum, as reported by Intrinsec Security, "Encryption fundamentals with AWS KMS and CloudHSM"',
    url: 'https://intrinsecsecurity.com/blog/cloud-security/encryption-fundamentals-with-aws-kms-and-cloudhsm/',
    dated: 'an older statement; the original was not read',
  },
  {
    about: 'Operators',
    says: 'KMS, EC2 on Nitro, Lambda and EKS give AWS operators no technical means of accessing customer data. In other services, access is limited and logged. The list names neither S3, RDS nor DynamoDB.',
    source: 'AWS Trust Center, "Operator access"',
    url: 'https://aws.amazon.com/trust-center/operator-access/',
    dated: READ,
  },
  {
    about: 'Key policies',
    says: 'AWS Support can restore access to a key that has become unmanageable.',
    source: 'KMS developer guide, "Default key policy"',
    url: `${KMS_GUIDE}/key-policy-default.html`,
    dated: READ,
  },
  {
    about: 'CloudHSM',
    says: 'AWS cannot see or use the keys in your HSMs.',
    source: 'CloudHSM user guide, "What is AWS CloudHSM?"',
    url: `${DOCS}/cloudhsm/latest/userguide/introduction.html`,
    dated: '2023',
  },
  {
    about: 'CloudHSM key stores',
    says: 'KMS logs in to your HSMs with a password that it then changes, and stays logged in while the store is connected.',
    source: 'KMS developer guide, "Connect an AWS CloudHSM key store"',
    url: `${KMS_GUIDE}/connect-keystore.html`,
    dated: READ,
  },
  {
    about: 'CloudHSM backups',
    says: "AWS stores encrypted backups of a cluster's users and keys in a bucket that it controls. It can restore them onto its own HSMs, which then have the same access controls as the original.",
    source: 'CloudHSM user guide, "AWS CloudHSM cluster backups"',
    url: `${DOCS}/cloudhsm/latest/userguide/backups.html`,
    dated: '2023',
  },
  {
    about: 'External keys',
    says: 'KMS cannot decrypt without your proxy. After you revoke access, cached data keys keep working. The Regions in China have no external key stores.',
    source: 'KMS developer guide, "External key stores"',
    url: `${KMS_GUIDE}/keystore-external.html`,
    dated: '2023',
  },
  {
    about: 'Parameters',
    says: 'Parameters of every type are encrypted at rest with a key that AWS owns.',
    source: 'Systems Manager user guide, "Data protection"',
    url: `${DOCS}/systems-manager/latest/userguide/data-protection.html`,
    dated: READ,
  },
  {
    about: 'Topics',
    says: 'SNS encrypts its disks, also for topics without a key.',
    source: 'SNS developer guide, "Data encryption"',
    url: `${DOCS}/sns/latest/dg/sns-data-encryption.html`,
    dated: READ,
  },
  {
    about: 'Queues',
    says: 'SQS encrypts its disks, also for queues without a key.',
    source: 'SQS developer guide, "Data encryption"',
    url: `${DOCS}/AWSSimpleQueueService/latest/SQSDeveloperGuide/sqs-data-encryption.html`,
    dated: READ,
  },
  {
    about: 'Public access',
    says: 'A policy is public unless it is limited to fixed callers or networks. If the Block Public Access settings of a bucket and its account differ, the stricter one applies.',
    source: 'S3 user guide, "Blocking public access to your Amazon S3 storage"',
    url: `${DOCS}/AmazonS3/latest/userguide/access-control-block-public-access.html`,
    dated: READ,
  },
  {
    about: 'European Sovereign Cloud',
    says: 'German companies run it with staff who live in the EU, and without control from outside the EU. It belongs to Amazon.',
    source: "AWS's announcements, as the press reported them",
    url: 'https://aws.eu/',
    dated: 'January 2026',
  },
  {
    about: 'Orders',
    says: 'Since 2020, AWS has disclosed no content of enterprises or governments that is stored outside the US to the US government.',
    source: 'AWS Security Blog, "Five facts about how the CLOUD Act actually works", in a reprint',
    url: 'https://aws.amazon.com/blogs/security/five-facts-about-how-the-cloud-act-actually-works/',
    dated: READ,
  },
];

/**
 * How long AWS holds the data key of each kind of resource. Kinds with the same lifetime entry share a row.
 */
export const dataKeyFacts: readonly DatedFact[] = [
  ...Map.groupBy(Object.entries(lifetimes), ([, declared]) => declared),
].map(([{ lifetime, ...fact }, kinds]) => ({
  ...fact,
  about: `${kinds.map(([kind]) => kind).join(', ')}: ${lifetime}`,
  dated: 'December 2026',
}));

/**
 * Whether an AWS partition has this kind of key store. CloudHSM has endpoints only in two partitions
 * (botocore's endpoints.json), and external key stores are missing only in China (KMS developer guide).
 */
export const offersKeyStore = (partition: string, store: 'cloudhsm' | 'external'): boolean =>
  store === 'cloudhsm' ? ['aws', 'aws-us-gov'].includes(partition) : partition !== 'aws-cn';

export const legalNote = 'These facts come from secondary sources, and are not legal advice.';

export const legalFacts: readonly DatedFact[] = [
  {
    about: 'CLOUD Act',
    says: 'A US provider must produce the data that it possesses or controls, wherever that is stored. The Justice Department says that the Act adds no power to compel decryption.',
    source: "18 USC 2713; the Justice Department's white paper",
    url: 'https://www.law.cornell.edu/uscode/text/18/2713',
    dated: 'March 2018; April 2019',
  },
  {
    about: 'FISA, section 702',
    says: 'It lapsed on 12 June 2026, and its certifications run until about March 2027. No source later than June 2026 was found, so check whether the law has changed since.',
    source: '50 USC 1881a; press reports on its lapse',
    url: 'https://www.law.cornell.edu/uscode/text/50/1881a',
    dated: `June 2026; ${READ}`,
  },
  {
    about: 'Transfers from the EU',
    says: 'Without an adequacy decision, encryption suffices for storage if only the exporter, or an entity that it trusts in the EEA or an adequate country, has the keys. No technical measure is known if the provider needs the plaintext.',
    source: 'EDPB Recommendations 01/2020, version 2, use cases 1 and 6',
    url: 'https://www.edpb.europa.eu/our-work-tools/our-documents/recommendations/recommendations-012020-measures-supplement-transfer_en',
    dated: 'June 2021',
  },
];

export const neverExamined: readonly string[] = [
  'Client-side encryption and SSE-C. This report cannot detect either. Only client-side encryption prevents AWS from reading the data.',
  "Individual objects, messages and log events. An encryption setting covers only new data, and a writer can override a bucket's default.",
  'Other services and kinds of resource, such as FSx, SageMaker, Redshift Serverless, machine images and S3 directory buckets.',
  'Who in your own accounts can read, what a role may do once it is assumed, and who can sign in through SAML or your own EKS clusters.',
  'Who can only write, delete or invoke, except for buckets that are publicly writable.',
  "S3 access points, DynamoDB streams, presigned URLs, Resource Access Manager, subscriptions, and what AWS's services do on behalf of others.",
  'The sharing of EBS volumes, RDS instances and clusters, parameters, log groups, recovery points, Redshift, EKS, ElastiCache, and EFS without a policy.',
  'The sharing of secrets that are scheduled for deletion, and of tables that are archived or have lost their key, if AWS withholds their policies.',
  'CloudHSM and AWS Backup in a partition that is listed as lacking them, such as China for CloudHSM, if their hosts cannot be reached.',
  `CloudHSM in the Regions that are listed as lacking it (${REGIONS_WITHOUT_CLOUDHSM.join(', ')}), if its host cannot be reached.`,
  'The policies of your organization. They can only remove access that is listed here.',
];
