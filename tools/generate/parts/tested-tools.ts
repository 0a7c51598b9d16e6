/**
 * The tools in docs/reference/compatibility.md. Add a row only for what you ran, then run `npm run generate`.
 */
export interface TestedTool {
  readonly name: string;
  readonly version: string;
  /** What was run, and any setting that it needed besides endpoint and credentials. */
  readonly ran: string;
  /** The test file that runs the tool. Absent if it was run outside the test suite. */
  readonly test?: string;
}

export const testedTools: readonly TestedTool[] = [
  {
    name: 'AWS CLI',
    version: '1.46.3',
    ran: 'the life of a KMS key',
    test: 'test/system/clients/aws-command.system.test.ts',
  },
  {
    name: 'AWS CLI',
    version: '1.46.3',
    ran: '`s3 presign`, and `s3 sync --exact-timestamps`',
  },
  {
    name: 'AWS CLI',
    version: '2.36.47',
    ran: '`s3 cp --copy-props all` of a 9 MB object',
    test: 'test/system/clients/bun-and-cli-v2.system.test.ts',
  },
  {
    name: 'AWS Encryption SDK for JavaScript',
    version: '5.0.2',
    ran: 'encrypt and decrypt under KMS keys, including multi-Region keys',
    test: 'test/system/clients/encryption-sdk.system.test.ts',
  },
  {
    name: 'AWS Encryption SDK for Python',
    version: '4.0.7',
    ran: 'encrypt and decrypt under KMS keys',
    test: 'test/system/clients/encryption-sdk.system.test.ts',
  },
  {
    name: 'AWS SDK for JavaScript',
    version: '3.1184.0',
    ran: 'KMS',
    test: 'test/system/clients/javascript.test.ts',
  },
  {
    name: 'aws-encryption-provider',
    version: 'commit 6d4f71e, kube-apiserver 1.34.3',
    ran: '[Secrets](../integrations/other-programs.md#encrypt-kubernetes-secrets) through a rotation and a kill of the server',
  },
  {
    name: 'aws4fetch',
    version: '1.0.20',
    ran: 'KMS, IAM, STS and S3, with `service` set',
  },
  {
    name: 'aws4fetch',
    version: '1.0.20',
    ran: 'signed requests and presigned URLs',
    test: 'test/s3/client-defaults.system.test.ts',
  },
  {
    name: 'boto3',
    version: '1.44.8',
    ran: 'IAM and STS, with KMS and S3 under policies',
    test: 'test/iam/iam.system.test.ts',
  },
  {
    name: 'Bun',
    version: '1.3.11',
    ran: 'write, read, list and presign with its S3 client, in its default Region `auto`',
    test: 'test/system/clients/bun-and-cli-v2.system.test.ts',
  },
  {
    name: 'deltalake',
    version: '1.7.0',
    ran: 'append, compact, vacuum and query a table with a space in its name, with `AWS_ALLOW_HTTP`',
  },
  {
    name: 'django-storages',
    version: '1.14.6, boto3 1.45.8',
    ran: 'save, open, list, delete and `url()`',
  },
  {
    name: 'Docker Compose',
    version: '5.5',
    ran: 'running the server in containers',
    test: 'test/system/platforms/containers.platform.test.ts',
  },
  {
    name: 'certbot, Pebble',
    version: '2.1 and 2.4, of Debian 12',
    ran: "issuing and renewing the server's certificate",
    test: 'test/system/platforms/certbot.platform.test.ts',
  },
  {
    name: 'HAProxy, Patroni, PostgreSQL',
    version: '2.6, 3.0 and 15, of Debian 12',
    ran: 'failover of the database',
    test: 'test/system/platforms/failover.platform.test.ts',
  },
  {
    name: 'Helm, Kubernetes',
    version: '4.2, 1.34',
    ran: 'running the server from its chart',
    test: 'test/system/platforms/kubernetes.platform.test.ts',
  },
  {
    name: 'Keycloak',
    version: '26.7.3',
    ran: 'single sign-on',
    test: 'test/system/platforms/keycloak.platform.test.ts',
  },
  {
    name: 'MinIO',
    version: '2025.01.20',
    ran: 'as the source of a migration',
    test: 'test/system/migrate/minio.platform.test.ts',
  },
  {
    name: 'Moto',
    version: '5.2.7',
    ran: 'as the source of a migration',
    test: 'test/system/migrate/moto.system.test.ts',
  },
  {
    name: 'nginx',
    version: '1.22, of Debian 12',
    ran: 'as a reverse proxy',
    test: 'test/system/clients/nginx.system.test.ts',
  },
  {
    name: 'p11-kit',
    version: '0.26.5',
    ran: 'as a client of the PKCS#11 bridge',
    test: 'test/cli/pkcs11-bridge/service.system.test.ts',
  },
  {
    name: 'Prowler',
    version: '5.46.0',
    ran: 'the checks of IAM; it logs errors for EC2, Organizations and two AWS managed policies, which do not exist here',
  },
  {
    name: 'Rails Active Storage',
    version: '6.1.7.10, aws-sdk-s3 1.117.2',
    ran: 'its S3 service alone: upload, direct upload, URLs and delete; `public: true` needs a public bucket policy',
  },
  {
    name: 'rclone',
    version: '1.73.3',
    ran: 'sync, check, move, link and purge, with the provider `Other`',
  },
  {
    name: 'rclone, restic',
    version: '1.73.3, 0.18.1',
    ran: 'copy and check; backup, check and restore',
    test: 'test/platform/bucket/objects.system.test.ts',
  },
  {
    name: 'restic',
    version: '0.18.1',
    ran: 'backup, and `check --read-data` after the server was lost and restored',
  },
  {
    name: 'qemu-img, nbdcopy, nbdfuse, fio',
    version: 'those of Debian 12',
    ran: 'copy, compare, verify and mount [a volume](../storage/ebs-volumes.md)',
    test: 'test/ebs/connect.system.test.ts',
  },
  {
    name: 'SeaweedFS',
    version: '4.18',
    ran: '[objects under a KMS key](../integrations/other-programs.md#vault-and-seaweedfs), also while it is disabled',
    test: 'test/system/docs/seaweedfs.system.test.ts',
  },
  {
    name: 'SOPS',
    version: '3.13',
    ran: 'files under a KMS key, through a migration',
    test: 'test/system/migrate/moto.system.test.ts',
  },
  {
    name: 'Terraform',
    version: '1.15.5, AWS provider 6.46.0',
    ran: 'apply, plan, update and destroy of [two examples](../../examples/terraform/README.md); `ACCOUNT.localhost` must resolve',
    test: 'test/system/examples/terraform.system.test.ts',
  },
  {
    name: 'terraform-aws-modules/kms',
    version: '4.2.0',
    ran: 'apply and destroy of its `complete` example, after creating the service-linked role of Auto Scaling',
  },
  {
    name: 'Terragrunt',
    version: '1.0.6',
    ran: '`backend bootstrap` with S3 locking, twice; its bucket policy requires HTTPS',
  },
  {
    name: 'Vault',
    version: '2.0.1',
    ran: '`login -method=aws` as an IAM user, with `sts_endpoint`, `sts_region` and `iam_endpoint`',
  },
  {
    name: 'Vault',
    version: '2.0.1',
    ran: '[the seal `awskms`](../integrations/other-programs.md#vault-and-seaweedfs): migration, restart, and a disabled key',
    test: 'test/system/platforms/vault.platform.test.ts',
  },
];
