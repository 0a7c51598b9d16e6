/** The subjects that subjects.ts cannot derive from the tests. All entries are path prefixes. */

/** Code on which every server or every test depends. A change here selects all system tests. */
export const SHARED: readonly string[] = [
  'src/base/',
  'src/main.ts',
  'src/keys/engine/',
  'src/server/processes/api-process/',
  'src/server/platform/api/',
  'src/server/platform/audit/',
  'src/server/platform/auth/',
  'src/server/platform/database/',
  'src/server/platform/jobs/',
  'src/server/platform/service/',
  'src/server/services/index.ts',
  'src/server/settings/',
  'src/server/processes/startup/',
  'src/server/processes/supervisor/',
  'package-lock.json',
  'test/requirements.txt',
  'test/support/check-bounds.ts',
  'test/support/python/',
  'tools/release/build.ts',
  'tools/release/bundle.ts',
];

const cli = (...paths: readonly string[]) => paths.map((path) => `src/cli/${path}`);

/** Returns these parts of src/client-tools/, with the code that all its parts share. */
const clientTools = (...paths: readonly string[]) =>
  [...paths, 'sdk/', 'selectors'].map((path) => `src/client-tools/${path}`);

const COPIER = [...clientTools('copier/'), ...cli('client/copier', 'terminal/copy-problems')];

/** Maps commands to the parts of their implementation that are outside src/cli/commands/. */
export const COMMAND_CODE: Readonly<Record<string, readonly string[]>> = {
  account: cli(
    'client/access-key-options',
    'client/join-profiles',
    'client/new-access-key',
    'client/recovery-steps',
  ),
  backup: [...cli('restore/data-folder', 'restore/promotion', 'terminal/backup-pause'), ...COPIER],
  custodians: cli('client/approval-'),
  custody: [
    ...cli('client/custody-', 'installation/declarations-file', 'declarations/'),
    ...clientTools('aws-report/'),
  ],
  doctor: cli('doctor/'),
  hsm: cli('hsm-client/', 'terminal/file-arguments', 'terminal/secret'),
  init: cli('declarations/', 'enrollment/', 'installation/', 'off-site-backup/', 'restore/', 'setup/'),
  key: cli('client/key-alias', 'client/key-material', 'client/named-key'),
  'key-store': cli('hsm-client/', 'terminal/secret'),
  login: cli('client/join-profiles', 'client/login-redirect'),
  machine: cli(
    'client/key-host-client',
    'enrollment/',
    'installation/machine-settings',
    'installation/this-machine',
  ),
  migrate: [...COPIER, 'src/client-tools/migration/'],
  seal: cli('client/seal-'),
};

const service = (name: string) => `src/server/services/${name}/`;

