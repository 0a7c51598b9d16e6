/** The callers and resources of the table of condition keys, and the policies in which it puts its Deny. */
import { generateKeyPairSync, hash } from 'node:crypto';
import aws4 from 'aws4';
import type { S3Options, S3Reply } from '../../../s3/s3-raw.ts';
import { element, policyOf, succeeded } from '../../../support/any-service.ts';
import { allowUnencrypted, ebsClient } from '../../../support/ebs.ts';
import { requestMetadata, xksCaller } from '../../../support/xks.ts';
import {
  ALLOW_ALL,
  BOTH_ACCOUNTS,
  call,
  createKey,
  createPolicy,
  createRole,
  createUser,
  exchange,
  hypervisor,
  IAM,
  json,
  OTHER_ACCOUNT,
  otherRoot,
  providerArn,
  run,
  s3,
  sendUnsigned,
  server,
  signedBy,
  TRUST,
} from './site.ts';

/** Stores a Deny statement for each condition, and sends a request that no other statement denies. */
export type Probe = (conditions: readonly object[]) => Promise<Pick<S3Reply, 'status' | 'text'>>;
type Store = (denies: readonly object[]) => Promise<unknown>;

/** The Deny applies only to `Action`, so that another check of the same request cannot supply the value. */
const probe =
  (store: Store, Action: string, send: () => ReturnType<Probe>): Probe =>
  async (conditions) => {
    await store(conditions.map((Condition) => ({ Effect: 'Deny', Action, Condition })));
    return send();
  };

/** Returns two tags. The table tests the second, and has the first one's value as its near miss. */
export const tags = (value: string, [key, member] = ['Key', 'Value']) => [
  { [key]: 'first', [member]: 'other' },
  { [key]: 'Team', [member]: value },
];
export const kmsTags = (value: string) => tags(value, ['TagKey', 'TagValue']);

// Callers

export const boundaryArn = await createPolicy('boundary');
export const ana = await createUser('ana', { Path: '/staff/', Tags: tags('of-user') });
const guest = await createUser('guest', {}, otherRoot);
export const role = await createRole('worker', { Path: '/jobs/', Tags: tags('of-role') });
await createUser('managed', { Tags: tags('stored'), PermissionsBoundary: boundaryArn });
await run('iam:CreateInstanceProfile', { InstanceProfileName: 'profile', Tags: tags('of-profile') });

const inline = (denies: readonly object[]) => ({
  PolicyName: 'main',
  PolicyDocument: policyOf(ALLOW_ALL, ...denies.map((deny) => ({ ...deny, Resource: '*' }))),
});
const inUser: Store = (denies) => run('iam:PutUserPolicy', { UserName: 'ana', ...inline(denies) });
const inGuest: Store = (denies) =>
  run('iam:PutUserPolicy', { UserName: 'guest', ...inline(denies) }, otherRoot);
const inRole: Store = (denies) => run('iam:PutRolePolicy', { RoleName: 'worker', ...inline(denies) });

const assume = (more: object, caller = ana.key) =>
  run('sts:AssumeRole', { RoleArn: role.arn, RoleSessionName: 'night', ...more }, caller);
const assumed = await assume({
  DurationSeconds: 900,
  SourceIdentity: 'ana@example.com',
  Tags: tags('of-session'),
  TransitiveTagKeys: ['Team'],
});
/** The time at which the session `assumed` was issued, in milliseconds since the epoch. */
export const issued = Date.parse(element(assumed, 'Expiration')) - 900_000;
const federated = await run(
  'sts:GetFederationToken',
  { Name: 'visitor', Policy: policyOf(ALLOW_ALL) },
  ana.key,
);
const ofToken = succeeded(await exchange(role.arn, { amr: ['password', 'otp'] }));

const callers = {
  user: [inUser, ana.key],
  guest: [inGuest, guest.key],
  federated: [inUser, signedBy(federated)],
  session: [inRole, signedBy(assumed)],
  chained: [inRole, signedBy(await assume({}, signedBy(assumed)))],
  webIdentity: [inRole, signedBy(ofToken)],
} as const;

interface Variant extends S3Options {
  /** The default is `user`. */
  readonly by?: keyof typeof callers;
  /** The action to deny, if it is not the operation's own. */
  readonly action?: string;
}

/** Calls an operation of a JSON or query service. */
export function api(operation: string, input: object = {}, variant: Variant = {}): Probe {
  const { by = 'user', action = operation, ...options } = variant;
  const [store, signer] = callers[by];
  return probe(store, action, () => call(operation, input, { ...signer, ...options }));
}

/** Sends an S3 request, such as `GET /bucket/key`. */
export function rest(action: string, request: string, { by = 'user', ...options }: Variant = {}): Probe {
  const [store, signer] = callers[by];
  const [method = '', path = ''] = request.split(' ');
  return probe(store, action, () => s3(method, path, { ...signer, ...options }));
}

