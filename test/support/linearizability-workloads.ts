/**
 * Workloads for linearizability.ts. Each function prepares its resource through one node, and specifies its
 * calls.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import type { S3Call, S3Options, S3Reply } from '../s3/s3-raw.ts';
import { pick, type Step, type Workload } from './linearizability.ts';

const OK = 'ok';
const outcome = ({ status, code }: S3Reply): string => (status < 300 ? OK : (code ?? String(status)));
const content = (reply: S3Reply): string => (reply.status === 200 ? reply.text : outcome(reply));
const elements = ({ text }: S3Reply, name: string): string[] =>
  text
    .split(`<${name}>`)
    .slice(1)
    .map((rest) => rest.slice(0, rest.indexOf('<')));

/** A step whose reply is the body for a GET, and otherwise only success or the error code. */
const s3Step = <State>(
  method: string,
  path: string,
  options: S3Options,
  model: Step<State, S3Call>['model'],
): Step<State, S3Call> => ({
  name: `${method} ${path} ${JSON.stringify(options)}`,
  run: (s3) => s3(method, path, options).then(method === 'GET' ? content : outcome),
  model,
});

/** One key without versions. The state is its content. */
export async function objectKey(node: S3Call): Promise<Workload<string | null, S3Call>> {
  assert.equal(outcome(await node('PUT', '/one-key')), OK);
  const step = (method: string, options: S3Options, model: Step<string | null, S3Call>['model']) =>
    s3Step(method, '/one-key/key', options, model);
  const inspect = step('GET', {}, (state) => [state ?? 'NoSuchKey', state]);
  return {
    initial: null,
    inspect,
    steps(body, recent) {
      const headers = { 'If-Match': `"${hash('md5', recent ?? '')}"` };
      const ifMatch = (next: string | null) => (state: string | null) => {
        if (state === null) return ['NoSuchKey', state] as const;
        return state === recent ? ([OK, next] as const) : (['PreconditionFailed', state] as const);
      };
      return [
        inspect,
        step('PUT', { body }, () => [OK, body]),
        step('PUT', { body, headers }, ifMatch(body)),
        step('PUT', { body, headers: { 'If-None-Match': '*' } }, (state) =>
          state === null ? [OK, body] : ['PreconditionFailed', state],
        ),
        step('DELETE', {}, () => [OK, null]),
        step('DELETE', { headers }, ifMatch(null)),
      ];
    },
  };
}

/** One key with versions. The state lists their contents, newest first; delete markers begin with `-`. */
export async function versionedKey(node: S3Call): Promise<Workload<readonly string[], S3Call>> {
  type VersionStep = Step<readonly string[], S3Call>;
  const path = '/one-history/key';
  const headers = { 'x-amz-bucket-object-lock-enabled': 'true' };
  assert.equal(outcome(await node('PUT', '/one-history', { headers })), OK);
  const ids = new Map<string, unknown>();
  const add = (method: string, version: string, body: string): VersionStep => ({
    name: `add ${version}`,
    async run(s3) {
      const reply = await s3(method, path, { body });
      ids.set(version, reply.headers['x-amz-version-id']);
      return outcome(reply);
    },
    model: (state) => [OK, [version, ...state]],
  });
  const remove = (version: string): VersionStep => ({
    name: `remove ${version}`,
    run: (s3) => s3('DELETE', `${path}?versionId=${ids.get(version)}`).then(outcome),
    model: (state) => [OK, state.filter((each) => each !== version)],
  });
  const get: VersionStep = s3Step('GET', path, {}, (state) => {
    const [newest = '-'] = state;
    return [newest.startsWith('-') ? 'NoSuchKey' : newest, state];
  });
  return {
    initial: [],
    inspect: {
      name: 'list',
      run: async (s3) => elements(await s3('GET', '/one-history?versions'), 'VersionId').join(),
      model: (state) => [state.map((version) => ids.get(version)).join(), state],
    },
    steps: (unique, recent) => [
      get,
      add('PUT', unique, unique),
      add('DELETE', `-${unique}`, ''),
      ...recent.slice(0, 4).map(remove),
    ],
  };
}

type BucketState = 'absent' | 'empty' | 'filled';

