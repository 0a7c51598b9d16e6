/**
 * Writes docs/reference/compatibility.md from the service model and the operation table: what is built and
 * what is not.
 *   node tools/generate/compatibility.ts
 */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type KeySpecProperties, keySpecs } from '../../src/base/aws/key-specs.ts';
import * as cloudHsm from '../../src/base/aws/shapes/cloudhsmv2.ts';
import { metadata } from '../../src/base/aws/shapes/kms.ts';
import { metadata as tagging } from '../../src/base/aws/shapes/resourcegroupstaggingapi.ts';
import { cloudHsmService } from '../../src/cloudhsm/index.ts';
import { kmsService } from '../../src/kms/index.ts';
import { wrappingAlgorithms, wrappingKeySpecs } from '../../src/kms/operations/shared/import-validation.ts';
import type { ServiceDefinition } from '../../src/platform/service/definition.ts';
import { PLACEHOLDER_REGIONS } from '../../src/s3/model/names.ts';
import type { S3Operation } from '../../src/s3/operation.ts';
import { operationTable as s3Operations } from '../../src/s3/operations/index.ts';
import { refusedSettings } from '../../src/s3/operations/refused-settings.ts';
import { services } from '../../src/service-registry/index.ts';
import botocore from '../release/botocore-gaps.json' with { type: 'json' };
import { conditionKeyGaps } from './condition-key-gaps.ts';
import { managedPolicySection } from './parts/managed-policy-section.ts';
import { type TestedTool, testedTools } from './parts/tested-tools.ts';

const FILE = join(import.meta.dirname, '../../docs/reference/compatibility.md');

/** Reports whether a member is for VPC endpoint services, which Lockholm does not have. */
const isOfVpcEndpoints = (member: string): boolean => member.startsWith('XksProxyVpc');

const asCode = (names: readonly string[]): string => names.map((name) => `\`${name}\``).join(', ');

/** Returns the lists of a service's operations: those that are built, the others, and refused parameters. */
function operationLists({ model, operations: declarations }: ServiceDefinition): string {
  const all = Object.values(model.operations).map(({ name, input }) => {
    const accepts = declarations.find((operation) => operation.name === name)?.accepts;
    const isRefused = (member: string) =>
      accepts !== undefined && ((accepts !== 'all' && !accepts.includes(member)) || isOfVpcEndpoints(member));
    return { name, isBuilt: accepts !== undefined, refused: Object.keys(input.members).filter(isRefused) };
  });
  const list = (title: string, items: readonly string[], separator = ', ') =>
    items.length === 0 ? [] : [`- **${title}:** ${items.join(separator)}.`];
  const names = (isBuilt: boolean) => all.filter((each) => each.isBuilt === isBuilt).map(({ name }) => name);
  const refusals = all.flatMap(({ name, refused }) =>
    refused.length === 0 ? [] : [`${asCode(refused)} of ${name}`],
  );
  return [
    ...list('Supported', names(true)),
    ...list('Not supported', names(false)),
    ...list('Unsupported parameters', refusals, '; '),
  ].join('\n');
}

/** Returns a row for each group of key specs that have the same usages and algorithms. */
function keySpecLines(): readonly string[] {
  const cells = ([, { algorithms, supported }]: [string, KeySpecProperties]) => {
    const usages = Object.entries(algorithms).map(([usage, names]) => `${usage}: ${asCode(names)}`);
    return `${usages.join('; ')} | ${supported ? 'yes' : 'no'}`;
  };
  return [...Map.groupBy(Object.entries<KeySpecProperties>(keySpecs), cells)].map(
    ([rest, specs]) => `| ${specs.map(([spec]) => spec).join(', ')} | ${rest} |`,
  );
}

/** Returns the names that are supported, or those that are not. */
const namesIn = (support: Iterable<[string, boolean]>, isSupported: boolean): string =>
  asCode([...support].filter(([, each]) => each === isSupported).map(([name]) => name));

/** The services whose sections say more than their definitions do. */
const sections: Readonly<Record<string, (service: ServiceDefinition) => string>> = {
  kms: kmsSection,
  sts: stsSection,
  cloudhsm: cloudHsmSection,
  tagging: taggingSection,
  s3: s3Section,
  cloudtrail: cloudTrailSection,
  xks: (service) =>
    `## XKS proxies (2026-12-01)\n\nAWS has no such service. It manages [the proxies](../kms/xks.md#serve-a-key-to-aws-kms) that external key stores of AWS KMS call.\n\n${operationLists(service)}\n`,
  lockholm: () =>
    '## Lockholm (2026-12-01)\n\nAWS has no such service. It answers [the custody questions of tenants](../audit/custody-report.md#run-the-report-as-a-tenant), and serves [their logs](../audit/audit-log.md).\n',
};

