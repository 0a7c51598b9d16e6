/** The subjects that subjects.ts cannot derive from the tests. All entries are path prefixes. */

/** Code on which every server or every test depends. A change here selects all system tests. */
export const SHARED: readonly string[] = [
  'src/base/',
  'src/aws-profiles/',
  'src/main.ts',
  'src/keys/engine/',
  'src/server/api-process/',
  'src/platform/api/',
  'src/platform/audit/',
  'src/platform/auth/',
  'src/platform/database/',
  'src/platform/jobs/',
  'src/platform/service/',
  'src/service-registry/index.ts',
  'src/settings/',
  'src/server/startup/',
  'src/server/supervisor/',
  'package-lock.json',
  'test/requirements.txt',
  'test/support/check-bounds.ts',
  'test/support/python/',
  'tools/release/build.ts',
  'tools/release/bundle.ts',
];

const cli = (...paths: readonly string[]) => paths.map((path) => `src/cli/${path}`);

/** The code with which the client tools sign in and call AWS. */
const AWS_CLIENTS = ['src/aws-clients/'];

const COPIER = [...AWS_CLIENTS, 'src/migration/copier/', ...cli('client/copier', 'terminal/copy-problems')];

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
    ...AWS_CLIENTS,
    'src/custody-aws/',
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
  migrate: [...COPIER, 'src/migration/'],
  seal: cli('client/seal-'),
};

const service = (path: string) => `src/${path}/`;

const SERVICES = ['cloudhsm', 'cloudtrail', 'ebs', 'iam', 'kms', 'lockholm-api', 's3', 'tagging', 'xks'].map(
  service,
);

