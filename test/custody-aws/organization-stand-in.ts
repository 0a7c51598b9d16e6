/** A server that answers AWS's SDK as an organization would. Its accounts have only keys and snapshots. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { calls } from '../../src/custody-aws/collect/calls.ts';
import { REGION } from './support.ts';

export interface StandInAccount {
  readonly id: string;
  readonly state?: string;
  readonly refusesRole?: boolean;
  /** The statements of its keys' policy. */
  readonly statements?: readonly object[];
  /** The metadata of its keys, by their id. */
  readonly keys?: Readonly<Record<string, object>>;
  /** For each snapshot, the id of its key. */
  readonly snapshots?: readonly string[];
  /** The time of the backup of a cluster that is gone, in seconds since 1970. */
  readonly hsmBackupAt?: number;
}

export interface OrganizationStandIn extends AsyncDisposable {
  /** The environment of a caller in the first account, which is the management account. */
  readonly env: Readonly<Record<string, string>>;
  /** The number of requests for each operation. */
  readonly counts: ReadonlyMap<string, number>;
}

export const ORGANIZATION = 'o-standin000';

type Reply = readonly [status: number, body: string];
type Input = Readonly<Record<string, string | undefined>>;

const listNames = Object.values(calls).flatMap(({ keep }) =>
  Object.entries(keep).flatMap(([name, fields]) => (Array.isArray(fields) ? name : [])),
);
const emptyLists = Object.fromEntries(listNames.map((name) => [name, []]));
const json = (body: object, status = 200): Reply => [status, JSON.stringify(body)];
const tags = (members: Readonly<Record<string, string>>): string =>
  Object.entries(members)
    .map(([name, content]) => `<${name}>${content}</${name}>`)
    .join('');
const xml = (members: Readonly<Record<string, string>>): Reply => [200, tags({ Response: tags(members) })];
const keyArnIn = ({ id }: StandInAccount, key: string) => `arn:aws:kms:${REGION}:${id}:key/${key}`;

function answerSts(accounts: readonly StandInAccount[], { id }: StandInAccount, { RoleArn }: Input): Reply {
  if (RoleArn === undefined)
    return xml({ GetCallerIdentityResult: tags({ Account: id, Arn: `arn:aws:iam::${id}:user/auditor` }) });
  const target = accounts.find((each) => RoleArn === `arn:aws:iam::${each.id}:role/audit`);
  if (!target || target.refusesRole)
    return [403, tags({ ErrorResponse: tags({ Error: tags({ Code: 'AccessDenied', Message: 'No' }) }) })];
  const session = { AccessKeyId: target.id, SecretAccessKey: 's', SessionToken: 't' };
  return xml({
    AssumeRoleResult: tags({ Credentials: tags({ ...session, Expiration: '2999-01-01T00:00:00Z' }) }),
  });
}

function answerEc2(account: StandInAccount, { Action, MaxResults, NextToken = '0' }: Input): Reply {
  if (Action !== 'DescribeSnapshots')
    return xml({
      regionInfo: tags({ item: tags({ regionName: REGION }) }),
      volumeSet: '',
      createVolumePermission: '',
    });
  const { id, snapshots = [] } = account;
  const start = Number(NextToken);
  const end = start + Number(MaxResults);
  const items = snapshots.slice(start, end).map((key, n) =>
    tags({
      item: tags({
        snapshotId: `snap-${id}-${start + n}`,
        encrypted: 'true',
        kmsKeyId: keyArnIn(account, key),
      }),
    }),
  );
  return xml({ snapshotSet: items.join(''), ...(end < snapshots.length && { nextToken: String(end) }) });
}

/** Lists one account on each page, after an empty first page, which AWS may also send. */
function listAccounts(
  accounts: readonly StandInAccount[],
  caller: StandInAccount,
  { NextToken }: Input,
): Reply {
  if (caller !== accounts[0]) return json({ __type: 'AccessDeniedException' }, 400);
  const next = Number(NextToken ?? -1) + 1;
  const account = accounts[next - 1];
  const Arn = `arn:aws:organizations::${caller.id}:account/${ORGANIZATION}/${account?.id}`;
  return json({
    Accounts: account ? [{ Id: account.id, Arn, State: account.state ?? 'ACTIVE' }] : [],
    ...(next < accounts.length && { NextToken: String(next) }),
  });
}

/** One object answers all calls in JSON, because a client ignores the members that it does not expect. */
function answerInJson(account: StandInAccount, { KeyId = '' }: Input): Reply {
  const { keys = {}, statements = [], hsmBackupAt } = account;
  return json({
    ...emptyLists,
    Keys: Object.keys(keys).map((key) => ({ KeyArn: keyArnIn(account, key) })),
    KeyMetadata: {
      KeyManager: 'CUSTOMER',
      KeyState: 'Enabled',
      Origin: 'AWS_KMS',
      ...keys[KeyId.split('/')[1] ?? ''],
    },
    Policy: JSON.stringify({ Statement: statements }),
    Backups: hsmBackupAt
      ? [{ BackupId: 'backup-1', ClusterId: 'cluster-central', CreateTimestamp: hsmBackupAt }]
      : [],
  });
}

function answer(
  accounts: readonly StandInAccount[],
  caller: StandInAccount,
  service: string,
  input: Input,
): Reply {
  if (service === 'sts') return answerSts(accounts, caller, input);
  if (service === 'organizations') return listAccounts(accounts, caller, input);
  if (service === 'ec2') return answerEc2(caller, input);
  if (service === 's3') return xml({ Buckets: '' });
  if (input.Action === undefined) return answerInJson(caller, input);
  return xml({ [`${input.Action}Result`]: listNames.map((name) => `<${name}/>`).join('') });
}

/** Each account has the role `audit`. An access key's id is the id of its account. */
export async function startOrganization(accounts: readonly StandInAccount[]): Promise<OrganizationStandIn> {
  const counts = new Map<string, number>();
  const server = createServer(async (request, response) => {
    const [, id, service = ''] =
      /Credential=(\d+)\/\d+\/[^/]+\/([^/]+)/.exec(request.headers.authorization ?? '') ?? [];
    const body = await text(request);
    const input: Input = body.startsWith('{')
      ? JSON.parse(body)
      : Object.fromEntries(new URLSearchParams(body));
    const operation = input.Action ?? String(request.headers['x-amz-target'] ?? service);
    counts.set(operation, (counts.get(operation) ?? 0) + 1);
    const caller = accounts.find((each) => each.id === id);
    const [status, content] = caller ? answer(accounts, caller, service, input) : json({}, 403);
    response.writeHead(status, { 'x-amzn-requestid': '1' }).end(content);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    counts,
    env: {
      AWS_ENDPOINT_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
      AWS_REGION: REGION,
      AWS_ACCESS_KEY_ID: accounts[0]?.id ?? '',
      AWS_SECRET_ACCESS_KEY: 's',
    },
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}