/** The number of operations that AWS has. It has no entry for Lockholm's own services. */
const awsOperations = new Map(botocore.services.map(({ service, operations }) => [service, operations]));

function summaryLines({ name, model, operations: declarations }: ServiceDefinition): readonly string[] {
  const line = (title: string, built: number, service = name) =>
    `| ${title} | ${built} | ${awsOperations.get(service) ?? 0} |`;
  const title = model.metadata.serviceFullName;
  if (name !== 's3') return [line(title, declarations.length)];
  // Form uploads are not an operation of AWS's model.
  const modelled = s3Table.filter((operation) => operation.body !== 'form');
  const control = modelled.filter((operation) => operation.on === 'account').length;
  return [line(title, modelled.length - control), line('AWS S3 Control', control, 's3control')];
}

const toolLine = ({ name, version, ran, test }: TestedTool): string =>
  `| ${name} | ${version} | ${ran} | ${test === undefined ? 'outside the test suite' : `[test](../../${test})`} |`;

/** Returns the Markdown text of the page. */
export function compatibility(): string {
  const kmsFirst = new Set([kmsService, ...services]);
  return `# AWS compatibility

Lockholm implements the parts of AWS that encrypt data and control access to it. Any service or operation that this page does not list returns an error that says so.
Lockholm does not support S3 websites, replication, notifications or ACL grants, nor IAM passwords, MFA or SAML.

| Service | Operations in Lockholm | Operations in AWS |
|---|---|---|
${[...kmsFirst].flatMap(summaryLines).join('\n')}

The AWS counts come from botocore ${botocore.version}. [A separate list](../../tools/release/botocore-gaps.json) names the operations, members and enumeration values
of that version that Lockholm lacks. Lockholm's counts include operations that only report that an unsupported feature is not in use,
such as \`ListMFADevices\`.

## Tested tools

**An old client ignores the endpoint of a profile and \`AWS_ENDPOINT_URL\`, and sends its calls to AWS.** This affects the AWS CLI before 2.13 or 1.29,
and boto3 before 1.28, including the versions in Debian 12. Upgrade them, or set the endpoint with \`--endpoint-url\` or in the code.
A profile that names a private CA in \`ca_bundle\`, as the trial server's does, stops such a client at the TLS handshake, before it sends a request.

If a machine already has another version of a program, the tests may run that version instead.

| Tool | Version | What was tested | How |
|---|---|---|---|
${testedTools.map(toolLine).join('\n')}

${[...kmsFirst].map((service) => sections[service.name]?.(service) ?? plainSection(service)).join('\n')}
${managedPolicySection()}
${conditionKeySection()}`;
}

