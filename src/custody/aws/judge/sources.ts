/** This module has AWS's statements and the law as dated facts, and lists what the report never examines. */

export interface DatedFact {
  readonly about: string;
  readonly says: string;
  readonly source: string;
  /** The date of the source, or the month in which it was read if it has none. */
  readonly dated: string;
}

const READ = 'read in December 2026';

export const awsStatements: readonly DatedFact[] = [
  {
    about: 'KMS',
    says: 'Nobody, including its employees, can obtain keys in plaintext.',
    source: 'AWS KMS FAQ; KMS developer guide, "Data protection"',
    dated: READ,
  },
  {
    about: 'Operators',
    says: 'KMS, EC2 on Nitro, Lambda and EKS give operators no technical way to customer data. Elsewhere, access is limited and logged. The list names neither S3, RDS nor DynamoDB.',
    source: 'aws.amazon.com/trust-center/operator-access',
    dated: READ,
  },
  {
    about: 'Key policies',
    says: 'AWS Support can restore access to a key that nobody can manage.',
    source: 'KMS developer guide, "Default key policy"',
    dated: READ,
  },
  {
    about: 'CloudHSM',
    says: 'AWS cannot see or use the keys in your HSMs. While a key store is connected, KMS stays logged in to them.',
    source: 'CloudHSM user guide; KMS developer guide',
    dated: '2023',
  },
  {
    about: 'External keys',
    says: 'KMS cannot decrypt without your proxy. After you revoke access, cached data keys keep working.',
    source: 'KMS developer guide, "External key stores"',
    dated: '2023',
  },
  {
    about: 'European Sovereign Cloud',
    says: 'German companies run it with staff who live in the EU, and without control from outside the EU. It belongs to Amazon.',
    source: "AWS's announcements, as the press reported them",
    dated: 'January 2026',
  },
  {
    about: 'Orders',
    says: 'Since 2020, AWS has disclosed no content of enterprises or governments that is stored outside the US to the US government.',
    source: 'AWS Security Blog, "Five facts about how the CLOUD Act actually works", in a reprint',
    dated: READ,
  },
];

export const lawNote = 'These facts come from secondary sources, and are not legal advice.';

export const lawFacts: readonly DatedFact[] = [
  {
    about: 'CLOUD Act',
    says: 'A US provider must produce the data that it possesses or controls, wherever that is stored. The Justice Department says that the Act adds no power to compel decryption.',
    source: "18 USC 2713; the Justice Department's white paper",
    dated: 'March 2018; April 2019',
  },
  {
    about: 'FISA, section 702',
    says: 'It lapsed on 12 June 2026, and its certifications run until about March 2027. No later change was found.',
    source: 'Press reports',
    dated: 'June 2026',
  },
  {
    about: 'Transfers from the EU',
    says: 'Without an adequacy decision, encryption suffices for storage if only the exporter, or somebody whom it trusts in the EEA or an adequate country, has the keys. No technical measure is known if the provider needs the plaintext.',
    source: 'EDPB Recommendations 01/2020, version 2, use cases 1 and 6',
    dated: 'June 2021',
  },
];

export const neverExamined: readonly string[] = [
  'Encryption before AWS sees the data, and SSE-C. Both are invisible here, and only the first keeps AWS out.',
  "Single objects, messages and log events. A setting covers only new data, and a writer can override a bucket's default.",
  'Other services and kinds of resource, such as FSx, SageMaker, Redshift Serverless, machine images and S3 directory buckets.',
  'Who in your own accounts can read, what a role may do once it is assumed, and who can sign in through SAML or EKS.',
  'Who can only write, delete or invoke, except for buckets that everybody can change.',
  "S3 access points, presigned URLs, Resource Access Manager, subscriptions, and what AWS's services do on behalf of others.",
  'The sharing of EBS volumes, RDS instances and clusters, parameters, log groups, recovery points, Redshift, EKS, ElastiCache, and EFS without a policy.',
  "The policies of your organization, and an account's block on public access. They can only close ways that are listed here.",
];