// STS

export const trusting = await createRole('trusting', { Tags: tags('stored') });
const inTrust: Store = (denies) =>
  run('iam:UpdateAssumeRolePolicy', {
    RoleName: 'trusting',
    PolicyDocument: policyOf(
      ...TRUST,
      ...denies.map((deny) => ({ ...deny, Principal: { Federated: providerArn } })),
    ),
  });

export const exchanging = (claims: Record<string, unknown>): Probe =>
  probe(inTrust, 'sts:AssumeRoleWithWebIdentity', () => exchange(trusting.arn, claims));

// KMS

const keyPolicy = (...more: readonly object[]) =>
  policyOf({ ...ALLOW_ALL, Principal: { ...BOTH_ACCOUNTS, Service: 'xks.amazonaws.com' } }, ...more);
/** The main key. It has two aliases, and both accounts may use it. */
export const KeyId = await createKey({ Policy: keyPolicy(), Tags: kmsTags('stored') });
for (const AliasName of ['alias/first', 'alias/second'])
  await run('kms:CreateAlias', { AliasName, TargetKeyId: KeyId });
export const hmacKey = await createKey({
  KeySpec: 'HMAC_256',
  KeyUsage: 'GENERATE_VERIFY_MAC',
  MultiRegion: true,
});
export const replicaKey: string = (
  await json('kms:ReplicateKey', { KeyId: hmacKey, ReplicaRegion: 'eu-west-1' })
).ReplicaKeyMetadata.Arn;
export const otherKey = await createKey();
/** The table schedules the deletion of this key. */
export const doomedKey = await createKey();
export const context = { first: 'other', Team: 'source' };
const { CiphertextBlob } = await json('kms:Encrypt', {
  KeyId,
  Plaintext: 'eA==',
  EncryptionContext: context,
});

export const grantId: string = (
  await json('kms:CreateGrant', {
    KeyId,
    GranteePrincipal: role.arn,
    RetiringPrincipal: `${IAM}:user/staff/ana`,
    Operations: ['Decrypt'],
    Constraints: { EncryptionContextEquals: context },
  })
).GrantId;

export function reEncrypting(action: string, DestinationKeyId: string): Probe {
  const destination = {
    DestinationKeyId,
    DestinationEncryptionContext: { Team: 'destination' },
    DestinationEncryptionAlgorithm: 'RSAES_OAEP_SHA_1',
  };
  return api(
    'kms:ReEncrypt',
    { CiphertextBlob, SourceEncryptionContext: context, ...destination },
    { action },
  );
}

/** The key for the callers that have no identity policies. Their Deny is in its policy. */
export const serviceKey = await createKey({ Policy: keyPolicy(), Tags: kmsTags('stored') });
const inKeyPolicy: Store = (denies) =>
  run('kms:PutKeyPolicy', {
    KeyId: serviceKey,
    Policy: keyPolicy(...denies.map((deny) => ({ ...deny, Principal: '*', Resource: '*' }))),
  });

export const asRoot = probe(inKeyPolicy, 'kms:DescribeKey', () =>
  call('kms:DescribeKey', { KeyId: serviceKey }),
);

const { publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
/** Returns a `Recipient` whose registers 0 and 4 are filled with the bytes 0xa0 and 0xa4. */
export function recipient(platform: 'pcrs' | 'nitrotpm_pcrs') {
  const registers = { 0: Buffer.alloc(48, 0xa0), 4: Buffer.alloc(48, 0xa4) };
  const document = hypervisor.document({ publicKey, registers, platform });
  return { KeyEncryptionAlgorithm: 'RSAES_OAEP_SHA_256', AttestationDocument: document.toString('base64') };
}

// The proxy for an external key store

const { Proxy: proxy } = await json('xks:CreateProxy', { Name: 'aws' });
await run('xks:PutExternalKey', { Name: 'aws', KeyName: 'external', KeyId: serviceKey });
const { UriPath, ...credential } = await json('xks:CreateProxyCredential', { Name: 'aws' });
export const proxyArn: string = proxy.Arn;
const callProxy = xksCaller(proxy.UriEndpoint, {
  XksProxyUriPath: UriPath,
  XksProxyAuthenticationCredential: credential,
});

export const throughProxy = (metadata: object): Probe =>
  probe(inKeyPolicy, 'kms:Encrypt', async () => {
    const input = { plaintext: 'eA==', requestMetadata: { ...requestMetadata, ...metadata } };
    const answer = await callProxy('/keys/external/encrypt', input);
    return { status: answer.status, text: JSON.stringify(answer) };
  });

// S3

succeeded(await s3('PUT', '/values', { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } }));
const putObject = async (team: string) => {
  const { headers } = await s3('PUT', '/values/object', {
    headers: { 'x-amz-tagging': `first=other&Team=${team}` },
  });
  return String(headers['x-amz-version-id']);
};
export const [olderVersion, newerVersion] = [await putObject('older'), await putObject('newer')];