function kmsSection(): string {
  return `## ${metadata.serviceFullName} (${metadata.apiVersion})

An unsupported parameter returns \`UnsupportedOperationException\`. No parameter is silently ignored.

${operationLists(kmsService)}

### Keys

| Key spec | Key usages and algorithms | Supported |
|---|---|---|
${keySpecLines().join('\n')}

The supported origins are \`AWS_KMS\`, \`EXTERNAL\`, \`AWS_CLOUDHSM\` and \`EXTERNAL_KEY_STORE\`.

### Multi-Region keys

\`ReplicateKey\` creates a replica in any Region that the server serves. The differences from AWS are:

- All Regions share the server's database. A replica lets clients in another Region use the key, but does not
  protect the key from the loss of the server. For that, use [backups](../operations/backup-and-restore.md).
- A replica is usable as soon as \`ReplicateKey\` returns, although the response says \`Creating\` as on AWS.
  \`UpdatePrimaryRegion\` is complete when it returns, so no key is ever \`Updating\`.
- \`ReplicateKey\` and the rotation of a primary key each write one audit log event, which names the related keys as
  resources. AWS also writes events of its own in the other Regions.

### Imported key material

Keys of origin \`EXTERNAL\` accept [imported key material (BYOK)](../kms/importing-key-material.md). AWS refuses \`RSAES_PKCS1_V1_5\` too.

| Wrapping | Supported | Not supported |
|---|---|---|
| algorithms | ${namesIn(Object.entries(wrappingAlgorithms), true)} | ${namesIn(Object.entries(wrappingAlgorithms), false)} |
| key specs | ${namesIn(Object.entries(wrappingKeySpecs), true)} | ${namesIn(Object.entries(wrappingKeySpecs), false)} |

### Attested calls

**[Preview](support-levels.md).** These calls were tested with recorded and generated attestation documents, and not from a real enclave or instance.

\`Decrypt\`, \`DeriveSharedSecret\`, \`GenerateDataKey\`, \`GenerateDataKeyPair\` and \`GenerateRandom\` take a \`Recipient\`: a
signed attestation document of a Nitro enclave or of an instance with NitroTPM. The response then has no plaintext. It has
\`CiphertextForRecipient\`, which only the enclave or instance can decrypt. Policies can test its measurements
(\`kms:RecipientAttestation:ImageSha384\`, \`:PCR1\`, \`:NitroTPMPCR4\`). Documents must chain to AWS's root certificate, or to
one that the setting \`attestation-roots\` names. The recipient's RSA key may have 2048, 3072 or 4096 bits.

### Custom key stores

For key stores of type \`EXTERNAL_KEY_STORE\`, see [External key stores](../kms/xks.md#use-a-key-in-another-key-manager). Stores of type
\`AWS_CLOUDHSM\` need a cluster in the same account and Region. The differences from AWS are:

- On disconnect, the HSMs discard the password of \`kmsuser\` and sign a receipt. To reconnect, have a cluster
  administrator set a new password, and pass it to \`UpdateCustomKeyStore\`. Until then, connecting fails with
  \`INVALID_CREDENTIALS\`. The state stays \`DISCONNECTING\` while no HSM responds.
- \`ConnectCustomKeyStore\` has the additional parameter \`RotatePassword\`. KMS then replaces the password of a
  connected store without an interruption, and returns \`PasswordRotated\` once every HSM has the new one.
- A cluster is DEGRADED if none of its HSMs is active, as when all are locked. You cannot create a store on it. An
  existing store [fails to connect](hsm.md#connection-errors-of-custom-key-stores), and connects automatically once an HSM is active.
- \`CreateKey\` in a store requires two active HSMs in different availability zones, and all members of the cluster
  must be reachable.

### Differences from AWS

- There is no Resource Access Manager, so no key has an \`AWS_RAM\` policy. Share a key through its key policy or a grant.
- A grant takes effect immediately, so grant tokens are accepted but not needed. Only \`RetireGrant\` uses them.
- A principal can have 1,000 grants on one key. A grant for a service, or with the constraint \`SourceArn\`, is stored and listed but allows nothing.
- \`RotateKeyOnDemand\` is complete when it returns, so \`GetKeyRotationStatus\` never shows an
  \`OnDemandRotationStartDate\` and no \`ConflictException\` arises.
- If a key policy names a user or role that does not exist, the JSON error names it in the additional member \`Detail\`.
- A successful import uses up its import token. Reusing the token fails with \`InvalidImportTokenException\`.
- At most four \`GetParametersForImport\` calls per account generate key pairs at a time. Further calls get
  \`ThrottlingException\`, which SDKs retry after a delay.
- Imported material becomes unusable exactly at its \`ValidTo\`. It is erased within seconds or, if the clock is in
  doubt, after an operator confirms the clock.
- The encryption context of a new ciphertext can have 8,150 bytes of keys and values. AWS does not document its limit,
  which is near that.
- Everything is strongly consistent: an acknowledged change is visible to the next call.
- Request rates are not limited by default. If the setting \`request-quotas\` is \`aws\`, AWS's quotas apply to each
  account, Region and kind of request, except for ML-KEM keys, whose quotas AWS does not publish.
- As on AWS, an account may have 100,000 customer managed keys per Region; the setting \`key-quota\` changes this. Keys
  are recounted every 30 seconds, so a destroyed key may count against the quota for that long.
`;
}

function conditionKeySection(): string {
  const lines = conditionKeyGaps.map(
    ({ keys, actions, reason }) => `| ${asCode(keys)} | ${asCode(actions)} | ${reason} |`,
  );
  return `## Condition keys

A test compares the condition keys that a running server supplies with AWS's service authorization reference. The keys
below have no value here. Policies may name them, but **a Deny that requires one of them to match has no effect**.

| Condition keys | Actions | Reason |
|---|---|---|
${lines.join('\n')}

The test does not cover \`s3:BypassGovernanceRetention\`, nor the keys that only users, chained
sessions and services have, such as \`kms:ViaService\`. [The reference](clients.md#values-of-condition-keys) lists the
values that are not confirmed on AWS.
`;
}