/** One bucket name, with at most one object. */
export function bucketName(): Workload<BucketState, S3Call> {
  const ifPresent = (next: BucketState) => (state: BucketState) =>
    state === 'absent' ? (['NoSuchBucket', state] as const) : ([OK, next] as const);
  const replies = { absent: 'NoSuchBucket', empty: 'NoSuchKey', filled: 'content' };
  const inspect = s3Step<BucketState>('GET', '/one-name/key', {}, (state) => [replies[state], state]);
  return {
    initial: 'absent',
    inspect,
    steps: () => [
      inspect,
      // In us-east-1 the owner may create its bucket again.
      s3Step('PUT', '/one-name', {}, (state) => [OK, state === 'absent' ? 'empty' : state]),
      s3Step('DELETE', '/one-name', {}, (state) =>
        state === 'filled' ? ['BucketNotEmpty', state] : ifPresent('absent')(state),
      ),
      s3Step('PUT', '/one-name/key', { body: 'content' }, ifPresent('filled')),
      s3Step('DELETE', '/one-name/key', {}, ifPresent('empty')),
    ],
  };
}

/** Returns the error code, or the id of the key that the reply describes, or `OK`. */
async function callKms(node: S3Call, operation: string, input: object): Promise<string> {
  const headers = {
    'Content-Type': 'application/x-amz-json-1.1',
    'X-Amz-Target': `TrentService.${operation}`,
  };
  const { text } = await node('POST', '/', { service: 'kms', headers, body: JSON.stringify(input) });
  const reply = JSON.parse(text || '{}') as { __type?: string; KeyMetadata?: { KeyId: string } };
  return reply.__type ?? reply.KeyMetadata?.KeyId ?? OK;
}

/** One alias. The state is its key. */
export async function alias(node: S3Call): Promise<Workload<string | null, S3Call>> {
  type AliasStep = Step<string | null, S3Call>;
  const keys = await Promise.all([1, 2, 3].map(() => callKms(node, 'CreateKey', {})));
  const AliasName = 'alias/one';
  const step = (operation: string, input: object, model: AliasStep['model']): AliasStep => ({
    name: `${operation} ${JSON.stringify(input)}`,
    run: (client) => callKms(client, operation, input),
    model,
  });
  const inspect = step('DescribeKey', { KeyId: AliasName }, (state) => [state ?? 'NotFoundException', state]);
  return {
    initial: null,
    inspect,
    steps() {
      const key = pick(keys);
      const input = { AliasName, TargetKeyId: key };
      return [
        inspect,
        step('CreateAlias', input, (state) => (state ? ['AlreadyExistsException', state] : [OK, key])),
        step('UpdateAlias', input, (state) => (state ? [OK, key] : ['NotFoundException', null])),
        step('DeleteAlias', { AliasName }, (state) => [state ? OK : 'NotFoundException', null]),
      ];
    },
  };
}

/** One user name. The state is the user's path. */
export function userName(): Workload<string | null, S3Call> {
  type UserStep = Step<string | null, S3Call>;
  const step = (Action: string, input: Record<string, string>, model: UserStep['model']): UserStep => ({
    name: `${Action} ${JSON.stringify(input)}`,
    async run(node) {
      const body = String(new URLSearchParams({ Action, Version: '2010-05-08', UserName: 'one', ...input }));
      const headers = { 'Content-Type': 'application/x-www-form-urlencoded' };
      const reply = await node('POST', '/', { service: 'iam', headers, body });
      return elements(reply, 'Path')[0] ?? outcome(reply);
    },
    model,
  });
  const inspect = step('GetUser', {}, (state) => [state ?? 'NoSuchEntity', state]);
  const freesName: UserStep['model'] = (state) => [state ? OK : 'NoSuchEntity', null];
  return {
    initial: null,
    inspect,
    steps(unique) {
      const Path = `/${unique}/`;
      return [
        inspect,
        step('CreateUser', { Path }, (state) => (state ? ['EntityAlreadyExists', state] : [Path, Path])),
        step('UpdateUser', { NewPath: Path }, (state) => (state ? [OK, Path] : ['NoSuchEntity', null])),
        step('UpdateUser', { NewUserName: unique }, freesName),
        step('DeleteUser', {}, freesName),
      ];
    },
  };
}