async function putBucketPolicy(bucket: string, Principal: unknown, ...more: readonly object[]) {
  const common = { Principal, Resource: `arn:aws:s3:::${bucket}/*` };
  const statements = [{ Effect: 'Allow', Action: 's3:GetObject' }, ...more];
  const body = policyOf(...statements.map((each) => ({ ...each, ...common })));
  succeeded(await s3('PUT', `/${bucket}?policy`, { body }));
}
await putBucketPolicy('values', BOTH_ACCOUNTS);
succeeded(await s3('PUT', '/public'));
succeeded(await s3('PUT', '/public/object'));
succeeded(await s3('DELETE', '/public?publicAccessBlock'));

export const anonymously = probe(
  (denies) => putBucketPolicy('public', '*', ...denies),
  's3:GetObject',
  () => sendUnsigned('GET', '/public/object'),
);

export const presigned = probe(inUser, 's3:GetObject', () => {
  const request = {
    service: 's3',
    host: new URL(server.endpoint).host,
    path: '/values/object',
    signQuery: true,
  };
  return sendUnsigned('GET', aws4.sign(request, ana.key.credentials).path ?? '');
});

export const underKey = {
  headers: {
    'x-amz-server-side-encryption': 'aws:kms',
    'x-amz-server-side-encryption-aws-kms-key-id': 'alias/second',
  },
};

const unblocked = '<BlockedEncryptionTypes><EncryptionType>NONE</EncryptionType></BlockedEncryptionTypes>';
const body = `<ServerSideEncryptionConfiguration><Rule>${unblocked}</Rule></ServerSideEncryptionConfiguration>`;
succeeded(
  await s3('PUT', '/values?encryption', { body, headers: { 'Content-MD5': hash('md5', body, 'base64') } }),
);
export const customerKeyHeaders = {
  'x-amz-server-side-encryption-customer-algorithm': 'AES256',
  'x-amz-server-side-encryption-customer-key': Buffer.alloc(32).toString('base64'),
  'x-amz-server-side-encryption-customer-key-md5': hash('md5', Buffer.alloc(32), 'base64'),
};

// EC2 and EBS

export const specified = (ResourceType: string, value: string) => ({
  TagSpecifications: [{ ResourceType, Tags: tags(value) }],
});
async function createVolume(input: object): Promise<string> {
  return element(await run('ec2:CreateVolume', { AvailabilityZone: 'us-east-1b', ...input }), 'volumeId');
}
await allowUnencrypted(call);
export const parentVolume = await createVolume({ Size: 2 });
const snapshot = await run('ec2:CreateSnapshot', {
  VolumeId: parentVolume,
  ...specified('snapshot', 'of-snapshot'),
});
export const SnapshotId = element(snapshot, 'snapshotId');
export const snapshotTime = Date.parse(element(snapshot, 'startTime'));
/** The main volume, which is restored from the snapshot. */
export const VolumeId = await createVolume({
  SnapshotId,
  Size: 8,
  VolumeType: 'gp3',
  Iops: 3100,
  Throughput: 130,
  ...specified('volume', 'of-volume'),
});
export const encryptedVolume = await createVolume({ Size: 1, Encrypted: true, KmsKeyId: serviceKey });

await run('ec2:ModifySnapshotAttribute', {
  SnapshotId,
  CreateVolumePermission: { Add: [{ UserId: OTHER_ACCOUNT }] },
});
export const attachment = { VolumeId: encryptedVolume, InstanceId: 'i-00000001', Device: '/dev/sdf' };

async function attachAndDetach(caller: S3Options): Promise<S3Reply> {
  const reply = await call('ec2:AttachVolume', attachment, caller);
  if (reply.status === 200) await run('ec2:DetachVolume', { ...attachment, Force: true });
  return reply;
}

/** EC2 decrypts the key of a volume as a service principal when the volume is attached. */
export const asEc2 = probe(inKeyPolicy, 'kms:Decrypt', () => attachAndDetach({}));
/** EC2 first creates a grant for itself, on behalf of the caller. */
export const grantingToEc2 = probe(inUser, 'kms:CreateGrant', () => attachAndDetach(ana.key));

export const startingSnapshot = (input: Readonly<Record<string, unknown>>): Probe =>
  probe(inUser, 'ebs:StartSnapshot', () => ebsClient(s3, ana.key).send('StartSnapshot', input));

// CloudHSM

export const cluster = { HsmType: 'hsm1.medium', SubnetIds: ['subnet-0a1b2c3d'] };
export const { ClusterId } = (await json('cloudhsm:CreateCluster', { ...cluster, TagList: tags('stored') }))
  .Cluster;