function plainSection(service: ServiceDefinition): string {
  const { model, errors } = service;
  return `## ${model.metadata.serviceFullName} (${model.metadata.apiVersion})

An unsupported operation or parameter returns \`${errors.unsupported('').code}\`.

${operationLists(service)}
`;
}

function stsSection(service: ServiceDefinition): string {
  return `${plainSection(service)}
### Differences from AWS

- \`AssumeRoleWithWebIdentity\` refuses a token from the time in its claim \`exp\`. AWS accepts it for five more minutes.
`;
}

function cloudHsmSection(): string {
  return `## ${cloudHsm.metadata.serviceFullName} (${cloudHsm.metadata.apiVersion})

Clients can use AWS JSON or Smithy RPC v2 CBOR. See [CloudHSM clusters](../kms/cloudhsm-clusters.md).

${operationLists(cloudHsmService)}

### Differences from AWS

- HSMs are virtual: each is a process. They are not validated under FIPS 140: \`Mode\` and \`HsmType\` are
  checked, shown and compared as AWS does, and have no other effect. \`ModifyCluster\` refuses \`HsmType\`.
- There is no network to place HSMs in. \`SubnetIds\` are accepted as given. The first stands for zone \`a\` of the Region, the second
  for \`b\`, and so on; \`VpcId\` and \`SecurityGroup\` are fixed placeholders. \`EniIp\` is an address of 127.0.0.0/8, on
  whose port 2223 the HSM really listens; \`IpAddress\` chooses it. \`NetworkType\` \`DUALSTACK\` is refused.
- \`AwsHardwareCertificate\` and \`ManufacturerHardwareCertificate\` are absent, because there is no hardware.
  \`PreCoPassword\` is absent too, because activation creates the first administrator.
- The tag \`lockholm:mode\` in \`CreateCluster\` (\`manual\`, the default, or \`automatic\`) selects manual or automatic unlock.
  After that, the tag is read-only and shows the mode that the HSMs report.
- The tag \`lockholm:client-networks\` of a cluster [takes the place of its security group](../deployment/hosts.md#client-networks).
- The tag \`lockholm:device\` in \`CreateCluster\` keeps the cluster's keys in a [hardware HSM (PKCS#11 token)](../kms/hardware-hsms.md).
- A cluster's tag \`lockholm:secrets-on\` [informs the custody report](../kms/custom-key-stores.md#where-the-secrets-are), and cannot be removed.
- A second HSM can be created only once the cluster is ACTIVE. With manual unlock, it stays CREATE_IN_PROGRESS until an
  administrator approves it. An HSM restored from a backup stays in that state until it is unlocked.
- If the last HSM of an active cluster is locked or halted, it cannot be backed up. \`DeleteHsm\` refuses to delete such an HSM, or an HSM
  whose machine is lost. Use \`lockholm hsm mark-lost\` in both cases.
  It also refuses to delete any other HSM that cannot be backed up, unless a remaining HSM is known to have every KMS key.
- A cluster that loses its only HSM before activation returns to UNINITIALIZED.
- There is no Resource Access Manager, so \`Shared\` lists the backups that \`PutResourcePolicy\` shared. A policy can have only
  the actions \`cloudhsm:CreateCluster\` and \`cloudhsm:DescribeBackups\`. A backup of a cluster that uses a hardware HSM cannot be shared.
- \`CreateCluster\` and \`CopyBackupToRegion\` also need \`cloudhsm:TagResource\` if the new resource has tags.
- A copy in another Region is a second file on the same machines. An account can have 100 copies.
- Deleted clusters and destroyed backups are listed only if a filter names their ids or states. An active cluster's destroyed backups are listed for 30 days, or for as long as a copy may exist.
- Limits: 4 clusters and 6 HSMs in an account and Region, refused with \`CloudHsmInvalidRequestException\`.
`;
}

function taggingSection(): string {
  const types = services.flatMap(({ resources }) => resources).filter(({ tags }) => tags !== 'none');
  return `## ${tagging.serviceFullName} (${tagging.apiVersion})

\`GetResources\`, \`GetTagKeys\`, \`GetTagValues\`, \`TagResources\` and \`UntagResources\` work on ${types.map(({ type }) => `\`${type}\``).join(', ')}, over AWS JSON
or Smithy RPC v2 CBOR. To tag a resource the caller also needs permission to tag it in the resource's own service.