/** Maps groups of tests to the code that they cover in addition to the folder that they mirror. */
export const RELATED: Readonly<Record<string, readonly string[]>> = {
  'test/bench/': ['bench/'],
  'test/cli/account-': ['src/server/operator/'],
  'test/cli/cloudhsm-': ['src/keys/hsm/'],
  'test/cli/commands': ['src/server/operator/'],
  'test/cli/hsm-': ['src/keys/hsm/'],
  'test/cli/init-': ['src/server/operator/', 'packaging/lockholm.'],
  'test/cli/init-restore': ['src/server/durability/backup/'],
  'test/cli/init-sign-in': ['src/server/processes/api-process/sign-in/'],
  'test/cli/join-code': ['src/server/operator/accounts/'],
  'test/cli/login': ['src/server/processes/api-process/sign-in/', service('sts')],
  'test/cli/migrate/': [service('lockholm'), service('kms/migration'), service('s3/model/migration')],
  'test/cli/profiles': clientTools(),
  'test/cli/rekey': [service('s3')],
  'test/cli/tasks': ['src/keys/hsm/', service('cloudhsm'), service('kms/key-stores')],
  'test/cli/theft-steps': [
    'src/server/rotation/',
    'src/server/custody/evaluate/theft/',
    'src/server/custody/present/report/theft.ts',
  ],
  'test/client-tools/aws-report/': clientTools(),
  'test/client-tools/copier/': [...clientTools(), service('lockholm'), service('s3/model/migration')],
  'test/console/': ['console/', 'src/server/processes/api-process/console/'],
  'test/console/activity': [service('cloudtrail')],
  'test/console/custody': ['src/server/custody/'],
  'test/console/sign-in': ['src/server/processes/api-process/sign-in/'],
  'test/architecture/build': ['src/', 'bin/', 'tools/release/', 'package.json'],
  'test/architecture/regular-expressions': ['src/'],
  'test/keys/engine/': ['src/keys/algorithms/'],
  'test/keys/hsm/': ['src/keys/algorithms/', 'src/keys/hsm-host/'],
  'test/keys/hsm-host/': [
    'src/keys/hsm/',
    'src/keys/hosts/',
    'src/server/platform/machines/',
    service('cloudhsm'),
  ],
  'test/server/durability/backup/': ['src/server/processes/drill/', 'src/cli/commands/backup'],
  'test/server/durability/backup/backup-hsm': [
    'src/keys/hsm/backup/',
    'src/keys/hsm-host/',
    service('cloudhsm'),
  ],
  'test/server/durability/backup/bucket': ['src/server/platform/bucket/'],
  'test/server/durability/backup/continuous': [service('s3/content')],
  'test/server/durability/backup/damaged-content': [service('s3/content')],
  'test/server/durability/backup/volume-host': ['src/keys/volume-host/'],
  'test/server/custody/': ['src/custody/', 'src/policy/', 'src/server/operator/custody/'],
  'test/server/custody/tenant': [service('lockholm')],
  'test/server/processes/key-host/': ['src/keys/hosts/', 'src/keys/seal/', 'src/server/platform/machines/'],
  'test/server/log-tree/': ['src/verify/log/'],
  'test/server/operator/monitoring/': ['src/server/operator/operations/'],
  'test/server/operator/custodians/': ['src/verify/approvals/'],
  'test/server/platform/audit/tenant-': [service('cloudtrail'), service('lockholm'), 'src/verify/tenant/'],
  'test/server/platform/auth/': ['src/policy/', service('iam'), service('sts')],
  'test/server/platform/bucket/': [service('s3/content')],
  'test/server/durability/recovery/': ['src/server/durability/backup/', 'src/server/log-tree/history/'],
  'test/server/rotation/': ['src/keys/seal/', 'src/cli/commands/seal'],
  'test/server/rotation/device': ['src/keys/pkcs11/'],
  'test/server/durability/scrub/': ['src/server/durability/backup/', service('s3/content')],
  'test/server/services/cloudhsm/': ['src/keys/hsm/', 'src/keys/hsm-host/'],
  'test/server/services/ebs/': [
    'src/keys/volume-host/',
    'src/server/durability/backup/volumes/',
    service('ec2'),
  ],
  'test/server/services/ec2/': ['src/keys/volume-host/', service('ebs')],
  'test/server/services/ec2/attacks-on-policies': ['src/policy/'],
  'test/server/services/ec2/volume-host': ['src/keys/hosts/', 'src/server/platform/machines/'],
  'test/server/services/iam/': ['src/policy/', service('sts')],
  'test/server/services/kms/': ['src/keys/algorithms/', service('kms')],
  'test/server/services/kms/key-managers': ['src/policy/'],
  'test/server/services/kms/key-stores/': ['src/keys/hsm/', 'src/keys/hsm-host/'],
  'test/server/services/ec2/calls': [service('tagging')],
  'test/server/services/s3/accounts': ['src/policy/'],
  'test/server/services/s3/encryption-modes': [service('kms')],
  'test/server/services/s3/policy-keys': ['src/policy/'],
  'test/server/services/s3/public-access': ['src/policy/'],
  'test/server/services/sts/': ['src/policy/', 'src/server/processes/api-process/sign-in/', service('iam')],
  'test/system/chaos/': ['test/system/chaos/children/', service('kms')],
  'test/system/chaos/bulk-work': [service('s3')],
  'test/system/chaos/full-backup': ['src/server/durability/backup/'],
  'test/system/chaos/start-refusals': [
    'src/keys/seal/',
    'src/server/durability/recovery/',
    'src/server/rotation/',
  ],
  // This code reads stored rows and exported evidence.
  'test/system/fixtures/': [
    'test/vectors/',
    ...['cloudhsm', 'ebs', 'ec2', 'iam', 'kms', 's3', 'xks'].map(service),
    'src/server/log-tree/',
    'src/server/rotation/',
    'src/verify/',
  ],
  'test/system/retrieve/': [
    'src/cli/commands/backup',
    'src/server/durability/backup/',
    'src/server/processes/drill/',
    service('s3/content'),
  ],
  'test/tools/': ['tools/', 'bin/'],
  'test/verify/': ['src/server/log-tree/', 'src/cli/commands/audit'],
};