/** Maps groups of tests to the code that they cover in addition to the folder that they mirror. */
export const RELATED: Readonly<Record<string, readonly string[]>> = {
  'test/bench/': ['bench/'],
  'test/cli/account-': ['src/operator/'],
  'test/cli/cloudhsm-': ['src/keys/hsm/'],
  'test/cli/commands': ['src/operator/'],
  'test/cli/hsm-': ['src/keys/hsm/'],
  'test/cli/init-': ['src/operator/', 'packaging/lockholm.'],
  'test/cli/init-restore': ['src/backup/'],
  'test/cli/init-sign-in': ['src/server/api-process/sign-in/'],
  'test/cli/join-code': ['src/operator/accounts/'],
  'test/cli/login': ['src/server/api-process/sign-in/', service('iam/sts')],
  'test/cli/migrate/': [
    service('lockholm-api'),
    service('kms/model/migration'),
    service('s3/model/migration'),
  ],
  'test/cli/profiles': AWS_CLIENTS,
  'test/cli/rekey': [service('s3')],
  'test/cli/tasks': ['src/keys/hsm/', service('cloudhsm'), service('kms/key-stores')],
  'test/cli/theft-steps': [
    'src/seal-rotation/',
    'src/custody-report/evaluate/theft/',
    'src/custody-report/present/report/theft.ts',
  ],
  'test/custody-aws/': AWS_CLIENTS,
  'test/migration/copier/': [...AWS_CLIENTS, service('lockholm-api'), service('s3/model/migration')],
  'test/console/': ['console/', 'src/server/api-process/console/'],
  'test/console/activity': [service('cloudtrail')],
  'test/console/custody': ['src/custody-report/'],
  'test/console/sign-in': ['src/server/api-process/sign-in/'],
  'test/architecture/build': ['src/', 'bin/', 'tools/release/', 'package.json'],
  'test/architecture/regular-expressions': ['src/'],
  'test/keys/engine/': ['src/keys/algorithms/'],
  'test/keys/hsm/': ['src/keys/algorithms/', 'src/keys/hsm-host/'],
  'test/keys/hsm-host/': ['src/keys/hsm/', 'src/keys/hosts/', 'src/platform/machines/', service('cloudhsm')],
  'test/backup/': ['src/server/drill/', 'src/cli/commands/backup'],
  'test/backup/backup-hsm': ['src/keys/hsm/backup/', 'src/keys/hsm-host/', service('cloudhsm')],
  'test/backup/bucket': ['src/platform/bucket/'],
  'test/backup/continuous': [service('s3/content')],
  'test/backup/damaged-content': [service('s3/content')],
  'test/backup/lost-files/': [
    'src/keys/volume-host/',
    'src/operator/tls/',
    'src/cli/commands/recover/',
    'src/cli/commands/admin/ca',
    'src/cli/commands/seal',
    'src/cli/commands/serve',
  ],
  'test/backup/volume-host': ['src/keys/volume-host/'],
  'test/custody-report/': ['src/custody-rules/', 'src/policy/', 'src/operator/custody/'],
  'test/custody-report/tenant': [service('lockholm-api')],
  'test/server/key-host/': ['src/keys/hosts/', 'src/keys/seal/', 'src/platform/machines/'],
  'test/audit-tree/': ['src/audit-verifier/log/'],
  'test/operator/monitoring/': ['src/operator/operations/'],
  'test/operator/custodians/': ['src/audit-verifier/approvals/'],
  'test/platform/audit/tenant-': [
    service('cloudtrail'),
    service('lockholm-api'),
    'src/audit-verifier/tenant/',
  ],
  'test/platform/auth/': ['src/policy/', service('iam'), service('iam/sts')],
  'test/platform/bucket/': [service('s3/content')],
  'test/recovery/': ['src/backup/', 'src/audit-tree/history/'],
  'test/seal-rotation/': ['src/keys/seal/', 'src/cli/commands/seal'],
  'test/seal-rotation/device': ['src/keys/pkcs11/'],
  'test/scrub/': ['src/backup/', service('s3/content')],
  'test/cloudhsm/': ['src/keys/hsm/', 'src/keys/hsm-host/'],
  'test/ebs/direct/': ['src/keys/volume-host/', 'src/backup/volumes/', service('ebs')],
  'test/ebs/': ['src/keys/volume-host/', service('ebs/direct')],
  'test/ebs/attacks-on-policies': ['src/policy/'],
  'test/ebs/volume-host': ['src/keys/hosts/', 'src/platform/machines/'],
  'test/iam/': ['src/policy/', service('iam/sts')],
  'test/kms/': ['src/keys/algorithms/', service('kms')],
  'test/kms/key-managers': ['src/policy/'],
  'test/kms/key-stores/': ['src/keys/hsm/', 'src/keys/hsm-host/'],
  'test/ebs/calls': [service('tagging')],
  'test/s3/accounts': ['src/policy/'],
  'test/s3/encryption-modes': [service('kms')],
  'test/s3/policy-keys': ['src/policy/'],
  'test/s3/public-access': ['src/policy/'],
  'test/iam/sts/': ['src/policy/', 'src/server/api-process/sign-in/', service('iam')],
  'test/server/hostile-calls': SERVICES,
  'test/server/leader': [...SERVICES, 'src/audit-tree/', 'src/operator/'],
  'test/server/node': [...SERVICES, 'src/audit-tree/', 'src/operator/'],
  'test/server/tls': ['src/operator/'],
  'test/service-registry/': SERVICES,
  'test/system/chaos/': ['test/system/chaos/children/', service('kms')],
  'test/system/chaos/bulk-work': [service('s3')],
  'test/system/chaos/full-backup': ['src/backup/'],
  'test/system/chaos/start-refusals': ['src/keys/seal/', 'src/recovery/', 'src/seal-rotation/'],
  // This code reads stored rows and exported evidence.
  'test/system/fixtures/': [
    'test/vectors/',
    ...['cloudhsm', 'ebs', 'iam', 'kms', 's3', 'xks'].map(service),
    'src/audit-tree/',
    'src/seal-rotation/',
    'src/audit-verifier/',
  ],
  'test/system/retrieve/': [
    'src/cli/commands/backup',
    'src/backup/',
    'src/server/drill/',
    service('s3/content'),
  ],
  'test/tools/': ['tools/', 'bin/'],
  'test/audit-verifier/': ['src/audit-tree/', 'src/cli/commands/audit'],
};
