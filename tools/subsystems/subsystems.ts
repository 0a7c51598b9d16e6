/**
 * The subsystems that ARCHITECTURE.md lists, and the code that SECURITY.md recommends for an audit. All paths
 * are relative to src/.
 */

/** A subsystem consists of a directory, without the subsystems inside it. */
export type Subsystem = readonly [name: string, directory: string, purpose: string];

const core: readonly Subsystem[] = [
  ['Keys', 'keys/', 'The engines, the seal, and the hosts of HSMs and volumes'],
  ['HSM', 'keys/hsm/', 'A software HSM, its protocol and its client'],
  ['Policy', 'policy/', 'Evaluates IAM policies'],
  ['KMS', 'kms/', 'Keys, grants, imports and custom key stores'],
  ['CloudHSM', 'cloudhsm/', 'The life cycle of clusters and their backups'],
  ['S3', 's3/', 'Encrypted objects'],
  ['EC2', 'ebs/', 'EBS volumes and snapshots'],
  ['IAM', 'iam/', 'Users, groups, roles and policies'],
  ['Other APIs', 'service-registry/', 'STS, EBS direct, CloudTrail, tagging, XKS and Lockholm’s own API'],
  ['Log tree', 'audit-tree/', 'Makes the audit log tamper-evident'],
  ['Verifier', 'verify/', 'Verifies audit logs and approvals without trusting the server'],
  ['Custody rules', 'custody/', 'Derives from facts who can read what'],
  ['Custody report', 'custody-report/', 'Applies those rules to this server'],
  ['Operator API', 'operator/', 'Accounts, multi-party approval, legal orders and monitoring'],
  ['Processes', 'server/', 'Assembles and supervises the server’s processes'],
  ['CLI', 'cli/', 'The `lockholm` command'],
];

const production: readonly Subsystem[] = [
  ['Rotation', 'seal-rotation/', 'Rotates the seal and the domain keys'],
  ['Backup', 'backup/', 'Continuous backup, and point-in-time restore'],
  ['Recovery', 'recovery/', 'Detects and repairs a rollback of the database'],
  ['Scrub', 'scrub/', 'Finds and repairs damaged data'],
  ['Key host', 'server/key-host/', 'Keeps the seal and the engines on another machine'],
  ['Setup', 'cli/setup/', 'Sets up a server or a host'],
  ['Restore', 'cli/restore/', 'Rebuilds an installation from its backup'],
  ['Doctor', 'cli/doctor/', 'Checks an installation'],
];

const clientTools: readonly Subsystem[] = [
  ['Migration', 'migration/', 'Moves data from another provider'],
  ['AWS report', 'custody-aws/', 'The custody report for AWS accounts'],
  ['Copier', 'migration/copier/', 'Copies objects between S3 endpoints'],
  ['SDK clients', 'client-tools/', 'Creates and configures the clients of the AWS SDK'],
];

/** Most subsystems depend on these, so the table does not repeat them as dependencies. */
export const sharedLibraries: readonly Subsystem[] = [
  ['Base', 'base/', 'Encoding, files, networking, processes and the shapes of the APIs'],
  ['Database', 'platform/database/', 'Authenticated rows in SQLite or PostgreSQL'],
  ['Audit log', 'platform/audit/', 'Stores and reads audit events'],
  ['Platform', 'platform/', 'The request pipeline, authentication, jobs and external buckets'],
  ['Settings', 'settings/', 'Declares and loads the settings'],
];

export const subsystemGroups: Readonly<Record<string, readonly Subsystem[]>> = {
  Core: core,
  'Production features': production,
  'Client tools': clientTools,
  'Shared libraries': sharedLibraries,
};

/** A part of the code with one responsibility for security. */
export type AuditedCode = readonly [role: string, directories: readonly string[]];

export const auditedCode: Readonly<Record<string, readonly AuditedCode[]>> = {
  'Code that sees key material': [
    ['KMS keys, domain keys and the root key', ['keys/engine/', 'keys/algorithms/']],
    ['The root key', ['keys/seal/', 'server/supervisor/', 'server/key-host/', 'server/drill/']],
    ['The keys in HSMs, and the PINs of hardware HSMs', ['keys/hsm/', 'keys/hsm-host/', 'keys/pkcs11/']],
    ['The data keys of volumes', ['keys/volume-host/']],
    ['The data keys of objects', ['s3/envelope/', 's3/content/']],
  ],
  'Code that decides access': [
    ['Authenticates the caller, and loads the policies', ['platform/auth/']],
    ['Evaluates the policies', ['policy/']],
    ['Authorizes each request before it runs, and at its commit', ['platform/api/']],
    ['Issues sessions', ['iam/sts/']],
    [
      'Enforces multi-party approval',
      ['audit-verifier/approvals/', 'platform/service/custodians/', 'operator/custodians/'],
    ],
    ['Enforces the logins, key attributes and quorums of an HSM', ['keys/hsm/']],
  ],
  'Code that decides a custody answer': [
    ['Reads the server, and states the facts', ['custody-report/sources/', 'custody-report/collect/']],
    ['Applies the rules', ['custody/', 'policy/', 'custody-report/evaluate/']],
  ],
};
