/** The tools in docs/compatibility.md. Add a row only for what you ran, then run `npm run generate`. */
export interface TestedTool {
  readonly name: string;
  readonly version: string;
  /** What was run, and any setting that it needed besides endpoint and credentials. */
  readonly ran: string;
  /** The test file that runs the tool. Absent if it was run by hand. */
  readonly test?: string;
}

export const testedTools: readonly TestedTool[] = [
  {
    name: 'AWS CLI',
    version: '1.46.3',
    ran: 'the life of a KMS key',
    test: 'test/clients/aws-command.system.test.ts',
  },
  {
    name: 'AWS Encryption SDK for Python',
    version: '4.0.7',
    ran: 'encrypt and decrypt under KMS keys',
    test: 'test/clients/encryption-sdk.system.test.ts',
  },
  {
    name: 'AWS SDK for JavaScript',
    version: '3.1164.0',
    ran: 'KMS',
    test: 'test/clients/javascript.test.ts',
  },
  {
    name: 'boto3',
    version: '1.44.8',
    ran: 'IAM and STS, with KMS and S3 under policies',
    test: 'test/clients/iam.system.test.ts',
  },
  {
    name: 'Prowler',
    version: '5.46.0',
    ran: 'the checks of IAM; it logs errors for EC2, Organizations and two AWS managed policies, which do not exist here',
  },
  {
    name: 'Terraform',
    version: '1.15.5, AWS provider 6.46.0',
    ran: 'apply, plan, update and destroy of [an example](../examples/terraform/README.md); `ACCOUNT.localhost` must resolve',
    test: 'test/examples/terraform.system.test.ts',
  },
];
