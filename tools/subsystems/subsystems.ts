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
  ['KMS', 'server/services/kms/', 'Keys, grants, imports and custom key stores'],
  ['CloudHSM', 'server/services/cloudhsm/', 'The life cycle of clusters and their backups'],
  ['S3', 'server/services/s3/', 'Encrypted objects'],
  ['EC2', 'server/services/ec2/', 'EBS volumes and snapshots'],
  ['IAM', 'server/services/iam/', 'Users, groups, roles and policies'],
  ['Other APIs', 'server/services/', 'STS, EBS direct, CloudTrail, tagging, XKS and Lockholm’s own API'],
  ['Log tree', 'server/log-tree/', 'Makes the audit log tamper-evident'],
  ['Verifier', 'verify/', 'Verifies audit logs and approvals without trusting the server'],
  ['Custody rules', 'custody/', 'Derives from facts who can read what'],
  ['Custody report', 'server/custody/', 'Applies those rules to this server'],
  ['Operator API', 'server/operator/', 'Accounts, multi-party approval, legal orders and monitoring'],
  ['Processes', 'server/processes/', 'Assembles and supervises the server’s processes'],
  ['CLI', 'cli/', 'The `lockholm` command'],
];

const production: readonly Subsystem[] = [
  ['Rotation', 'server/rotation/', 'Rotates the seal and the domain keys'],
  ['Backup', 'server/durability/backup/', 'Continuous backup, and point-in-time restore'],
  ['Recovery', 'server/durability/recovery/', 'Detects and repairs a rollback of the database'],
  ['Scrub', 'server/durability/scrub/', 'Finds and repairs damaged data'],
  ['Key host', 'server/processes/key-host/', 'Keeps the seal and the engines on another machine'],
  ['Setup', 'cli/setup/', 'Sets up a server or a host'],
  ['Restore', 'cli/restore/', 'Rebuilds an installation from its backup'],
  ['Doctor', 'cli/doctor/', 'Checks an installation'],
];

const clientTools: readonly Subsystem[] = [
  ['Migration', 'client-tools/migration/', 'Moves data from another provider'],
  ['AWS report', 'client-tools/aws-report/', 'The custody report for AWS accounts'],
  ['Copier', 'client-tools/copier/', 'Copies objects between S3 endpoints'],
  ['SDK clients', 'client-tools/', 'Creates and configures the clients of the AWS SDK'],
];

/** Most subsystems depend on these, so the table does not repeat them as dependencies. */
export const sharedLibraries: readonly Subsystem[] = [
  ['Base', 'base/', 'Encoding, files, networking, processes and the shapes of the APIs'],
  ['Database', 'server/platform/database/', 'Authenticated rows in SQLite or PostgreSQL'],
  ['Audit log', 'server/platform/audit/', 'Stores and reads audit events'],
  ['Platform', 'server/platform/', 'The request pipeline, authentication, jobs and external buckets'],
  ['Settings', 'server/settings/', 'Declares and loads the settings'],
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
    [
      'The root key',
      ['keys/seal/', 'server/processes/supervisor/', 'server/processes/key-host/', 'server/processes/drill/'],
    ],
    ['The keys in HSMs, and the PINs of hardware HSMs', ['keys/hsm/', 'keys/hsm-host/', 'keys/pkcs11/']],
    ['The data keys of volumes', ['keys/volume-host/']],
    ['The data keys of objects', ['server/services/s3/envelope/', 'server/services/s3/content/']],
  ],
  'Code that decides access': [
    ['Authenticates the caller, and loads the policies', ['server/platform/auth/']],
    ['Evaluates the policies', ['policy/']],
    ['Authorizes each request before it runs, and at its commit', ['server/platform/api/']],
    ['Issues sessions', ['server/services/sts/']],
    [
      'Enforces multi-party approval',
      ['verify/approvals/', 'server/platform/service/custodians/', 'server/operator/custodians/'],
    ],
    ['Enforces the logins, key attributes and quorums of an HSM', ['keys/hsm/']],
  ],
  'Code that decides a custody answer': [
    ['Reads the server, and states the facts', ['server/custody/sources/', 'server/custody/collect/']],
    ['Applies the rules', ['custody/', 'policy/', 'server/custody/evaluate/']],
  ],
};
