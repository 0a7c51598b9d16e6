/**
 * The groups in which ARCHITECTURE.md lists the packages, and the code that SECURITY.md recommends for an
 * audit. All paths are relative to src/.
 */

/** The packages of each group. docs/images/packages.dot draws the same groups. */
export const packageGroups: Readonly<Record<string, readonly string[]>> = {
  'Command line': ['cli'],
  'Client tools': ['migration', 'custody-aws', 'aws-clients', 'aws-profiles'],
  Server: ['server', 'operator'],
  'Server features': ['custody-report', 'backup', 'recovery', 'scrub', 'audit-tree', 'seal-rotation'],
  Services: [
    'kms',
    'cloudhsm',
    's3',
    'ebs',
    'iam',
    'xks',
    'cloudtrail',
    'tagging',
    'lockholm-api',
    'service-registry',
  ],
  Platform: ['platform', 'settings'],
  'Core libraries': ['keys', 'policy', 'audit-verifier', 'custody-rules'],
  Utilities: ['base'],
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
    ['Suspends accounts after a restore, after damage, or for the operator', ['platform/auth/suspension/']],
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
    ['Applies the rules', ['custody-rules/', 'policy/', 'custody-report/evaluate/']],
  ],
};
