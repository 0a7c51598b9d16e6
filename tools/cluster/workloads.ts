/**
 * The load of the checker. Each round makes a new register, and only moves it forward. It ends at its first
 * failure, so a call that takes effect late cannot undo an acknowledged one.
 */
import { randomUUID } from 'node:crypto';
import type { Client, Credentials } from './client.ts';

/** Something whose versions are numbered from 1. Version 0 means that it does not exist. */
export interface Register {
  readonly name: string;
  readonly read: (client: Client) => Promise<number>;
  /** The newest version that was acknowledged or read. */
  known: number;
  /** The newest version that was sent. */
  sent: number;
}

export interface Reply {
  readonly $metadata: { readonly requestId?: string };
}

/** Both methods choose a node, and reject if the call fails. */
export interface Round {
  call<T extends Reply>(operation: string, send: (client: Client) => Promise<T>): Promise<T>;
  /** Starts to check a register that an acknowledged call has created. */
  track(name: string, read: Register['read']): Register;
  /** Writes the next version, and reads it at once from another node, which has just read the old one. */
  advance(register: Register, operation: string, send: (client: Client) => Promise<Reply>): Promise<void>;
}

export type Workload = (round: Round) => Promise<void>;

interface User {
  readonly UserName: string;
  readonly arn: string;
  readonly credentials: Credentials;
}

const Plaintext = Buffer.from('attack at dawn');

/** Resolves with 1 if the call succeeds, or with the version that its error stands for. */
const versionOf = (call: Promise<unknown>, errors: Readonly<Record<string, number>>): Promise<number> =>
  call.then(
    () => 1,
    (error: Error) => errors[error.name] ?? Promise.reject(error),
  );

/** Creates what the rounds share, and returns them. */
export async function prepareWorkloads(first: Client): Promise<readonly Workload[]> {
  const Bucket = `drill-${randomUUID()}`;
  await first.s3.createBucket({ Bucket });
  const KeyId = (await first.kms.createKey({ Description: 'drill' })).KeyMetadata?.Arn;
  /** A user whose round has failed is not used again. */
  const idleUsers: User[] = [];

  const ciphertext: Workload = async ({ call, track }) => {
    const KeyId = (await call('CreateKey', ({ kms }) => kms.createKey({}))).KeyMetadata?.KeyId;
    const { CiphertextBlob } = await call('Encrypt', ({ kms }) => kms.encrypt({ KeyId, Plaintext }));
    const decrypt = async ({ kms }: Client) => {
      const found = (await kms.decrypt({ CiphertextBlob })).Plaintext;
      if (!Plaintext.equals(found ?? Buffer.of())) throw new RangeError('another plaintext');
    };
    const gone = {
      RangeError: 0,
      InvalidCiphertextException: 0,
      NotFoundException: 0,
      AccessDeniedException: 0,
    };
    track(`the ciphertext of key ${KeyId}`, (client) => versionOf(decrypt(client), gone));
  };

  const disabledKey: Workload = async ({ call, track, advance }) => {
    const KeyId = (await call('CreateKey', ({ kms }) => kms.createKey({}))).KeyMetadata?.KeyId;
    const key = track(`key ${KeyId} (2: disabled)`, ({ kms }) =>
      versionOf(kms.encrypt({ KeyId, Plaintext }), { NotFoundException: 0, DisabledException: 2 }),
    );
    await advance(key, 'DisableKey', ({ kms }) => kms.disableKey({ KeyId }));
  };

  const object: Workload = async ({ call, track, advance }) => {
    const Key = randomUUID();
    const put = (version: number) => (client: Client) =>
      client.s3.putObject({ Bucket, Key, Body: `${version}` });
    await call('PutObject', put(1));
    const stored = track(`object ${Key}`, ({ s3 }) =>
      s3.getObject({ Bucket, Key }).then(
        async ({ Body }) => Number(await Body?.transformToString()),
        (error: Error) => (error.name === 'NoSuchKey' ? 0 : Promise.reject(error)),
      ),
    );
    for (const version of [2, 3]) await advance(stored, 'PutObject', put(version));
  };

  /** `give` allows the user to encrypt with one context, and returns the call that revokes that. */
  const right =
    (
      operation: string,
      give: (round: Round, user: User, id: string) => Promise<(client: Client) => Promise<Reply>>,
    ): Workload =>
    async (round) => {
      const user = idleUsers.pop() ?? (await createUser(round));
      const id = randomUUID();
      const revoke = await give(round, user, id);
      const input = { KeyId, Plaintext, EncryptionContext: { id } };
      const given = round.track(`right ${id} (2: revoked by ${operation})`, (client) =>
        versionOf(client.kmsAs(user.credentials).encrypt(input), {
          UnrecognizedClientException: 0,
          AccessDeniedException: 2,
        }),
      );
      await round.advance(given, operation, revoke);
      idleUsers.push(user);
    };

  const grant = right('RevokeGrant', async ({ call }, { arn }, id) => {
    const Constraints = { EncryptionContextEquals: { id } };
    const { GrantId } = await call('CreateGrant', ({ kms }) =>
      kms.createGrant({ KeyId, Name: id, GranteePrincipal: arn, Operations: ['Encrypt'], Constraints }),
    );
    return ({ kms }) => kms.revokeGrant({ KeyId, GrantId });
  });

  const policy = right('DeleteUserPolicy', async ({ call }, { UserName }, id) => {
    const Condition = { StringEquals: { 'kms:EncryptionContext:id': id } };
    const Statement = [{ Effect: 'Allow', Action: 'kms:Encrypt', Resource: KeyId, Condition }];
    const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
    await call('PutUserPolicy', (client) =>
      client.iam('PutUserPolicy', { UserName, PolicyName: id, PolicyDocument }),
    );
    return (client) => client.iam('DeleteUserPolicy', { UserName, PolicyName: id });
  });

  return [ciphertext, disabledKey, object, grant, policy];
}

async function createUser({ call }: Round): Promise<User> {
  const UserName = randomUUID();
  const user = await call('CreateUser', (client) => client.iam('CreateUser', { UserName }));
  const { element } = await call('CreateAccessKey', (client) => client.iam('CreateAccessKey', { UserName }));
  const credentials = { accessKeyId: element('AccessKeyId'), secretAccessKey: element('SecretAccessKey') };
  return { UserName, arn: user.element('Arn'), credentials };
}