- \`GetResources\` leaves out resources that have lost their last tag, which AWS lists for a while.
- There are no tag policies: with \`IncludeComplianceDetails\` every resource is compliant.
`;
}

function cloudTrailSection(): string {
  return `## AWS CloudTrail (2013-11-01)

\`LookupEvents\` reads [the account's log](../audit/audit-log.md). \`DescribeTrails\`, \`ListTrails\` and \`ListPublicKeys\` return empty lists, because
trails cannot be created. \`GetTrail\`, \`GetTrailStatus\`, \`GetEventSelectors\` and \`GetInsightSelectors\` return \`TrailNotFoundException\`,
and \`ListTags\` returns \`ResourceNotFoundException\`. There are no Insights events.

- Events are available immediately, and for the audit log's retention period instead of 90 days.
- They are in the order in which calls finished. A page can be empty and still have a \`NextToken\`.
- An account may run eight lookups at a time. AWS allows two per second.
`;
}

const s3Table = s3Operations.filter((operation) => !refusedSettings.includes(operation));

/** Returns a row for each group of headers and parameters that the same operations support. */
function s3Lines(): readonly string[] {
  const inputsOf = ({ headers = {}, query = [] }: S3Operation) => [
    ...Object.entries(headers).map(([header, values]) =>
      values === 'any'
        ? `\`${header}${header.endsWith('-') ? '*' : ''}\``
        : `\`${header}\`: ${values.join(', ')}`,
    ),
    ...query.map((parameter) => `\`?${parameter}\``),
  ];
  const operationsWith = (input: string) =>
    s3Table.flatMap((operation) => (inputsOf(operation).includes(input) ? [operation.name] : [])).join(', ');
  return [...Map.groupBy(new Set(s3Table.flatMap(inputsOf)), operationsWith)].map(
    ([names, inputs]) => `| ${inputs.join('; ')} | ${names} |`,
  );
}

function s3Section(): string {
  return `## Amazon Simple Storage Service (2006-03-01)

The operations below work in path style and, under \`localhost\` and the names of \`s3-domain\`, in virtual-host style. Everything else returns \`NotImplemented\` (501): other operations
(such as \`RestoreObject\`), and every query parameter, condition and \`x-amz-\`
header that is not in this table, unless it changes nothing. For usage, see [S3 encryption](../storage/s3-encryption.md).

- **Supported:** ${s3Table
    .map(({ name }) => name)
    .sort()
    .join(', ')}.

| Conditions, headers and \`?parameters\` | Operations that support them |
|---|---|
${s3Lines().join('\n')}

Every operation understands \`x-amz-date\`, \`x-amz-content-sha256\`, \`x-amz-expected-bucket-owner\`, \`x-amz-user-agent\` and
\`x-amz-request-payer: requester\`. Requests use Signature Version 4, in the header or the query string. Bodies of PutObject may be
signed by their SHA-256, unsigned (\`UNSIGNED-PAYLOAD\`), or in chunks
(\`STREAMING-UNSIGNED-PAYLOAD-TRAILER\`, \`STREAMING-AWS4-HMAC-SHA256-PAYLOAD\`, \`STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER\`).

### Differences from AWS

- A bucket policy can name every S3 action of AWS, and Lockholm's own. Any other action, or a wildcard that matches none, is refused with \`MalformedPolicy\`. So is a Deny with an action that applies to none of its resources, such as \`s3:DeleteObject\` on the bucket's ARN. Unlike AWS, Lockholm accepts such an Allow. As on AWS, identity-based policies and key policies accept unknown actions.
- As on AWS, \`PutBucketPolicy\` refuses a Deny with an unknown condition key of S3 or of another service, or with a key that one of its actions lacks, such as \`s3:prefix\` for \`s3:GetObject\`. A wildcard needs only one action with the key. An Allow is refused only if such a condition would always hold, as with \`StringNotEquals\`.
- Unlike AWS, it also refuses these typing errors where they widen access: an \`aws:\` key or a policy variable that nearly matches a known key, a network or a misspelt boolean under a \`String\` operator, and a value of an \`Arn\` operator that is not an ARN. Other mistakes are saved, such as a wrong tag key, an empty list of values, or a variable without \`"Version": "2012-10-17"\`. The condition keys of identity-based policies and key policies are not checked.
- These checks of conditions skip a statement that the bucket's policy already has, an init file that the server has applied before, and the Denies that \`lockholm backup retrieve\` carries over.
- RekeyObjects is Lockholm's own operation, which is used by [\`lockholm key rekey\`](../storage/re-encrypting-a-bucket.md).
- UnwrapDataKey is Lockholm's own operation, which only [\`lockholm backup retrieve\`](backup.md#restoring-individual-objects) can use. That command also sends the element \`LockholmSettings\` in CreateBucket.
- Settings that only concern AWS's bill or speed are validated, stored and returned, and **have no effect**: lifecycle transitions,
  Intelligent-Tiering, metrics, analytics and acceleration. No object changes its storage class, and no metric or export is written.
  The expiry in a rule with transitions works. A bucket's configurations of one kind can have 128 KiB in all.
- Replication, access logging, notifications, websites, inventories and Requester Pays are not supported, because accepting their settings would suggest protection or data that does not exist. Their
  operations are refused (\`PutBucketLogging\` and so on). A request that only switches one off succeeds, except for inventories.
- Annotations, metadata tables and a default storage class cannot be set. Reading them reports that none is set.
- \`CreateBucket\` needs no \`LocationConstraint\` outside us-east-1, and then creates the bucket in the Region of the request. AWS refuses such a request.
- A request may be signed for one of the placeholder Regions ${asCode(PLACEHOLDER_REGIONS)}. It then runs in the Region of its bucket,
  which is also the value of \`aws:RequestedRegion\`. Without an existing bucket, it runs in the first Region of the setting \`regions\`, or else in us-east-1.
- A deletion with a version ID and the empty ETag (\`If-Match: ""\`) succeeds only if that version is a delete marker. This Lockholm extension
  removes a marker with the ID \`null\` without the risk of deleting an object that has just replaced it.
- With S3 Bucket Keys, the encryption context has the ARN of the bucket, as on AWS; each object still calls KMS.
- SSE-KMS works over plain HTTP. SSE-C does too, but only if the setting \`s3-customer-keys\` is \`http\`.
- An object's headers and metadata are stored encrypted.
- In the query of a presigned URL, the checksum of an empty body is ignored, because SDKs add it by themselves. Any other checksum must match the body.
- Checksums \`SHA512\`, \`MD5\`, \`XXHASH64\`, \`XXHASH3\` and \`XXHASH128\` are refused.
- With a presigned URL, every \`x-amz-\` header that is sent must be signed, except \`x-amz-content-sha256: UNSIGNED-PAYLOAD\`.
- Signature Version 2 works in forms and in URLs of objects, but not in headers ([why](clients.md#signature-version-2)).
- An empty page of \`ListParts\` has no \`NextPartNumberMarker\`. This is deliberate: AWS's recorded response has 0, with which the JavaScript SDK's \`paginateListParts\` never ends.
- A write with both \`If-Match\` and \`If-None-Match: *\` gets 400 \`InvalidArgument\`. AWS's recorded response is 501 \`NotImplemented\`.
- \`DeleteObject\` evaluates \`x-amz-if-match-size\` and \`x-amz-if-match-last-modified-time\`. AWS's recorded response for a general purpose bucket is 501 \`NotImplemented\`.
- An unsigned \`ListBuckets\` gets status 405 with a JSON body, which is not an S3 error.
- If a truncated page of \`ListMultipartUploads\` ends with a common prefix, that prefix is its \`NextKeyMarker\`. AWS leaves the marker empty.
- \`x-amz-confirm-remove-self-bucket-access\` has no effect: the root user of the bucket's account can always replace the bucket policy.
- [The results of Ceph's s3-tests](../internals/evidence.md#cephs-s3-tests) list the cases in which AWS's behaviour is not known.
- Storage classes that need no restore are stored and returned as labels. All objects are stored in the same way.
- \`public-read\` is accepted, and not stored, for an object that the bucket policy already makes public.
- Access control lists can grant access only to the bucket's owner. If ownership controls enable them
  (\`BucketOwnerPreferred\`, \`ObjectWriter\`), other ACLs are refused, and so are uploads that the bucket's account would
  not own. Use bucket policies instead.
- S3 Control supports only the tags of buckets and account-level Block Public Access. Access points, Access Grants instances, batch jobs and Storage Lens resources cannot be created, so their lists are empty.
`;
}

if (import.meta.main) writeFileSync(FILE, compatibility());
